package pushback_test

import (
	"fmt"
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

// The hosts begin to serve while the tries for their robots.txt move up, which ends the brief effort.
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
