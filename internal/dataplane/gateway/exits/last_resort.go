package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// lastResortBurst is how many requests of a principal are still sent to a site that refuses
	// every exit. These requests show the client the site's own response, and find the end of a ban
	// long before the next scheduled trial request through a blocked group of proxies does.
	lastResortBurst = 3
	// lastResortInterval is how often one further request is sent to a site that refuses every
	// exit, once the first lastResortBurst requests are used up.
	lastResortInterval = 2 * time.Minute
	// maxRefusingSites bounds how many sites that refuse every exit are remembered for one principal.
	maxRefusingSites = 1000
)

// lastResorts limits the requests that are sent to a site although it has blocked every group of
// proxies. Each principal has its own allowance, because the forbidden URLs of another principal
// may be what has caused the blocks.
type lastResorts struct {
	// refilledAt has, for each principal and site, the time at which it may again send a full burst
	// of lastResortBurst requests.
	refilledAt fair.LRU[lastResortKey, time.Time]
}

type lastResortKey struct{ principal, site string }

// take reports whether a request of principal may be sent now to a site that refuses every exit. If
// so, it counts the request against the principal's allowance.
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

// awaitLastResort decides what a request does if the site has blocked all its groups of proxies for
// longer than it may wait. The request may be sent despite the block, wait, or be refused.
func (c *chooser) awaitLastResort(s *survey) choice {
	h := hold{
		Reason: AllBlocked, end: s.trial, deadline: c.deadline,
		neverWaits: c.need.Responded, waitsOut: c.waitsOut(s.refusingSite, s.trial),
	}
	// Without a refusing site, only vendors prohibit the site, so the request does not reach it.
	if !h.neverWaits && (s.refusingSite == "" || c.m.lastResorts.take(c.client.Principal, s.refusingSite, c.now)) {
		h.Advice = LastResort
	}
	return c.await(h)
}
