package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

func (c *candidates) siteKey(namespace string) blocks.Key {
	return blocks.Key{Namespace: namespace, Site: c.m.view.SiteOf(namespace, c.request.Host).Key}
}

// known returns what is known about the exits of a namespace at the request's site. If the site
// limits the request's section or owner separately, it returns the record of that section or owner
// instead. The result can be nil.
func (c *candidates) known(namespace string) *blocks.Site {
	return c.m.evidence.Sites.ForClasses(c.siteKey(namespace), c.request.classes)
}

// availability says whether the evidence about the site, and about the hosting platform whose limit it
// shares, lets the request go through e.
func (c *candidates) availability(e inventory.Exit) blocks.Availability {
	if !c.inspected() || c.need.LastResort {
		return blocks.Availability{}
	}

	a := c.siteAvailability(e)
	if a.Access == blocks.Open {
		if shared := c.platformAvailability(e); shared.Access != blocks.Open {
			a = blocks.Availability{Access: shared.Access, Until: shared.Until, Stated: shared.Stated}
		}
	}

	if a.Access != blocks.Open {
		c.metHeldBackExit = true
	} else if !a.Rests && c.wasRefusedEarlier(e.Proxy) {
		a.Rests, a.HasRested = true, true
	}
	return a
}

func (c *candidates) platformAvailability(e inventory.Exit) blocks.Availability {
	namespace := e.Proxy.Spec.Namespace
	shared := c.m.evidence.Sites.OfPlatform(c.request.crawled.Platform(), namespace)
	if shared == nil || !c.m.view.SiteOf(namespace, c.request.Host).Learns() {
		return blocks.Availability{}
	}

	described := c.m.view.Describe(e)
	a := shared.Availability(described, c.now)
	if delay := c.request.crawled.Membership.TestDelay(); a.Test && delay > 0 {
		// The request may take the test only once it has been due for that long.
		if earlier := shared.Availability(described, c.now.Add(-delay)); earlier.Access == blocks.AwaitsTest {
			earlier.Until = earlier.Until.Add(delay)
			return earlier
		}
	}
	return a
}

func (c *candidates) siteAvailability(e inventory.Exit) blocks.Availability {
	p := e.Proxy
	known := c.known(p.Spec.Namespace)
	if known == nil {
		return blocks.Availability{}
	}

	described := c.m.view.Describe(e)
	if end := known.StatedEnd(c.client.Principal, described.ID, c.now); !end.IsZero() {
		return blocks.Availability{Access: blocks.AwaitsTest, Until: end, Stated: true}
	}
	if c.effort(p.Spec.Namespace) != breadth.Full && !c.sessionHasVerdict() {
		return c.statedPause(known, e)
	}

	a, bestEffort := known.Availability(described, c.now).For(c.client.Principal), c.request.Page.BestEffort
	hasNoOther := c.inStrictSession() || bestEffort && c.inSession()
	switch test := c.scopeTest(e, a); {
	case hasNoOther && isRefused(a), bestEffort && a.Access == blocks.AwaitsControl:
		return blocks.Availability{}
	case test.by != scopes.NoDimension:
		return blocks.Availability{}
	case !test.due.IsZero():
		return blocks.Availability{Access: blocks.AwaitsTest, Until: test.due}
	case c.inSession() && !hasNoOther && a.Unusable && a.Access == blocks.AwaitsTest:
		// the session has nothing to lose by moving
		a.Access = blocks.Excluded
	case a.Access == blocks.Open && e.Vendor == nil && !bestEffort && !p.Record.HasRoom(p.Load()-c.ownLoad, c.now):
		a.Access = blocks.AwaitsControl
	case c.needsWorkingExit() && (a.Test || a.Trial || a.Unusable):
		a.Access = blocks.Excluded
	}
	return a
}

// sessionHasVerdict reports whether a rejection of this request in a session has been judged. The
// request must then obey the result even at a small host of a broad crawl. It would otherwise use up
// its tries on the session's exit, although that exit is known to be refused.
func (c *candidates) sessionHasVerdict() bool { return c.inSession() && len(c.request.rejections) > 0 }

// statedPause is siteAvailability for a small host of a broad crawl, at which only pauses hold that the
// host has stated. They are from a time at which it got the full effort.
func (c *candidates) statedPause(known *blocks.Site, e inventory.Exit) blocks.Availability {
	a := known.Availability(c.m.view.Describe(e), c.now).For(c.client.Principal)
	switch {
	case a.Access != blocks.AwaitsTest, !a.Stated:
	case known.Overview().Reached:
		// The site has served, and package breadth has forgotten that.
		return a
	case a.Until.Sub(c.now) > c.client.Wait:
		// No request waits for such a pause, so obeying it costs no time.
		return a
	case c.request.crawled.IsEarly():
		// A crawl has few such hosts. Waiting for all that reject everybody would stall it.
		return a
	}
	return blocks.Availability{}
}

// needsWorkingExit reports whether the try must avoid exits that are in doubt. That holds for a control
// request, which must show that the site works, and for a second try, whose rejection would not count.
func (c *candidates) needsWorkingExit() bool { return c.request.isControl() || len(c.beside) > 0 }

func isRefused(s blocks.Availability) bool {
	return s.Access == blocks.Excluded || s.Access == blocks.GroupBlocked
}

// effort returns how hard the gateway tries to get the request's URL through the exits of a
// namespace, for example with only a few quick tries (breadth.Brief).
func (c *candidates) effort(namespace string) breadth.Effort {
	host, effort := c.request.Host, c.request.crawled.Effort(c.now)
	if effort == breadth.Full {
		return effort
	}

	governing := c.m.view.SiteOf(namespace, host)
	// The hosts of a Site share their limits and bans, so a page from one host counts for all.
	siteHasServed := governing.Key != host && c.m.evidence.Sites.Get(c.siteKey(namespace)).Overview().Reached
	if governing.StatesMaxTries() || siteHasServed {
		return breadth.Full
	}
	return effort
}
