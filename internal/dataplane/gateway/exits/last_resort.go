package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// A site that refuses every exit gets lastResortBurst requests of a principal, and then one in
	// each lastResortInterval. Those show the client the site's own response, and find the end of a
	// ban long before the next trial does.
	lastResortBurst    = 3
	lastResortInterval = 2 * time.Minute
	// maxRefusingSites bounds the sites that are remembered for one principal.
	maxRefusingSites = 1000
)

// lastResorts limits the requests that are sent although every group is blocked. Each principal has its
// own allowance, because the forbidden URLs of another principal may be what has blocked the groups.
type lastResorts struct {
	// wholeAt has the time at which each allowance is whole again.
	wholeAt fair.LRU[lastResortKey, time.Time]
}

type lastResortKey struct{ principal, site string }

// take reports whether a request may be sent now, and then counts it.
func (l *lastResorts) take(principal, site string, now time.Time) bool {
	key := lastResortKey{principal, site}
	wholeAt := policy.Later(l.wholeAt.Get(key), now).Add(lastResortInterval)
	if wholeAt.Sub(now) > lastResortBurst*lastResortInterval {
		return false
	}
	l.wholeAt.Put(principal, key, wholeAt, 1)
	l.wholeAt.Trim(principal, maxRefusingSites)
	return true
}

// awaitLastResort is for a request whose groups are all blocked for longer than it may wait.
func (c *chooser) awaitLastResort(s *survey) choice {
	switch {
	case s.refusingSite == "": // only vendors prohibit the site, so the request does not reach it
		return rejectWith(advising(LastResort))
	case c.m.lastResorts.take(c.client.Principal, s.refusingSite, c.now):
		return rejectWith(advising(LastResort))
	case c.waitsOut(s.refusingSite, s.trial):
		return c.awaitChange(0, because(NothingFree))
	}
	return rejectWith(because(NothingFree))
}
