package console

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

// Each proxy has traffic, a session and a cooldown. Every page is requested for two seconds, so that its feeds are being fetched
// during some of the requests, and the slowest request counts.
func TestPages_StayQuickAndSmallWith10000Proxies(t *testing.T) {
	tier.Full(t, "it polls a fleet of 10,000 proxies for 20 s")
	x := newRig(t)
	x.populate("text")
	for i := range 10_000 {
		name, site := fmt.Sprintf("residential-europe-west-%05d", i), fmt.Sprintf("www.site-%d.example", i%3000)
		x.ban(x.put(name, fmt.Sprintf("10.0.%d.%d", i/250, i%250), func(p *fleet.Proxy) {
			p.Attributes["city"], p.Attributes["asn"], p.Attributes["port"] = fmt.Sprint("city-", i%300), fmt.Sprint(i%900), fmt.Sprint(i)
		}), site)
		x.usage.Add(fmt.Sprint("crawler-", i%30), "crawl/"+name, site, usage.Totals{Connections: int64(i), BytesDown: int64(i*7919) % 1e6})
	}
	for i := range 10_000 {
		x.hold(fmt.Sprint("crawler-", i%30), fmt.Sprint("session-", i))
	}
	x.open(nil)
	x.shows("/proxies", "of 10,002")
	for _, c := range [][2]string{
		{"overview", "/"}, {"pools", "/pools"}, {"proxies", "/proxies"}, {"proxies_sorted", "/proxies?q=europe+de&sort=-bytes&page=100"},
		{"proxy", "/proxies/crawl/residential-europe-west-09999"}, {"sites", "/sites"}, {"clients", "/clients"}, {"providers", "/providers"}, {"connect", "/connect"},
	} {
		name, path := "console_"+c[0], c[1]
		x.shows(path)
		var slowest time.Duration
		largest, tick := 0, time.NewTicker(100*time.Millisecond)
		for range 20 {
			<-tick.C
			began := time.Now()
			_, page := x.send("GET "+path, "")
			slowest, largest = max(slowest, time.Since(began)), max(largest, len(page))
			if !strings.Contains(page, `id="head"`) {
				t.Fatalf("%s has no content: %s", path, page)
			}
		}
		tick.Stop()
		if largest >= 200_000 {
			t.Errorf("%s has %d bytes", path, largest)
		}
		if os.Getenv("BENCH") != "" {
			fmt.Printf("bench %s_bytes %d\n", name, largest)
		}
		timing.AtMost(t, name, slowest, 300*time.Millisecond)
	}
}
