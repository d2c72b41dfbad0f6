package pushback_test

import (
	"strings"
	"testing"
	"time"
)

// newClosingPlatform returns a crawl of one URL for each shop. The platform rejects every address
// for the time block once it has served 40 pages.
func newClosingPlatform(block time.Duration) *setup {
	s := newPlatform(0, shopifysField, func(page, _ int) int { return page })
	s.members = 10
	s.pages = 100

	var served int
	var reopens time.Time
	s.model = func(v *visit) *rejection {
		if !strings.HasPrefix(v.host, "shop-") {
			return nil
		}
		if v.now.Before(reopens) {
			return status(429)
		}
		if served++; served == 40 {
			reopens = v.now.Add(block)
		}
		return nil
	}
	return s
}

// Every client holds a URL of a shop that has only rejected it. Such shops test a paused exit later
// than others would, but here no other is left.
func TestPlatforms_ShopsThatHaveOnlyRejectedStillFindTheEndOfABlock(t *testing.T) {
	const block = 90 * time.Second
	for _, clients := range []int{3, 16} {
		s := newClosingPlatform(block)
		s.clients = clients

		got := crawlWithGateway(t, *s)
		t.Log(got)
		if got.delivered != s.pages || got.slowest > block+30*time.Second {
			t.Errorf("with %d clients, the slowest URL took %v", clients, got.slowest)
		}
	}
}
