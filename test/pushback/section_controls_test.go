package pushback_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// withControlOutside returns a crawl whose section follows m, and whose control requests all fetch
// a page outside that section.
func withControlOutside(m model) *setup {
	s := newSections()
	s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, ControlPath: "/product/1"}
	s.model = inSection(m)
	return s
}

func TestAControlOutsideALimitedSectionCostsNoPage(t *testing.T) {
	tooMany := status(http.StatusTooManyRequests)
	for name, c := range map[string]struct {
		limit   model
		cookies bool
	}{
		"a limit on the address": {limit: bucket(0.1, 3, tooMany)},
		"a limit on the login":   {limit: perKey(cookie, 24, time.Minute, tooMany, false), cookies: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := withControlOutside(c.limit)
			s.cookies = c.cookies
			if got := crawlSideBySide(t, s); got.lost+got.bought > 0 || got.limited < 80 || got.others < 1600 {
				t.Errorf("want no loss, no purchase, and two thirds of 120 and 2400 pages: %+v", got)
			}
		})
	}
}

func TestAURLThatAlwaysGets429IsGivenUpDespiteAControlOutsideItsSection(t *testing.T) {
	tries := 0
	isBad := func(v *visit) bool {
		if v.page() != 60 {
			return false
		}
		tries++
		return true
	}

	tooMany := status(http.StatusTooManyRequests)
	got := crawlSideBySide(t, withControlOutside(either(when(isBad, tooMany), bucket(0.1, 3, tooMany))))
	if got.lost != 1 || got.bought > 0 || got.limited < 80 || tries > 40 {
		t.Errorf("want one loss after at most 40 tries, no purchase, and 80 pages: %d tries, %+v", tries, got)
	}
}

func TestAForbiddenSectionWithAControlOutsideItLeavesTheRestAlone(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests} {
		t.Run(http.StatusText(code), func(t *testing.T) {
			isLate := func(v *visit) bool { return v.page() > 40 }
			got := crawlSideBySide(t, withControlOutside(when(isLate, status(code))))
			if got.lost == 0 || got.bought > 0 || got.others < 1600 {
				t.Errorf("want its pages given up, no purchase, and two thirds of 2400 other pages: %+v", got)
			}
		})
	}
}
