package pushback_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// impatientCrawl returns a crawl with more connections than a site with three pages a second can
// serve within the timeout.
func impatientCrawl() setup {
	return setup{
		listed: true, members: 4, gateways: 1, roundTrip: 20 * time.Millisecond, pageTime: 500 * time.Millisecond, jitter: 0.2,
		pages: 20_000, crawlTime: 150 * time.Second, clients: 64, timeout: 10 * time.Second, retries: 2,
	}
}

// pagesPerMinute returns the speed of a crawl. It leaves out the first 30 seconds, in which a
// limiter allows a burst and no client has left yet.
func pagesPerMinute(r *result, until time.Duration) float64 {
	const from = 30 * time.Second
	return r.pagesBetween(from, until) / (until - from).Minutes()
}

func getsPagesPerMinute(least float64) check {
	return func(r *result) error {
		if got := pagesPerMinute(r, r.crawlTime); got < least {
			return fmt.Errorf("%.0f pages a minute, want at least %.0f", got, least)
		}
		if !slices.Contains(r.findings, "clients_leave") {
			return fmt.Errorf("the findings %v do not say that clients leave", r.findings)
		}
		return nil
	}
}

func TestImpatientClientsGetALearnedRate(t *testing.T) {
	simulate(t, func(s *setup) check {
		g := &traits{setup: *s, limiter: limiter.FixedWindow(3, 30, 0), key: byEverybody, status: 429, announces: saysTruth}
		*s = impatientCrawl()
		s.model = g.judge

		return func(r *result) error {
			if unread := r.requests - r.rejected - r.delivered; unread > r.delivered/10 {
				return fmt.Errorf("%d pages were fetched and not read", unread)
			}
			// The gateway spends most of such a short crawl searching for the rate, and the result
			// varies.
			return getsPagesPerMinute(0.55 * 180)(r)
		}
	})
}

func TestARateIsLearnedAlthoughClientsLeaveBeforeTheirRetry(t *testing.T) {
	simulate(t, func(s *setup) check {
		*s = impatientCrawl()
		s.clients = 30
		s.timeout = 5 * time.Second
		s.pageTime = 100 * time.Millisecond
		s.model = window(1, time.Second, false, status(503).with("Retry-After", "1"))
		return getsPagesPerMinute(0.75 * 240)
	})
}

func TestImpatientClientsGetAStatedRate(t *testing.T) {
	for name, change := range map[string]func(*setup){
		"they leave while queued":       func(*setup) {},
		"they leave after their turn":   func(s *setup) { s.clients, s.pageTime = 31, 1500*time.Millisecond },
		"a page takes most of the time": func(s *setup) { s.pageTime = 6 * time.Second },
		"each has a session":            func(s *setup) { s.sessions = true },
		"two gateways":                  func(s *setup) { s.gateways = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			s := impatientCrawl()
			s.crawlTime = time.Minute
			s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, RateLimit: site.RateLimit{Total: site.Rate{Count: 3, Seconds: 1}}}
			s.model = inTotal(bucket(3, 1, status(429)))
			change(&s)

			r := crawlWithGateway(t, s)
			t.Logf("%.0f pages a minute", pagesPerMinute(r, r.crawlTime))
			if err := getsPagesPerMinute(0.7 * 180)(r); err != nil {
				t.Errorf("%v: %v", r, err)
			}
			if r.rejected > 0 {
				t.Errorf("%d requests have exceeded the stated rate", r.rejected)
			}
		})
	}
}

// generateImpatient returns a limited site, and clients whose timeout is shorter than its queue.
func generateImpatient(seed int) *traits {
	random := rand.New(rand.NewPCG(uint64(seed), 5))
	g := &traits{setup: impatientCrawl(), key: pick(random, byAddress, byEverybody), status: pick(random, 429, 429, 503), announces: pick(random, saysNothing, saysTruth)}
	g.random = random
	g.model = g.judge
	g.crawlTime = 330 * time.Second
	g.timeout = seconds(pick(random, 5.0, 10, 15, 30))
	g.pageTime = seconds(pick(random, 0.1, 0.5, 1.5, 3))

	rate := uniform(random, 1, 4)
	g.clients = int(rate * g.timeout.Seconds() * uniform(random, 1.2, 3))
	if g.key == byAddress {
		rate /= float64(g.members)
	}

	g.limiter = newLimiter(random, rate, g.pageTime)
	g.describeCrawler("a timeout of %v, and %v for a page", g.timeout, g.pageTime)
	return g
}

func TestWorlds_ImpatientClientsGetAsManyPagesAsWithARetryLoop(t *testing.T) {
	pagesVsLoop := func(o outcome) float64 { return (o.Pages + 1) / (o.Peer.Pages + 1) }
	all := inEveryWorld(t, (*worlds+4)/5, func(t *testing.T, seed int) outcome {
		g := generateImpatient(seed)
		ours, loop := crawlWithGateway(t, g.setup), crawlWithPeer(t, generateImpatient(seed).setup, g.pages)

		o := ours.outcome(0, g.siteTraits())
		o.Pages = pagesPerMinute(ours, g.crawlTime)
		o.Percent = 100 * o.Pages / (60 * g.limiter.Rate * g.keys(g.key))
		o.Peer.Pages = pagesPerMinute(loop, g.crawlTime)
		o.FallsShort = pagesVsLoop(o) < 0.8
		o.describe("as good", "seed %d: %.0f pages a minute; the loop: %.0f; %v", seed, o.Pages, o.Peer.Pages, g)
		return o
	})

	printFigure("impatient_worlds_median_pages_vs_loop", all.median(pagesVsLoop))
	all.shareAtMost(t, "impatient_worlds_share_worse_than_loop", fallsShort, 0.05, 0.1)
}
