package pushback_test

import (
	"fmt"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// statedRates are slow enough that a control request is queued for more than a second.
var statedRates = map[string]site.RateLimit{
	"a rate for each exit": {PerExit: site.Rate{Count: 1, Seconds: 2}},
	"a total rate":         {Total: site.Rate{Count: 1, Seconds: 2}},
}

func isForbiddenPage(page int) bool { return page%10 == 9 }

// forbidOneInTen makes s the crawl of a list at a site that forbids one URL in ten.
func forbidOneInTen(s *setup, entries int, limit site.RateLimit) {
	listOf(s, entries)
	s.parameters = ",wait=170"
	s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, RateLimit: limit}
	s.model = pages(isForbiddenPage, forbidden)
}

func TestAForbiddenURLCostsFewRequestsUnderAStatedRate(t *testing.T) {
	const (
		firstURLs    = 10
		mostRequests = 4.5
	)
	for name, limit := range statedRates {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				forbidOneInTen(s, s.between(4, 10), limit)
				s.pages = 250

				// The cost includes the control requests, which have a random query.
				wasted, latestPage, forbids := 0, 0, s.model
				s.model = func(v *visit) *rejection {
					latestPage = max(latestPage, v.page())
					isPastFirstURLs := latestPage >= 10*firstURLs+9
					if isControl := v.url != v.path(); isPastFirstURLs && (isControl || isForbiddenPage(v.page())) {
						wasted++
					}
					return forbids(v)
				}

				return func(r *result) error {
					cost := float64(wasted) / float64(s.pages/10-firstURLs)
					if cost > mostRequests || r.delivered < s.pages*9/10 {
						return fmt.Errorf("a forbidden URL costs %.1f requests; want at most %v, and all other pages",
							cost, mostRequests)
					}
					return nil
				}
			})
		})
	}
}

// The pool replaces the exit that the gateway bans.
func TestABanIsFoundAmongForbiddenURLsUnderAStatedRate(t *testing.T) {
	for name, limit := range statedRates {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				forbidOneInTen(s, 4, limit)
				s.listed = false
				s.pages = 150

				latestPage, refusals := 0, 0
				ban := when(func(v *visit) bool {
					latestPage = max(latestPage, v.page())
					isBanned := v.address == member(0) && latestPage >= 60
					if isBanned {
						refusals++
					}
					return isBanned
				}, forbidden)
				s.model = either(aBan.explains(ban), s.model)

				return func(r *result) error {
					if r.delivered < s.pages*9/10 || len(r.purchases) != 1 || refusals > 10 {
						return fmt.Errorf("the banned exit has got %d requests; want at most 10, one purchase, "+
							"and all pages that are not forbidden", refusals)
					}
					return nil
				}
			})
		})
	}
}
