//go:build linux

package main

import (
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// The command is that of the README. Its budget pays for 2.5 MB, so it runs out in the third page.
func TestRunWithAList_KeepsItsRateAndStopsAtItsBudget(t *testing.T) {
	t.Parallel()
	const pageBytes, interval = 900_000, 2 * time.Second
	u, vendor := newUser(t), newListVendor(t, "127.0.76.21", "127.0.76.22")

	var mu sync.Mutex
	var arrivals []time.Time
	signed := selfsigned.New(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 2)}})
	site := servers.Unstarted(t, "127.0.0.2:0", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		arrivals = append(arrivals, time.Now())
		mu.Unlock()
		w.Write(make([]byte, pageBytes))
	})
	site.TLS = signed.Config()
	site.StartTLS()

	// The command outlasts its pages, so only epx can end it.
	const crawl = `date +%s%N > began; curl -s --no-progress-meter -Z --parallel-immediate "$0/[1-20]" > /dev/null; exec sleep 170`
	r := u.run("", "run", "--proxies", u.write("list.txt", vendor.list()),
		"--inspect", "--rate", "0.5/s", "--price-per-gb", "4", "--budget", "0.01",
		"--probe-url", startSite(t), allowLoopback, "--site-ca-file", u.write("site.crt", string(signed.PEM)),
		"--summary-file", "summary.json", "--", "sh", "-c", crawl, site.URL)

	var d summary.Document
	data, _ := os.ReadFile(filepath.Join(u.home, "summary.json"))
	if err := json.Unmarshal(data, &d); err != nil || r.code != 7 || d.Outcome != "budget_spent" ||
		*d.CommandExitCode != 143 || !strings.Contains(r.stderr, "reached its --budget, a cost of 0.01") {
		t.Fatalf("%+v with the summary %s", r, data)
	}

	// A Budget is exceeded by at most two seconds of traffic, which has at most two pages.
	const limit, pageCost = money.Unit / 100, pageBytes * 4 * (money.Unit / 1e9)
	if cost, _ := money.Parse(d.Cost); cost < limit || cost > limit+2*pageCost {
		t.Errorf("the run has cost %s", d.Cost)
	}

	// A slow machine can only make a request later.
	text, _ := os.ReadFile(filepath.Join(u.home, "began"))
	sinceEpoch, err := time.ParseDuration(strings.TrimSpace(string(text)) + "ns")
	mu.Lock()
	defer mu.Unlock()
	if err != nil || len(arrivals) < 3 {
		t.Fatalf("the site has got %d requests (%v): %+v", len(arrivals), err, r)
	}
	for i, arrival := range arrivals {
		if after := arrival.Sub(time.Unix(0, 0).Add(sinceEpoch)); after < time.Duration(i)*interval {
			t.Errorf("request %d has arrived %s after the start of the command", i+1, after)
		}
	}
}
