package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// longSearch is how many proxies a search must skip before a shortlist is made for similar requests.
	longSearch = 32
	// maxShortlisted bounds the entries of all shortlists, which take up to 40 bytes each.
	maxShortlisted = 400_000
	// shortlistOverhead is added to the number of a shortlist's proxies when its size is counted
	// against maxShortlisted.
	shortlistOverhead = 32
)

// shortlists caches lists of usable proxies, which keep the time of a search independent of how many
// exits are paused, blocked or in cooldown. They only save time, so any of them can be dropped.
type shortlists = fair.LRU[shortlistKey, *inventory.Shortlist]

// shortlistKey identifies a shortlist. It is equal for the requests that must skip the same
// proxies, apart from the few that a request has tried itself.
type shortlistKey struct {
	surveyKey
	use searchUse
	// rejections counts the request's rejections, up to the number that still affects which exits
	// it prefers.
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
	// shortlist is nil unless an earlier search for a similar request has had to skip many proxies.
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
		rejections: min(len(c.request.rejections), site.DefaultMaxTries-1),
		inspected:  c.inspected(), needsWorkingExit: c.needsWorkingExit(), lastResort: c.need.LastResort,
	}
}

// isHeld reports whether a cooldown, a recent failure or the evidence about the site keeps requests
// from p, and until when (an inventory.HoldTest). It ignores obstacles that concern only this
// request, and those that end within a moment.
func (s *tierSearch) isHeld(p *inventory.Proxy) (until time.Time, _ bool) {
	switch found := s.c.standing(anyExitOf(p), forShortlist, s.use); found.obstacle {
	case noObstacle, checking:
		return time.Time{}, false
	case inCooldown, paused:
		return found.until, found.until.After(s.c.now)
	default:
		return time.Time{}, true
	}
}

// foundInTier creates or resets the shortlist where necessary. It must be called after a search of the
// whole tier has found a preferred proxy. passed is how many other proxies that search has skipped.
func (s *tierSearch) foundInTier(passed int) {
	c := s.c
	switch {
	case s.shortlist != nil: // the shortlist has missed the proxy that was found
		s.shortlist.Reset()
	case passed > longSearch:
		size := c.m.view.ClassOf(c.client).CountIf(func(k inventory.Kind) bool { return k.Tier == s.tier })
		c.m.shortlists.Put(c.client.Principal, s.key(), &inventory.Shortlist{}, size+shortlistOverhead)
		c.m.shortlists.TrimLargest(c.client.Principal, maxShortlisted)
	}
}

// pick returns a proxy for which preferred is true, or nil. It works like inventory.TierList.Pick,
// but tries the shortlist first.
func (s *tierSearch) pick(proxies *inventory.TierList, preferred proxyTest) *inventory.Proxy {
	c := s.c
	if s.shortlist != nil {
		if p := s.shortlist.Pick(func(p *inventory.Proxy) bool {
			return preferred(p) && c.isOpen(anyExitOf(p), failing)
		}, s.isHeld); p != nil {
			return p
		}
	}

	passed := -1
	p := proxies.Pick(c.request.Host, c.now, func(p *inventory.Proxy) bool {
		passed++
		return preferred(p)
	})
	if p != nil && (s.shortlist != nil || passed > longSearch) && c.isOpen(anyExitOf(p), failing) {
		s.foundInTier(passed)
	}
	return p
}
