package pushback_test

import (
	"cmp"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// Without the limit of an hour, the two clients would need over three hours for their URLs.
func TestASiteThatHasDiedHoldsTheCrawlerForAnHourAndBuysOneExitInTenMinutes(t *testing.T) {
	with := func(r *rejection, bought int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.clients = 2
			s.model = outage(24*time.Hour, r)
			return bounds{lost: 170, rejected: 600, bought: bought, took: time.Hour + 5*time.Minute}
		}
	}

	all := cases{"refused": with(refused, 7)}
	if tier.All() {
		all["502"] = with(status(502), 0)
	}
	all.run(t, func(s *setup) { s.crawlTime = 4 * time.Hour })
}

func TestAnExitThatKeepsFailingGetsFewRequests(t *testing.T) {
	cases{"502": func(s *setup) bounds {
		s.clients = 1
		s.pageTime = 100 * time.Millisecond
		s.model = when(func(v *visit) bool { return v.address == "member-1" && v.page() != 1 }, status(502))
		return bounds{rejected: 60} // a request and its controls every 11 seconds
	}}.run(t, unchanged)
}

func TestDeadHostsFailQuickly(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.manyHosts = true
		s.model = always(refused)
		return func(r *result) error {
			if r.slowest > 5*time.Second || r.requests > 5*r.pages || len(r.purchases) > 0 {
				return fmt.Errorf("the slowest took %v", r.slowest)
			}
			return nil
		}
	})
}

func TestDeadHostsLeaveTheMemoryFlat(t *testing.T) {
	tier.Full(t, "it takes many seconds")
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, setup{
			model: always(refused), manyHosts: true, unaudited: true, clients: 500, members: 4, gateways: 1, roundTrip: 100 * time.Millisecond,
		})
		defer w.stop()

		heapAfter := func(hosts int) uint64 {
			w.pages = hosts
			w.crawl()
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // pools keep their buffers for one collection
			runtime.ReadMemStats(&stats)
			return stats.HeapAlloc
		}

		// It takes this many hosts to fill the bounded tables of usage.
		early, late := heapAfter(100_000), heapAfter(250_000)
		t.Logf("%d kB after 100,000 hosts, and %d kB after 250,000", early/1000, late/1000)
		if late > early+early/4 {
			t.Error("the heap has grown by more than a quarter")
		}
	})
}

func TestASiteThatMisbehavesCostsBoundedTriesAndNoExit(t *testing.T) {
	with := func(m func(*setup) model) func(*setup) bounds {
		return func(s *setup) bounds {
			s.pages = 100
			s.model = m(s)
			return bounds{lost: 100, rejected: 12 * s.pages}
		}
	}

	cases{
		"half of the responses fail":   with(func(s *setup) model { return byChance(s.random, 0.5, status(500)) }),
		"a third of the requests drop": with(func(s *setup) model { return byChance(s.random, 0.3, closed) }),
		"it flaps": func(s *setup) bounds {
			began := time.Time{}
			s.pages = 400
			s.model = when(func(v *visit) bool {
				began = cmp.Or(began, v.now)
				return v.now.Sub(began)%(7*time.Second) > 2*time.Second
			}, refused)
			// The gateway runs one trial in ten minutes, and a trial can work by chance.
			return bounds{lost: s.pages, rejected: 12 * s.pages, bought: 12}
		},
		"Retry-After is too short": func(s *setup) bounds {
			b := with(func(*setup) model { return outage(time.Hour, status(429).with("Retry-After", "1")) })(s)
			b.bought = 3 // one trial in ten minutes
			return b
		},
	}.run(t, unchanged)
}
