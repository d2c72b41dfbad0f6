//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func TestRun_AManifestsPaidProxyServesNoPageOfAHealthySite(t *testing.T) {
	keepEnvironment(t)
	var paidAddress atomic.Value
	var free, paid atomic.Int32
	list, err := os.ReadFile(listOfOwnSites(t, func(proxy *httptest.Server, _ http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasPrefix(r.URL.Path, "/page"):
		case proxy.Listener.Addr().String() == paidAddress.Load():
			paid.Add(1)
		default:
			free.Add(1)
		}
	}))
	if err != nil {
		t.Fatal(err)
	}

	addresses := strings.Fields(string(list))
	paidAddress.Store(addresses[1])
	var manifest strings.Builder
	for i, price := range []string{"{perHour: 1}", "{perGB: 4}"} {
		host, port, _ := strings.Cut(addresses[i], ":")
		fmt.Fprintf(&manifest, `---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: p%d}
spec: {mode: External, endpoint: {host: %s, port: %s}, healthCheck: {url: "http://127.0.0.3"}, price: %s}
`, i, host, port, price)
	}

	code, _, notes := offline(t, "", "run", "-f", writeFile(t, t.TempDir(), "proxies.yaml", manifest.String()),
		"--allow-destinations=127.0.0.2/31", "--", "curl", "-fsS", "--noproxy", "", "http://127.0.0.2/page[1-20]")
	if code != 0 || free.Load() != 20 || paid.Load() != 0 {
		t.Errorf("exit code %d with %d free and %d paid pages, want 20 free ones:\n%s", code, free.Load(), paid.Load(), notes)
	}
}
