//go:build unix

package cli

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// loginSite is never dialled, because the proxies of listOfOwnSites respond in its place.
const loginSite = "http://127.0.0.2"

// listOfOwnSites returns a list of two proxies that also play the site. The proxy that is first asked for /last stops after its response.
func listOfOwnSites(t *testing.T) (file string) {
	var list strings.Builder
	var stopOne sync.Once
	for range 2 {
		proxy := httptest.NewUnstartedServer(nil)
		address := proxy.Listener.Addr().String()
		proxy.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodConnect:
				tunnelTo(t, w, address)
			case r.URL.Path == "/last":
				w.Header().Set("Connection", "close")
				stopOne.Do(func() { proxy.Listener.Close() })
			}
		})
		proxy.Start()
		t.Cleanup(proxy.Close)
		list.WriteString(address + "\n")
	}
	file = filepath.Join(t.TempDir(), "list.txt")
	if err := os.WriteFile(file, []byte(list.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func tunnelTo(t *testing.T, w http.ResponseWriter, address string) {
	site, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	defer site.Close()
	gateway, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer gateway.Close()
	io.WriteString(gateway, "HTTP/1.1 200 OK\r\n\r\n")
	go io.Copy(gateway, site)
	io.Copy(site, gateway)
}

// keepEnvironment undoes what epx run sets for its command.
func keepEnvironment(t *testing.T) {
	before := os.Environ()
	t.Cleanup(func() {
		os.Clearenv()
		for _, variable := range before {
			name, value, _ := strings.Cut(variable, "=")
			os.Setenv(name, value) //nolint:usetesting // t.Setenv would undo this again
		}
	})
}

func TestRunSummary_HasWhatHappenedToSessionsInTheLastMoment(t *testing.T) {
	for want, args := range map[string][]string{
		"epx: a session has moved to another exit (broken)": {"--session=cart", "--", "curl", "-s", loginSite + "/last", loginSite + "/"},
		"epx: 127.0.0.2: a browser's cookie has gone through several exits": {
			"--", "curl", "-s", "-A", "Mozilla/5.0", "-H", "Accept: image/png", "-b", "visitor=1", loginSite + "/[1-30].png",
		},
	} {
		t.Run(want, func(t *testing.T) {
			keepEnvironment(t)
			run := []string{"run", "--quiet", "--inspect", "--proxies", listOfOwnSites(t), "--probe-url", loginSite, "--allow-destinations=127.0.0.2/32"}
			if code, _, notes := offline(t, "", append(run, args...)...); code != 0 || strings.Count(notes, want) != 1 {
				t.Errorf("the exit code is %d, and the summary should have %q once:\n%s", code, want, notes)
			}
		})
	}
}
