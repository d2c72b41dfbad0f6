package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// lastResortBurst is how many requests of a principal are still sent to a site that refuses
	// every exit. These requests show the client the site's own response, and find the end of a ban
	// long before the next trial of a blocked group does.
	lastResortBurst = 3
	// lastResortInterval is how often one further request is sent once lastResortBurst is used up.
	lastResortInterval = 2 * time.Minute
	// maxRefusingSites bounds the sites that are remembered for one principal.
	maxRefusingSites = 1000
)

// lastResorts limits the requests that are sent although every group is blocked. Each principal has its
// own allowance, because the forbidden URLs of another principal may be what has blocked the groups.
type lastResorts struct {
	// refilledAt has the time at which each allowance of requests will be fully refilled.
	refilledAt fair.LRU[lastResortKey, time.Time]
}

type lastResortKey struct{ principal, site string }

// take reports whether a request may be sent now, and then counts it.
func (l *lastResorts) take(principal, site string, now time.Time) bool {
	key := lastResortKey{principal, site}
	refilledAt := policy.Later(l.refilledAt.Get(key), now).Add(lastResortInterval)
	if refilledAt.Sub(now) > lastResortBurst*lastResortInterval {
		return false
	}
	l.refilledAt.Put(principal, key, refilledAt, 1)
	l.refilledAt.Trim(principal, maxRefusingSites)
	return true
}

// awaitLastResort decides what a request does if all its groups of proxies are blocked for longer
// than it may wait.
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
