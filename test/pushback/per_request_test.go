package pushback_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// withUnblocker adds a vendor with a price per request. The site responds to the vendor's requests as
// rules says, and refuses every other exit. The result points to the number of the vendor's requests.
func withUnblocker(s *setup, members int, rules model) (billed *int) {
	billed = new(int)
	s.members = members
	s.listed = true
	s.vendor = true
	s.perRequest = money.Unit / 1000
	s.model = func(v *visit) *rejection {
		if !strings.HasPrefix(v.address, vendorName) {
			return status(403)
		}
		*billed++
		return rules(v)
	}
	return billed
}

func TestPerRequest_PagesWithRandomDelaysCostOneRequestEach(t *testing.T) {
	for name, members := range map[string]int{"alone": 0, "above refused exits": 4} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				billed := withUnblocker(s, members, always(nil))
				s.cookieEvery = 3
				s.delay = func(*visit) time.Duration {
					if s.random.IntN(50) == 0 {
						return 85 * time.Second
					}
					return seconds(3 * s.random.ExpFloat64())
				}

				return func(r *result) error {
					if r.delivered != 200 || *billed != 200 {
						return fmt.Errorf("the vendor has billed %d requests", *billed)
					}
					return nil
				}
			})
		})
	}
}

func TestPerRequest_AURLThatNeverWorksCostsAtMostTwoRequestsAndNoOtherPage(t *testing.T) {
	for name, failure := range map[string]*rejection{
		"a refusal": status(403), "a challenge": challenge, "a limit": status(429), "a reset": {}, "silence": {drops: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 40
				s.sessions = s.seed%2 == 1
				s.hopeless = map[int]bool{17: true}
				billed := withUnblocker(s, 4, when(func(v *visit) bool { return strings.HasSuffix(v.url, "/17") }, failure))

				return func(r *result) error {
					if r.delivered != s.pages-1 || *billed > s.pages+1 {
						return fmt.Errorf("the vendor has billed %d requests", *billed)
					}
					return nil
				}
			})
		})
	}
}
