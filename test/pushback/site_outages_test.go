package pushback_test

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// defaultWait is how long the gateway may hold a request if its client states no wait.
const defaultWait = 170 * time.Second

// maintenance is an outage of the main host. Its times count from the crawl's first request.
type maintenance struct {
	begins, lasts time.Duration
	rejection     *rejection
	// statesEnd adds a true Retry-After to the rejection.
	statesEnd bool

	// first is the time of the crawl's first request.
	first time.Time
	// rejectedAt has the time of each request during the outage.
	rejectedAt []time.Duration
}

func (m *maintenance) ends() time.Duration { return m.begins + m.lasts }

func (m *maintenance) judge(v *visit) *rejection {
	m.first = cmp.Or(m.first, v.now)
	at := v.now.Sub(m.first)
	if v.host != mainHost || at < m.begins || at >= m.ends() {
		return nil
	}

	m.rejectedAt = append(m.rejectedAt, at)
	if m.statesEnd {
		return m.rejection.with("Retry-After", fmt.Sprint(math.Ceil((m.ends() - at).Seconds())))
	}
	return m.rejection
}

// busiestMinute returns the most requests in any minute after the outage's first three.
func (m *maintenance) busiestMinute() (most int) {
	for i, at := range m.rejectedAt {
		if at >= m.begins+3*time.Minute {
			end, _ := slices.BinarySearch(m.rejectedAt, at+time.Minute)
			most = max(most, end-i)
		}
	}
	return most
}

// resumedAfter returns the time from the end of the outage to the next page, or an hour if none
// follows.
func (m *maintenance) resumedAfter(r *result) time.Duration {
	soonest := time.Hour
	for _, at := range r.deliveredAt {
		if at >= m.ends() {
			soonest = min(soonest, at-m.ends())
		}
	}
	return soonest
}

// crawlThrough crawls 3,000 URLs, slowly enough for some to be left five minutes after the outage.
func crawlThrough(t *testing.T, m maintenance, change func(*setup)) {
	const recovery, sample = 5 * time.Minute, 30 * time.Second
	s := newSetup(0)
	s.pages = 3000
	s.pageTime = 1100 * time.Millisecond
	s.jitter = 0.2
	s.model = anOutage.explains(m.judge)
	m.begins = sample
	change(s)

	r := crawlWithGateway(t, *s)
	lost, resumed := r.pages-r.delivered, m.resumedAfter(r)
	speed := r.pagesBetween(m.ends()+recovery, m.ends()+recovery+sample) / r.pagesBetween(0, sample)
	t.Logf("%d lost, resumed after %.0f s, %.0f%% of the speed, %d requests in the busiest minute, %d bought",
		lost, resumed.Seconds(), 100*speed, m.busiestMinute(), len(r.purchases))

	if most := s.clients * int((m.lasts+min(resumed, sample))/defaultWait); lost > most {
		t.Errorf("%d pages are lost, want at most %d: one for each connection and wait", lost, most)
	}
	if resumed > 30*time.Second {
		t.Error("want a page within 30 seconds of the outage's end")
	}
	if speed < 0.9 {
		t.Error("want 90% of the earlier speed five minutes after the outage")
	}
	if m.busiestMinute() > 10*s.gateways {
		t.Error("want at most ten requests a minute from each gateway after the first three minutes")
	}
	if most := 1 + int(m.lasts/gatewayapi.TrialInterval); len(r.purchases) > most {
		t.Errorf("exits were bought at %v, want at most one in ten minutes", r.purchases)
	}
}

func onListOf(members int) func(*setup) {
	return func(s *setup) {
		s.listed = true
		s.members = members
	}
}

func TestAnOutageOfTheSiteCostsOnlyItsOwnTime(t *testing.T) {
	const short, long = 4 * time.Minute, 7 * time.Minute
	for name, c := range map[string]struct {
		outage maintenance
		change func(*setup)
	}{
		"502 and one exit":      {maintenance{lasts: short, rejection: status(502)}, onListOf(1)},
		"503 and a pool":        {maintenance{lasts: long, rejection: status(503)}, unchanged},
		"503 with its end":      {maintenance{lasts: long, rejection: status(503), statesEnd: true}, onListOf(4)},
		"500 and a list of 400": {maintenance{lasts: short, rejection: status(500)}, onListOf(400)},
	} {
		t.Run(name, func(t *testing.T) { crawlThrough(t, c.outage, c.change) })
	}
}

func TestAnOutageOfTheSiteCostsOnlyItsOwnTime_WhateverItsStatusAndLength(t *testing.T) {
	tier.Full(t, "it has 72 long crawls")
	for _, lasts := range []time.Duration{4 * time.Minute, 7 * time.Minute, 30 * time.Minute} {
		for _, code := range []int{500, 502, 503, 504} {
			for _, statesEnd := range []bool{false, true} {
				for _, members := range []int{1, 4, 400} {
					m := maintenance{lasts: lasts, rejection: status(code), statesEnd: statesEnd}
					name := fmt.Sprintf("%v of %d, end %t, list of %d", m.lasts, code, statesEnd, members)
					t.Run(name, func(t *testing.T) { crawlThrough(t, m, onListOf(members)) })
				}
			}
		}
	}
}

