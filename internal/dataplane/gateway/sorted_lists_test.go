package gateway_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// dyingShop is a web whose host shop.test has served some pages, and then fails.
type dyingShop struct {
	inspector
	clock *clocktesting.FakeClock
	// lost counts the requests for shop.test that have ended since.
	lost atomic.Int32
}

const deadURLs = 30

// crawlDyingShop fetches that many pages of another host, and then the shop's list in the background.
func crawlDyingShop(t *testing.T, pagesElsewhere int, wait time.Duration) *dyingShop {
	var isDown atomic.Bool
	var failures atomic.Int32
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if isDown.Load() {
			failures.Add(1)
			rw.WriteHeader(http.StatusBadGateway)
		}
	})
	w.addExits("a", "b")
	s := &dyingShop{}
	s.inspector, s.clock = w.startStoppedInspector()

	c := s.crawler(fmt.Sprint(",wait=", wait.Seconds()))
	for n := range pagesElsewhere {
		c.get("https://news.test" + numbered(n))
	}
	for n := range 5 {
		c.get(numbered(n))
	}

	isDown.Store(true)
	w.background(func(ctx context.Context) {
		for n := range deadURLs {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://shop.test"+numbered(100+n), nil)
			if resp, err := c.Do(req); err == nil {
				resp.Body.Close()
				s.lost.Add(1)
			}
		}
	})

	// The outage must begin before the clock moves. A second try shows that the gateway has seen the first.
	eventually.True(t, "the shop fails twice", func() bool { return failures.Load() >= 2 })
	return s
}

func (s *dyingShop) hasPassed() bool { return s.lost.Load() == deadURLs }

func TestSortedLists_GetPastASiteThatDies(t *testing.T) {
	const wait = 70 * time.Second // For a minute, the other host's last page prevents any hold.
	s := crawlDyingShop(t, 20, wait)
	s.web.advanceUntil(s.clock, 10*wait, "the dead site's URLs have ended", s.hasPassed)
}

func TestSortedLists_UnbanEndsTheHoldForAnOutage(t *testing.T) {
	const wait, held = 300 * time.Second, 30 * time.Second
	s := crawlDyingShop(t, 0, wait)
	began := s.clock.Now()
	s.web.advanceUntil(s.clock, held, "the time passes", func() bool { return s.clock.Since(began) > held })
	s.web.advanceUntil(s.clock, 0, "the outage has paused both exits", func() bool {
		status, err := s.client.SiteStatus(t.Context())
		s.must(err)
		return slices.ContainsFunc(status.Findings, func(f client.SiteFinding) bool { return f.PausedExits == 2 })
	})
	if s.lost.Load() > 2 {
		t.Fatal("the outage has not held the crawl")
	}

	s.must(s.client.ClearTarget(t.Context(), "", "shop.test"))
	s.web.advanceUntil(s.clock, wait/2, "the dead site's URLs have ended", s.hasPassed)
}
