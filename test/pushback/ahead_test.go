package pushback_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// distantList is a crawl over HTTPS with 16 connections, round trips of 150 ms and pages of 200 ms.
// It gets 22 pages a second if each page waits for its tunnel, and 45 if none does.
func distantList(entries, pages int) *setup {
	s := newSetup(0)
	s.listed = true
	s.https = true
	s.members = entries
	s.pages = pages
	s.clients = 16
	s.pageTime = 200 * time.Millisecond
	s.jitter = 0.2
	s.model = always(nil)
	s.flaky = &flakyExits{
		Name: "distant", RoundTripMillis: flakyproxy.LogNormal{Median: 150}, Silence: time.Minute}
	return s
}

// tunnelCrawl is the result of a crawl, with the connections that it has opened.
type tunnelCrawl struct {
	*result
	began   time.Time
	tunnels []*tunnelUse
}

// crawlTunnels runs a crawl and records its connections. It fails the test unless every page is
// delivered.
func crawlTunnels(t *testing.T, s *setup) (c tunnelCrawl) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()
		c.result = w.crawl()
		c.began = w.began
		c.tunnels = w.sites.tunnels
	})

	t.Logf("%v; %d tunnels, of which %d ahead and %d wasted", c.result, len(c.tunnels), c.count(isAhead), c.count(isWasted))
	if c.delivered != s.pages {
		t.Errorf("pages are missing: %v", c.failures)
	}
	return c
}

func isAhead(u *tunnelUse) bool  { return u.isAhead }
func isWasted(u *tunnelUse) bool { return u.isAhead && !u.failed && u.takenAt.IsZero() }

func (c tunnelCrawl) count(which func(*tunnelUse) bool) (n int) {
	for _, u := range c.tunnels {
		if which(u) {
			n++
		}
	}
	return n
}

// after returns how many pages a second were delivered from that time of the crawl on, and the share
// of them that have waited for a tunnel.
func (c tunnelCrawl) after(start time.Duration) (rate, waited float64) {
	pages := 0.0
	for _, at := range c.deliveredAt {
		if at >= start {
			pages++
		}
	}
	waits := c.count(func(u *tunnelUse) bool { return !u.isAhead && u.at.Sub(c.began) >= start })
	return pages / (c.lastPage - start).Seconds(), float64(waits) / pages
}

// failsEveryFifth makes the connections of a fifth of the members fail.
func failsEveryFifth(fault flakyproxy.ConnectFault) func(string) flakyproxy.ConnectFault {
	return func(address string) flakyproxy.ConnectFault {
		if strings.HasSuffix(address, "0") || strings.HasSuffix(address, "5") {
			return fault
		}
		return flakyproxy.ConnectFault{}
	}
}

var (
	refusesTunnels = flakyproxy.ConnectFault{Status: http.StatusBadGateway}
	hangs          = flakyproxy.ConnectFault{Hangs: true}
)

func TestAhead_FewPagesOfALongListWaitForATunnel(t *testing.T) {
	tier.Standard(t)
	for _, c := range []struct {
		name    string
		entries int
		fault   flakyproxy.ConnectFault
		// leastRate and mostWaiting hold from the 30th second on.
		leastRate, mostWaiting float64
	}{
		{name: "1,000 proxies", entries: 1000, leastRate: 41, mostWaiting: 0.1},
		{name: "10,000 proxies", entries: 10_000, leastRate: 41, mostWaiting: 0.1},
		{name: "a fifth of 3,000 refuse", entries: 3000, fault: refusesTunnels, leastRate: 41, mostWaiting: 0.1},
		// This crawl gets 12 pages a second if each page opens its own connection. It therefore
		// takes 50 seconds to send enough requests for the gateway to be allowed all its
		// connections ahead.
		{name: "a fifth of 3,000 hang", entries: 3000, fault: hangs, leastRate: 30, mostWaiting: 0.3},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := distantList(c.entries, 2400)
			s.flaky.connectFault = failsEveryFifth(c.fault)
			got := crawlTunnels(t, s)

			rate, waited := got.after(30 * time.Second)
			opened := got.count(func(u *tunnelUse) bool { return !u.failed })
			t.Logf("after 30 s: %.1f pages a second, of which %.1f%% wait", rate, 100*waited)
			if rate < c.leastRate || waited > c.mostWaiting || opened > s.pages*110/100 {
				t.Errorf("%.1f pages a second, %.0f%% have waited, and %d tunnels were opened", rate, 100*waited, opened)
			}
		})
	}
}

