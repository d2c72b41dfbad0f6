package exits_test

import (
	"testing"
	"time"
)

// A host that rejects everybody cannot show that a platform's limit has ended. If its requests
// took each test of a paused exit, the platform's shops would wait until their deadlines.
func TestTestOfAPlatformsPausedExit(t *testing.T) {
	const pause = 5 * time.Second
	rejecting := at("rejecting.test")

	rejectRequests := func(g *gateway, count int) {
		var tries []*request
		for range count {
			tries = append(tries, g.page(rejecting).gets("a"))
		}
		for _, try := range tries {
			try.isRejected(retryAfter(pause))
		}
	}

	limitedPlatform(t, "is left to other hosts at first by a host that has only rejected", pause, func(g *gateway) {
		rejectRequests(g, 8)
		g.page(rejecting).getsAfter("a", pause+time.Second)
	})

	limitedPlatform(t, "is taken at once by a new host that has rejected only a few requests", pause, func(g *gateway) {
		rejectRequests(g, 4)
		g.page(rejecting).getsAfter("a", pause)
	})

	limitedPlatform(t, "is taken at once by a shop that has served before it rejected", pause, func(g *gateway) {
		g.page(atShop(1)).getsAfter("a", pause)
	})
}
