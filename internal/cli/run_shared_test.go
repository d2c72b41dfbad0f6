//go:build unix

package cli

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// plainRun runs a script without the flags of an unattended run.
func (r *runRig) plainRun(t *testing.T, script string, flags ...string) (code int, stdout, notes string) {
	cmd := r.epx(t.Context(), slices.Concat([]string{"run"}, flags, []string{"--", "sh", "-c", script})...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, _ := cmd.Output()
	return cmd.ProcessState.ExitCode(), string(out), stderr.String()
}

// plainRunTests returns the tests of runs that are not unattended. The rig must serve.
func plainRunTests(r *runRig) map[string]func(*testing.T) {
	return map[string]func(*testing.T){
		"a plain run has a summary, and keeps the command's output and exit code": func(t *testing.T) {
			const script = `curl -s 'https://shop.test/{,?status=401}'; [ "${EGRESS_GATEWAY##*@}" = "$(epx url | sed 's/.*@//')" ] && echo no port; exit 9`
			code, stdout, notes := r.plainRun(t, script, "--inspect", "--attr", "plan=free")
			if code != 9 || stdout != "no port\n" || !strings.HasPrefix(notes, "epx: 1 page, 0 blocked") {
				t.Errorf("the exit code is %d, the output is %q, and the notes are\n%s", code, stdout, notes)
			}
		},
		"a plain run in another run counts for that one": func(t *testing.T) {
			runCase{
				script: "epx run --inspect -- curl -s https://shop.test/", flags: "--max-lost 0", counts: "1 0 0",
			}.check(t, r)
		},
		"a plain run leaves the summary to the run with the gateway": func(t *testing.T) {
			_, _, notes := r.plainRun(t, "epx run --inspect --allow-direct -- curl -s https://shop.test/",
				append([]string{"--inspect", "--quiet"}, r.inputs...)...)
			if !strings.HasPrefix(notes, "epx: 1 page, 0 blocked") {
				t.Errorf("the notes are\n%s", notes)
			}
		},
		"epx url and epx forward inherit the selector": func(t *testing.T) {
			const script = `epx url; epx url --attr plan=free --pool de -n other; EGRESS_RUN_SELECTOR= epx url
d=$(mktemp -d -p "$HOME"); mkfifo $d/in; epx forward --inspect --ephemeral <$d/in |
{ read -r url; curl -s -w '%header{x-egress-proxy}\n' -x "$url" 'https://shop.test/[1-3]'; } 3>$d/in`
			_, stdout, notes := r.plainRun(t, script, "--inspect", "--attr", "plan=paid", "-n", "default")
			want := regexp.MustCompile(`^http://default,plan=paid,namespace=default,run.*\n` +
				`http://default,plan=free,pool=de,namespace=other,run.*\nhttp://default,run.*\n(default/paid\n){3}$`)
			if !want.MatchString(stdout) {
				t.Errorf("the output is\n%s\nand the notes are\n%s", stdout, notes)
			}
		},
	}
}

func TestRun_GoesOnWithoutASummaryIfTheGatewayCannotReport(t *testing.T) {
	t.Parallel()
	certificate, _, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}

	for response, says := range map[string]string{
		"409 several_gateways": `^$`,
		"503 overloaded":       `^epx: this run gets no summary, because the gateway cannot report on it: .*overloaded.*\n$`,
	} {
		gateway := servers.TCP(t, func(c net.Conn) {
			http.ReadRequest(bufio.NewReader(c))
			fmt.Fprintf(c, "HTTP/1.1 %s\r\nContent-Length: 0\r\n\r\n", response)
		})
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"url": "http://%s", "username": "u", "password": "p", "caCertificate": %q}`, gateway.Addr(), certificate)
		}))
		t.Cleanup(api.Close)
		r := newRunRig(t, nil)
		r.env = []string{"EGRESS_API=" + api.URL}

		code, stdout, notes := r.plainRun(t, `echo "$EGRESS_GATEWAY"; exit 9`, "--inspect", "--allow-direct")
		if code != 9 || !strings.HasPrefix(stdout, "http://u,inspect:p@") || !regexp.MustCompile(says).MatchString(notes) {
			t.Errorf("after %s, the exit code is %d, the output is %q, and the notes are\n%s", response, code, stdout, notes)
		}
		if code, _, notes := r.plainRun(t, "true", "--inspect", "--max-lost=0"); code != exit.Invalid && code != exit.Unreachable {
			t.Errorf("after %s, an unattended run has the exit code %d, and the notes are\n%s", response, code, notes)
		}
	}
}