func TestAhead_RequestsAreSpreadAsBefore(t *testing.T) {
	s := distantList(1500, 2000)
	s.model = window(2, time.Minute, false, status(http.StatusTooManyRequests))

	if got := crawlTunnels(t, s); got.rejected > 0 || got.count(isAhead) < s.pages/2 {
		t.Errorf("%d requests were rejected, with %d connections opened ahead", got.rejected, got.count(isAhead))
	}
}

func TestAhead_IsOnlyForRequestsThatMayTakeAnyFreeExit(t *testing.T) {
	for name, change := range map[string]func(*setup){
		"plain HTTP":     func(s *setup) { s.https = false },
		"POST":           func(s *setup) { s.posts = true },
		"DELETE":         func(s *setup) { s.personalize = func(_ int, r *message.Request) { r.Method = http.MethodDelete } },
		"sessions":       func(s *setup) { s.sessionPerPage = true },
		"mirror":         func(s *setup) { s.parameters = ",mirror" },
		"a mirror Site":  func(s *setup) { s.site = shopWith(func(spec *site.Spec) { spec.Mirror = true }) },
		"a price per GB": func(s *setup) { s.perGB = 1 },
		"no page":        func(s *setup) { s.model = always(status(http.StatusNotFound)) },
		"a stated rate": func(s *setup) {
			s.site = shopWith(func(spec *site.Spec) { spec.RateLimit.Total = site.Rate{Count: 100, Seconds: 1} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := distantList(200, 100)
			change(s)
			inBubble(t, func(t *testing.T) {
				w := newWorld(t, *s)
				defer w.stop()
				w.crawl()

				if all := w.sites.tunnels; len(all) < s.pages || slices.ContainsFunc(all, isAhead) {
					t.Errorf("%d of %d tunnels were opened ahead", tunnelCrawl{tunnels: all}.count(isAhead), len(all))
				}
			})
		})
	}
}

func TestAhead_AnExitWithAnIdleConnectionGetsNone(t *testing.T) {
	s := distantList(30, 300)
	s.clients = 1

	if got := crawlTunnels(t, s); len(got.tunnels) != s.members || got.count(isAhead) == 0 {
		t.Errorf("%d tunnels were opened, of which %d ahead", len(got.tunnels), got.count(isAhead))
	}
}

func TestAhead_APricedExitGetsNoneAndHoldsUpNoOther(t *testing.T) {
	s := distantList(1500, 1500)
	s.perGB = 1
	s.isFree = func(member string) bool { return !strings.HasSuffix(member, "0") }
	got := crawlTunnels(t, s)

	priced := got.count(func(u *tunnelUse) bool { return !s.isFree(u.address) })
	pricedAhead := got.count(func(u *tunnelUse) bool { return !s.isFree(u.address) && u.isAhead })
	if _, waited := got.after(25 * time.Second); priced < s.pages*9/100 || pricedAhead > 0 || waited > 0.15 {
		t.Errorf("priced exits have %d tunnels, of which %d ahead, and %.0f%% of the pages wait", priced, pricedAhead, 100*waited)
	}
}

// The auditor checks the bound at every moment of these crawls.
func TestAhead_ABroadCrawlWastesFewConnections(t *testing.T) {
	for pagesPerHost, mostWasted := range map[int]int{3: 0, 25: 1, 50: 5} {
		t.Run(fmt.Sprint(pagesPerHost, " pages of each host"), func(t *testing.T) {
			s := distantList(1000, 1000)
			s.url = func(page int) (host, path string) {
				return fmt.Sprintf("shop-%d.test", page/pagesPerHost), fmt.Sprint("/page/", page)
			}

			if wasted := crawlTunnels(t, s).count(isWasted); wasted > mostWasted*s.pages/100 {
				t.Errorf("%d connections were wasted", wasted)
			}
		})
	}
}

func TestAhead_AnUnusedConnectionIsClosedAfterFourSeconds(t *testing.T) {
	const handshakes = 375 * time.Millisecond
	s := distantList(200, 100)
	s.clients = 1
	s.nextRequest = func(_ int, last time.Duration) time.Duration { return last + 6*time.Second }
	s.afterwards = 5 * time.Second
	got := crawlTunnels(t, s)

	closedInTime := got.count(func(u *tunnelUse) bool {
		return u.isAhead && (u.discardedAt.Sub(u.at)-handshakes-4*time.Second).Abs() < time.Millisecond
	})
	if got.count(isAhead) != s.pages/20 || closedInTime != s.pages/20 {
		t.Errorf("%d of %d connections were closed after four seconds", closedInTime, got.count(isAhead))
	}
}

func TestAhead_RequestsTakeTheOldestConnectionAndNeverWaitForOne(t *testing.T) {
	s := distantList(1000, 600)
	got := crawlTunnels(t, s)

	taken := slices.DeleteFunc(got.tunnels, func(u *tunnelUse) bool { return u.takenAt.IsZero() })
	slices.SortStableFunc(taken, func(a, b *tunnelUse) int { return a.takenAt.Compare(b.takenAt) })
	if len(taken) == 0 || !slices.IsSortedFunc(taken, func(a, b *tunnelUse) int { return a.at.Compare(b.at) }) {
		t.Errorf("the %d connections were not taken in their order", len(taken))
	}
	// The bound is the sum of a request's own handshakes, its round trip and the slowest page.
	if longest := (375 + 150 + 240) * time.Millisecond; got.slowest > longest {
		t.Errorf("a page has taken %v", got.slowest)
	}
}

func TestAhead_AFailingEntryOfAListIsNotDialledInEveryRound(t *testing.T) {
	const entries, rounds = 100, 16
	s := distantList(entries, entries*rounds*4/5)
	s.clients = 1
	s.pageTime = 400 * time.Millisecond // no idle connection lasts for a round
	s.flaky.connectFault = failsEveryFifth(refusesTunnels)
	got := crawlTunnels(t, s)

	dials := float64(got.count(func(u *tunnelUse) bool { return u.failed })) / (entries / 5)
	if dials > rounds/3 || len(got.findings) > 0 || got.blockedTries > 0 {
		t.Errorf("each failing entry was dialled %.1f times in %d rounds, with the findings %v", dials, rounds, got.findings)
	}
}

func TestAhead_APoolReplacesAMemberThatAFirewallHasShutOut(t *testing.T) {
	for name, firewall := range map[string]struct {
		atRequest   *rejection
		atHandshake flakyproxy.ConnectFault
	}{
		"it refuses connections":    {&rejection{refuses: true}, refusesTunnels},
		"it drops packets":          {&rejection{drops: true}, hangs},
		"it closes after a request": {atRequest: closed},
	} {
		t.Run(name, func(t *testing.T) {
			// The firewall begins once every request takes a connection that was opened ahead.
			const shutOut, begins = "member-7", 300
			var requests atomic.Int32
			s := distantList(100, 900)
			s.listed = false
			s.clients = 1
			s.pageTime = 400 * time.Millisecond
			s.model = func(v *visit) *rejection {
				if requests.Add(1) > begins && v.address == shutOut {
					return firewall.atRequest
				}
				return nil
			}
			s.flaky.connectFault = func(address string) (none flakyproxy.ConnectFault) {
				if requests.Load() > begins && address == shutOut {
					return firewall.atHandshake
				}
				return none
			}

			if got := crawlTunnels(t, s); len(got.purchases) != 1 || got.count(isAhead) < s.pages/2 {
				t.Errorf("%d exits were bought, with %d connections opened ahead", len(got.purchases), got.count(isAhead))
			}
		})
	}
}

func TestAhead_AFailureLeadsToAProbeAndToTwoOtherExits(t *testing.T) {
	var dials atomic.Int32
	s := distantList(100, 20)
	s.clients = 1
	s.afterwards = 10 * time.Second
	s.flaky.connectFault = func(string) (none flakyproxy.ConnectFault) {
		if int(dials.Add(1)) > s.pages {
			return refusesTunnels
		}
		return none
	}
	got := crawlTunnels(t, s)

	var failed []string
	for _, u := range got.tunnels[s.pages:] {
		failed = append(failed, u.address)
	}
	slices.Sort(failed)
	slices.Sort(got.doubted)
	if len(failed) != 3 || !slices.Equal(got.doubted, failed) || len(got.findings) > 0 {
		t.Errorf("%v have failed, %v are probed, and the findings are %v", failed, got.doubted, got.findings)
	}
}
