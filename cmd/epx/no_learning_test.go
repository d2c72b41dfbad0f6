package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestRunWithAList_OnlyRetriesWithNoLearning(t *testing.T) {
	t.Parallel()
	u, vendor := newUser(t), newListVendor(t, "127.0.76.11", "127.0.76.12")
	var seen sync.Map
	var served atomic.Int32

	// Clients bypass the gateway for 127.0.0.1.
	site := servers.Site(t, "127.0.0.2:0", func(w http.ResponseWriter, r *http.Request) {
		_, isRetry := seen.LoadOrStore(r.URL.Path, true)
		switch {
		case r.URL.Path == "/probe":
		case !isRetry && strings.HasSuffix(r.URL.Path, "0"):
			w.WriteHeader(http.StatusForbidden)
		default:
			served.Add(1)
		}
	})

	list := filepath.Join(t.TempDir(), "list.txt")
	if err := os.WriteFile(list, []byte(vendor.list()), 0o600); err != nil {
		t.Fatal(err)
	}

	r := u.run("", "run", "--proxies", list, "--inspect", "--no-learning",
		"--probe-url", site+"/probe", allowLoopback, "--",
		"curl", "-sS", "--parallel", "--parallel-immediate", "--parallel-max", "8",
		"-w", "%{http_code}\n", site+"/[1-60]")
	// With learning, the site would also get control requests.
	if r.code != 0 || strings.Count(r.stdout, "200\n") != 60 || served.Load() != 60 {
		t.Errorf("the site has served %d requests: %+v", served.Load(), r)
	}
	u.expect(2, "give it to epx serve", "run", "--no-learning", "--", "true")
}