func TestAnOutageOfTheSiteCostsOnlyItsOwnTime_WhateverTheExits(t *testing.T) {
	tier.Full(t, "it has 19 long crawls")
	for exits, change := range map[string]func(*setup){
		"a pool":         unchanged,
		"a large pool":   func(s *setup) { s.members = 20 },
		"a list of ten":  onListOf(10),
		"a vendor above": func(s *setup) { s.vendor = true },
		"only a vendor":  func(s *setup) { s.vendor, s.members = true, 0 },
		"sessions":       func(s *setup) { s.sessions = true },
		"two gateways":   func(s *setup) { s.gateways = 2 },
	} {
		for name, r := range map[string]*rejection{"502": status(502), "503": status(503), "no connection": refused} {
			if r == refused && strings.Contains(exits, "vendor") {
				continue // That looks like a firewall, so the vendor is blocked and gets trials instead.
			}
			t.Run(exits+" and "+name, func(t *testing.T) {
				crawlThrough(t, maintenance{lasts: 13 * time.Minute, rejection: r}, change)
			})
		}
	}
}

// Each crawl has 400 URLs of a host that stays down, so that it would take 25 minutes if each
// request used up its wait.
func TestAnOutageHoldsOnlyACrawlThatItHasInterrupted(t *testing.T) {
	const wait, forever = 30 * time.Second, 24 * time.Hour
	for name, c := range map[string]struct {
		begins, within time.Duration
		change         func(*setup)
	}{
		"a host that has never served": {0, 4 * time.Minute, unchanged},
		"a job that begins long after the last page": {time.Minute, 12*time.Minute + wait + 15*time.Second, func(s *setup) {
			s.nextRequest = func(int, time.Duration) time.Duration { return 12 * time.Minute }
		}},
		"a crawl that gets pages elsewhere": {time.Second, wait + 15*time.Second, func(s *setup) {
			s.otherHostEvery = 2
			s.pages *= 2
		}},
	} {
		for _, code := range []int{http.StatusBadGateway, http.StatusServiceUnavailable} {
			t.Run(fmt.Sprint(name, " with ", code), func(t *testing.T) {
				m := maintenance{begins: c.begins, lasts: forever, rejection: status(code)}
				s := newSetup(0)
				s.listed = true
				s.pages = 400
				s.parameters = ",wait=30"
				s.model = anOutage.explains(m.judge)
				c.change(s)

				r := crawlWithGateway(t, *s)
				t.Log(r)
				if r.took > c.within {
					t.Errorf("want the crawl to end within %v", c.within)
				}
			})
		}
	}
}

// The site rejects the cheap exits with the status of an outage, so only the vendor can find the
// end of the real outage.
func TestALongOutageIsTestedThroughEachGroup(t *testing.T) {
	m := maintenance{begins: 10 * time.Second, lasts: 6 * time.Minute, rejection: status(502)}
	s := newSetup(0)
	s.listed = true
	s.vendor = true
	s.pageTime = time.Second
	s.crawlTime = m.ends() + time.Minute
	s.model = either(anOutage.explains(m.judge), when(func(v *visit) bool {
		return len(m.rejectedAt) > 0 && strings.HasPrefix(v.address, "member")
	}, status(502)))

	r := crawlWithGateway(t, *s)
	t.Log(r, m.resumedAfter(r))
	if m.resumedAfter(r) > time.Minute {
		t.Error("want a page within a minute of the outage's end")
	}
}

// crawlClosedHost crawls many hosts with one connection. From the page first on, every tenth URL is
// on the main host, which tells every exit to wait. further is the number of requests for later
// pages than first that this host has rejected.
func crawlClosedHost(t *testing.T, m maintenance, first int) (r *result, further int) {
	const urls, spacing = 60, 10
	s := newSetup(0)
	s.listed = true
	s.clients = 1
	s.pages = first + urls*spacing
	s.parameters = ",wait=20"
	s.url = func(page int) (string, string) {
		if page%spacing == 0 && page >= first {
			return mainHost, fmt.Sprint("/page/", page)
		}
		return fmt.Sprintf("host-%d.test", page), fmt.Sprint("/page/", page)
	}

	m.statesEnd = true
	s.model = func(v *visit) *rejection {
		got := m.judge(v)
		if got != nil && v.page() > first {
			further++
		}
		return got
	}

	r = crawlWithGateway(t, *s)
	t.Logf("%v; %d requests for further URLs", r, further)
	return r, further
}

func TestABroadCrawlObeysTheStatedPauseOfAHostThatHasNeverServed(t *testing.T) {
	const whileNarrow, onceBroad = 0, 10
	for _, code := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		t.Run(fmt.Sprint("an hour with ", code), func(t *testing.T) {
			r, further := crawlClosedHost(t, maintenance{lasts: time.Hour, rejection: status(code)}, whileNarrow)
			// The first URL uses up its wait, because the crawl has no other work at that time.
			if further > 0 || r.took > time.Minute || !slices.Contains(r.findings, "never_served") {
				t.Error("want the further URLs to fail at once and unsent, and the finding never_served")
			}
		})

		t.Run(fmt.Sprint("a pause that ends within the wait with ", code), func(t *testing.T) {
			r, further := crawlClosedHost(t, maintenance{lasts: 35 * time.Second, rejection: status(code)}, whileNarrow)
			if further > 0 || r.delivered < r.pages-1 {
				t.Error("want the further URLs to wait, and to get their pages")
			}
		})

		t.Run(fmt.Sprint("an hour in a crawl that is already broad with ", code), func(t *testing.T) {
			r, _ := crawlClosedHost(t, maintenance{lasts: time.Hour, rejection: status(code)}, onceBroad)
			if r.rejected > 5 || r.slowest > time.Second {
				t.Errorf("want at most five requests and no wait; the slowest URL has taken %v", r.slowest)
			}
		})
	}
}
