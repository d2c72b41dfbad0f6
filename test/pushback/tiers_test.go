package pushback_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
)

func TestASiteThatBlocksThePoolGetsFewRequestsFromIt(t *testing.T) {
	cases{"403": func(s *setup) bounds {
		s.members = 5
		s.vendor = true
		s.model = among(s.members, always(status(403)))
		return bounds{rejected: 20}
	}}.run(t, unchanged)
}

func TestSessionsLoseNoPageToASiteThatBlocksThePool(t *testing.T) {
	with := func(r *rejection, members, clients, otherHosts int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.members = members
			s.clients = clients
			s.vendor = true
			s.sessions = true
			s.pages = 60
			s.url = func(page int) (string, string) {
				if page < otherHosts {
					return fmt.Sprintf("host-%d.test", page), "/"
				}
				return mainHost, fmt.Sprint("/page/", page)
			}
			s.model = when(func(v *visit) bool { return v.host == mainHost && !strings.HasPrefix(v.address, vendorName) }, r)
			return bounds{rejected: 15 * clients, bought: 1}
		}
	}
	cases{
		"one session": with(status(403), 5, 1, 0), "eight sessions": with(status(403), 5, 8, 0), "one member": with(status(403), 1, 8, 0),
		"a challenge": with(challenge, 5, 8, 0), "a broad crawl": with(status(403), 5, 60, 10),
	}.run(t, unchanged)
}

// The hosts begin to serve pages while the tries for their robots.txt move up a tier. From then on,
// the gateway no longer limits its effort as it does for a host that has never served.
func TestAForbiddenRobotsFileOfABroadCrawlCostsNoPaidPage(t *testing.T) {
	for roundTrips := range 8 {
		s := newSetup(0)
		broadCrawl(s)
		s.vendor = true
		s.pages = 100
		s.clients = 10 + 3*roundTrips
		s.pageTime = time.Duration(roundTrips) * s.roundTrip
		s.robotsModel = always(status(403))
		s.url = func(page int) (string, string) {
			if page%3 == 0 {
				return fmt.Sprintf("host-%d.test", page%20), "/robots.txt"
			}
			return fmt.Sprintf("host-%d.test", page%20), fmt.Sprint("/page/", page)
		}

		paid := 0
		s.model = when(func(v *visit) bool {
			if strings.HasPrefix(v.address, vendorName) {
				paid++
			}
			return false
		}, nil)

		if crawlWithGateway(t, *s); paid > 0 {
			t.Errorf("with pages of %v, the vendor has carried %d other requests", s.pageTime, paid)
		}
	}
}

// The control requests are often rejected by the limit, so that some of the URLs move up a tier
// before the gateway has confirmed that they are forbidden.
func TestAForbiddenURLUnderALimitCostsOnePaidRequest(t *testing.T) {
	const limitWithForbiddenURLs = 88027
	for run := range 6 {
		s := generateFleet(limitWithForbiddenURLs).setup
		s.pages = 200
		s.clients += run

		site := s.model
		paid := map[string]int{}
		s.model = func(v *visit) *rejection {
			if strings.HasPrefix(v.address, vendorName) {
				paid[v.url]++
			}
			return site(v)
		}

		r := crawlWithGateway(t, s)
		maps.DeleteFunc(paid, func(_ string, requests int) bool { return requests == 1 })
		if len(paid) > 0 || r.vendorPages > 0 {
			t.Errorf("with %d clients, the vendor has carried %d pages, and these URLs more than once: %v", s.clients, r.vendorPages, paid)
		}
	}
}

// All first requests but one are rejected at once, so the sessions leave even the exit whose page
// is still in flight.
func TestNewSessionsUnderALimitOnEverybodyStayInThePool(t *testing.T) {
	const sessionsUnderOneLimit = 120774
	for range 8 {
		s := generateFleet(sessionsUnderOneLimit).setup
		s.pages = 2 * s.clients
		if r := crawlWithGateway(t, s); r.vendorPages > 0 {
			t.Errorf("got %v, want no page through the vendor", r)
		}
	}
}
