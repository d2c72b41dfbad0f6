package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// longSearch is how many proxies a search must pass over for similar requests to get a shortlist.
	longSearch = 32
	// maxShortlisted bounds the entries of all shortlists, which take up to 40 bytes each. A shortlist
	// itself counts as shortlistOverhead entries.
	maxShortlisted    = 400_000
	shortlistOverhead = 32
)

// shortlists keep the time of a search independent of how many exits are held back. They only save
// time, so any of them can be dropped.
type shortlists = fair.LRU[shortlistKey, *inventory.Shortlist]

// shortlistKey is equal for the requests that pass over the same proxies, apart from the few that
// a request has tried itself.
type shortlistKey struct {
	surveyKey
	use searchUse
	// rejections counts those of the request, as far as they matter for its preferences.
	rejections       int
	inspected        bool
	needsWorkingExit bool
	lastResort       bool
}

// searchUse says what a search is for, which decides the exits that it prefers.
type searchUse uint8

const (
	forTry searchUse = iota
	forQueue
	forQueueThatLacksExits
)

// tierSearch looks for the preferred proxies of one request in one tier.
type tierSearch struct {
	c    *candidates
	tier policy.Tier
	use  searchUse
	// shortlist is nil unless a similar search has been long.
	shortlist *inventory.Shortlist
}

func (c *candidates) searchIn(tier policy.Tier, use searchUse) tierSearch {
	s := tierSearch{c: c, tier: tier, use: use}
	if c.m.shortlists.Held(c.client.Principal) == 0 {
		return s
	}

	key := s.key()
	if s.shortlist = c.m.shortlists.Get(key); s.shortlist != nil {
		c.m.shortlists.Use(key)
		s.shortlist.Prepare(c.m.view.ClassOf(c.client), tier, s.isHeld, c.now)
	}
	return s
}

func (s *tierSearch) key() shortlistKey {
	c := s.c
	return shortlistKey{
		surveyKey: c.surveyKey(policy.Only(s.tier)), use: s.use,
		rejections: min(len(c.need.Rejections), site.DefaultMaxTries-1),
		inspected:  c.inspected(), needsWorkingExit: c.needsWorkingExit(), lastResort: c.need.LastResort,
	}
}

// isHeld is an inventory.HoldTest. It leaves out what concerns only this request, and what ends within
// a moment.
func (s *tierSearch) isHeld(p *inventory.Proxy) (until time.Time, _ bool) {
	c, e := s.c, anyExitOf(p)
	if c.isInCooldown(e) {
		return c.cooldowns.Of(e, c.now).Until, true
	}

	switch standing := c.standing(e); standing.Access {
	case blocks.AwaitsControl:
		return time.Time{}, false
	case blocks.AwaitsTest:
		return standing.Until, standing.Until.After(c.now)
	case blocks.Open:
		return time.Time{}, c.isRiskyFor(s.use, standing) || c.isAvoided(p)
	default:
		return time.Time{}, true
	}
}

// foundInTier must follow a search of the whole tier that has found a preferred proxy, after it has
// passed over so many others.
func (s *tierSearch) foundInTier(passed int) {
	c := s.c
	switch {
	case s.shortlist != nil: // it has missed that proxy
		s.shortlist.Reset()
	case passed > longSearch:
		size := c.m.view.ClassOf(c.client).CountIf(func(k inventory.Kind) bool { return k.Tier == s.tier })
		c.m.shortlists.Put(c.client.Principal, s.key(), &inventory.Shortlist{}, size+shortlistOverhead)
		c.m.shortlists.TrimLargest(c.client.Principal, maxShortlisted)
	}
}

// pick is inventory.TierList.Pick for a test that only preferred proxies pass.
func (s *tierSearch) pick(proxies *inventory.TierList, preferred proxyTest) *inventory.Proxy {
	c := s.c
	if s.shortlist != nil {
		if p := s.shortlist.Pick(func(p *inventory.Proxy) bool {
			return preferred(p) && !c.isAvoided(p)
		}, s.isHeld); p != nil {
			return p
		}
	}

	passed := -1
	p := proxies.Pick(c.request.Host, c.now, func(p *inventory.Proxy) bool {
		passed++
		return preferred(p)
	})
	if p != nil && (s.shortlist != nil || passed > longSearch) && !c.isAvoided(p) {
		s.foundInTier(passed)
	}
	return p
}
