package console

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// scale has the number of proxies or sites, and the totals that the pages then show.
type scale struct {
	size                               int
	proxies, sites, costs, costsWith9s string
}

// testedScale is smaller under the race detector, with which a list of 10,000 can take longer than
// the console waits for it.
func testedScale() scale {
	if tier.Race {
		return scale{size: 1000, proxies: "of 1,002", sites: "1,000 sites", costs: "of 1,000", costsWith9s: "of 271"}
	}
	return scale{size: 10_000, proxies: "of 10,002", sites: "10,001 sites", costs: "of 10,000", costsWith9s: "of 3,439"}
}

// Each proxy has traffic, a session and a cooldown.
func TestPages_StayQuickAndSmallWith10000Proxies(t *testing.T) {
	tier.Full(t, "it polls a fleet of 10,000 proxies for 20 s")
	x, s := newRig(t), testedScale()
	x.populate("text")
	for i := range s.size {
		name, site := fmt.Sprintf("residential-europe-west-%05d", i), fmt.Sprintf("www.site-%d.example", i%3000)
		x.ban(x.put(name, fmt.Sprintf("10.0.%d.%d", i/250, i%250), func(p *fleet.Proxy) {
			p.Attributes["city"], p.Attributes["asn"], p.Attributes["port"] = fmt.Sprint("city-",
				i%300), fmt.Sprint(i%900), fmt.Sprint(i)
		}), site)
		x.usage.Add(fmt.Sprint("crawler-", i%30), "crawl/"+name, site, usage.Totals{
			Connections: int64(i), BytesDown: int64(i*7919) % 1e6,
		})
	}

	for i := range s.size {
		x.hold(fmt.Sprint("crawler-", i%30), fmt.Sprint("session-", i))
	}
	x.open(nil)
	x.shows("/proxies", s.proxies)

	for _, c := range [][2]string{
		{"overview", "/"}, {"pools", "/pools"}, {"proxies", "/proxies"},
		{"proxies_sorted", "/proxies?q=europe+de&sort=-bytes&page=100"},
		{"proxy", "/proxies/crawl/residential-europe-west-00999"},
		{"sites", "/sites"}, {"site", "/sites/www.site-1.example"},
		{"principals", "/principals"}, {"providers", "/providers"}, {"connect", "/connect"},
	} {
		timing.AtMost(t, "console_"+c[0], x.slowestOf("console_"+c[0], c[1]), 300*time.Millisecond)
	}
}

// Each site has traffic, a cost and a cooldown, and one in ten blocks the pool. The operator keeps
// the recent traffic of at most 4,000 sites apart, so the others are in the list of sites for their
// cooldowns, as is (other).
func TestPages_StayQuickAndSmallWith10000Sites(t *testing.T) {
	tier.Full(t, "it polls the pages of 10,000 sites for 12 s")
	x, s := newRig(t), testedScale()
	members := make([]*fleet.Proxy, 100)
	for i := range members {
		members[i] = x.put(fmt.Sprint("own-", i), fmt.Sprint("192.0.2.", i), func(p *fleet.Proxy) { p.Pool = "own" })
	}

	var traffic []gatewayapi.Usage
	var blocks []lease.Block
	for i := range int64(s.size) {
		p, host := members[i%100], fmt.Sprintf("www.site-%d.example", i)
		x.ban(p, host)
		traffic = append(traffic, gatewayapi.Usage{
			Principal: fmt.Sprint("crawler-", i%10), Proxy: p.Key.String(), Target: host,
			Connections: 100, BytesDown: i * 7919, Cost: money.Amount(i*7919) % 1e6,
			Results: gatewayapi.Results{OK: 50, Banned: 50, Tries: 200, BlockedTries: 150},
		})

		if i%10 == 0 {
			blocks = append(blocks, lease.Block{
				Group: p.Group(), Host: host, Principal: "default", NextTrial: time.Hour,
			})
		}
	}

	x.block(blocks...)
	for part := range slices.Chunk(traffic, 500) {
		x.carry(part...)
	}

	tries := slices.Repeat([]gatewayapi.RecentTry{
		{Proxy: "crawl/own-1", Result: gatewayapi.Banned, Status: 403},
	}, gatewayapi.MaxRecentTries)
	x.remember(slices.Repeat([]gatewayapi.RecentRequest{{
		Principal: "default", Method: "GET", Host: "www.site-0.example",
		Path: strings.Repeat("/", gatewayapi.MaxRecentPath), Ending: tries[0].Ending, Tries: tries,
	}}, recentRequests)...)

	x.open(nil)
	// The overview names sites that block the pool. It prefers those whose traffic is still kept
	// apart, which the smallest site's is not.
	for _, c := range [][3]string{
		{"overview", "/", "0.example 0 of 100"}, {"list", "/sites", s.sites},
		{"search", "/sites?q=9&page=50", "Blocked groups"},
		{"site", "/sites/www.site-0.example", "own-1 403"}, {"costs", "/costs", s.costs},
		{"costs_search", "/costs?period=month&q=9&page=50", s.costsWith9s},
	} {
		x.shows(c[1], c[2])
		timing.AtMost(t, "console_10000_sites_"+c[0],
			x.slowestOf("console_10000_sites_"+c[0], c[1]), 300*time.Millisecond)
	}
}

// slowestOf requests a page for two seconds, so that its feeds are being fetched during some of the
// requests. It checks the page's size.
func (x *rig) slowestOf(name, path string) (slowest time.Duration) {
	x.shows(path)
	largest, tick := 0, time.NewTicker(100*time.Millisecond)
	defer tick.Stop()

	for range 20 {
		<-tick.C
		began := time.Now()
		_, page := x.send("GET "+path, "")
		slowest, largest = max(slowest, time.Since(began)), max(largest, len(page))
		if !strings.Contains(page, `id="head"`) {
			x.Fatalf("%s has no content: %s", path, page)
		}
	}

	if largest >= 200_000 {
		x.Errorf("%s has %d bytes", path, largest)
	}
	if os.Getenv("BENCH") != "" {
		fmt.Printf("bench %s_bytes %d\n", name, largest)
	}
	return slowest
}
