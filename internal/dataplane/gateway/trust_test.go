package gateway_test

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// environmentOfRun returns the environment that epx run --inspect gives a command.
func (g inspector) environmentOfRun() []string {
	user, password, _ := strings.Cut(g.credentials(",inspect"), ":")
	proxy := &url.URL{Scheme: "http", Host: g.address, User: url.UserPassword(user, password)}
	variables, _ := through.Environment{Proxy: proxy.String()}.Variables()
	trust := through.Trust{
		CA: []byte(g.access.CACertificate), Roots: through.SystemRoots(),
		Getenv: func(string) string { return "" }, Dir: g.TempDir(),
	}
	trusting, _, err := trust.Variables()
	g.must(err)
	maps.Copy(variables, trusting)

	environment := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + g.TempDir()}
	for name, value := range variables {
		environment = append(environment, name+"="+value)
	}
	return environment
}

// The options are those of the inspection guide.
func TestInspect_ClientsThatIgnoreTheUsualVariablesTrustTheCA(t *testing.T) {
	tier.Full(t, "it starts an interpreter for each client")
	for program, command := range map[string]string{
		"yt-dlp": `yt-dlp --compat-options no-certifi -o page "$1" >&2 && cat page`,
		"aria2c": `aria2c --ca-certificate="$EGRESS_CA_FILE" -o page "$1" >&2 && cat page`,
		"php":    `php -r '$c = curl_init($argv[1]); curl_exec($c); fwrite(STDERR, curl_error($c));' "$1"`,
	} {
		t.Run(program, func(t *testing.T) {
			installed.Need(t, program)

			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				rw.Header().Set("Content-Type", "video/mp4")
				serve("the film")(rw, v)
			})
			w.addExit("a")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			var log strings.Builder
			cmd := exec.CommandContext(ctx, "sh", "-c", command, "sh", "https://shop.test/film.mp4")
			cmd.Dir = t.TempDir()
			cmd.Env = w.startInspector().environmentOfRun()
			cmd.Stderr = &log
			cmd.WaitDelay = time.Second
			if page, err := cmd.Output(); string(page) != "the film" {
				t.Errorf("got %q and %v:\n%s", page, err, &log)
			}
		})
	}
}
