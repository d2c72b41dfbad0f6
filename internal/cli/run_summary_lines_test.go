//go:build unix

package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// loginSite is never dialled, because the proxies of listOfOwnSites respond in its place.
const loginSite = "http://127.0.0.2"

// listOfOwnSites returns a list of two proxies that also play every site, by calling site with
// their own server.
func listOfOwnSites(t *testing.T, site func(*httptest.Server, http.ResponseWriter, *http.Request)) (file string) {
	var list strings.Builder
	for range 2 {
		proxy := httptest.NewUnstartedServer(nil)
		address := proxy.Listener.Addr().String()
		proxy.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				servers.Tunnel(w, address)
				return
			}
			site(proxy, w, r)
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
		"epx: a session has moved to another exit (broken)": {
			"--session=cart", "--", "curl", "-s", loginSite + "/last", loginSite + "/",
		},
		"epx: 127.0.0.2: a browser's cookie has gone through several exits": {
			"--", "curl", "-s", "-A", "Mozilla/5.0", "-H", "Accept: image/png",
			"-b", "visitor=1", loginSite + "/[1-30].png",
		},
	} {
		t.Run(want, func(t *testing.T) {
			keepEnvironment(t)
			var stopOne sync.Once
			list := listOfOwnSites(t, func(proxy *httptest.Server, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/last" {
					w.Header().Set("Connection", "close")
					stopOne.Do(func() { proxy.Listener.Close() })
				}
			})
			run := []string{
				"run", "--quiet", "--inspect", "--proxies", list, "--probe-url",
				loginSite, "--allow-destinations=127.0.0.2/32",
			}
			if code, _, notes := offline(t, "", append(run, args...)...); code != 0 || strings.Count(notes, want) != 1 {
				t.Errorf("the exit code is %d, and the summary should have %q once:\n%s", code, want, notes)
			}
		})
	}
}

// The crawl ends long before the gateway's next periodic report.
func TestRunSummary_HasWhatASiteHasDoneInTheLastMoment(t *testing.T) {
	keepEnvironment(t)
	var rejectOnce sync.Once
	list := listOfOwnSites(t, func(_ *httptest.Server, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/last" {
			rejectOnce.Do(func() { w.WriteHeader(http.StatusServiceUnavailable) })
		}
	})

	code, _, notes := offline(t, "", "run", "--quiet", "--inspect", "--no-learning", "--proxies", list,
		"--probe-url", loginSite, "--allow-destinations=127.0.0.2/32", "--", "curl", "-s", loginSite+"/last")
	if code != 0 || !strings.Contains(notes, "epx: 127.0.0.2 ") {
		t.Errorf("the exit code is %d, and the summary should describe the site:\n%s", code, notes)
	}
}

func TestRunSummary_NamesAPlatformOrSuggestsASiteForIt(t *testing.T) {
	for field, want := range map[string]string{
		"Powered-By": "epx: Shopify",
		"X-Platform": "--hosts-with-header 'x-platform:shopify'",
	} {
		t.Run(field, func(t *testing.T) {
			keepEnvironment(t)
			limit := newSharedLimit()
			list := listOfOwnSites(t, func(proxy *httptest.Server, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/" && !limit.allows(proxy) {
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(http.StatusTooManyRequests)
					return
				}
				w.Header().Set(field, "Shopify")
			})
			code, _, notes := offline(t, "", "run", "--quiet", "--inspect", "--proxies",
				list, "--probe-url", loginSite, "--allow-destinations=127.0.0.0/28",
				"--", "curl", "--no-progress-meter", "--parallel", "--parallel-immediate",
				"--parallel-max", "12", "http://127.0.0.[2-13]/a", "http://127.0.0.[2-13]/b",
				"http://127.0.0.[2-13]/c", "http://127.0.0.[2-13]/d")
			if code != 0 || strings.Count(notes, want) != 1 {
				t.Errorf("the exit code is %d, and the summary should have %q once:\n%s", code, want, notes)
			}
		})
	}
}

// sharedLimit lets each proxy fetch ten pages, whatever their hosts. It then rejects the proxy for
// a second from its next request.
type sharedLimit struct {
	mu     sync.Mutex
	pages  map[*httptest.Server]int
	blocks map[*httptest.Server]time.Time
}

func newSharedLimit() *sharedLimit {
	return &sharedLimit{pages: map[*httptest.Server]int{}, blocks: map[*httptest.Server]time.Time{}}
}

func (l *sharedLimit) allows(proxy *httptest.Server) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.pages[proxy] == 10 {
		l.pages[proxy] = 0
		l.blocks[proxy] = time.Now().Add(time.Second)
	}

	if time.Now().Before(l.blocks[proxy]) {
		return false
	}
	l.pages[proxy]++
	return true
}
