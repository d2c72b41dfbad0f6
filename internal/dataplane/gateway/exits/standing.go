package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

func (c *candidates) siteKey(namespace string) blocks.Key {
	return blocks.Key{Namespace: namespace, Site: c.m.view.SiteOf(namespace, c.request.Host).Key}
}

// known returns what is known about the exits of a namespace for the site or the section of the request. The result can be nil.
func (c *candidates) known(namespace string) *blocks.Site {
	return c.m.evidence.Sites.ForClass(c.siteKey(namespace), c.request.class)
}

// standing says whether the evidence about the site lets the request go through e.
func (c *candidates) standing(e inventory.Exit) blocks.Standing {
	if !c.inspected() || c.need.LastResort {
		return blocks.Standing{}
	}
	p := e.Proxy
	known := c.known(p.Spec.Namespace)
	if known == nil || c.effort(p.Spec.Namespace) != breadth.Full {
		return blocks.Standing{}
	}
	standing, bestEffort := known.Standing(c.m.view.Describe(e), c.now), c.request.Page.BestEffort
	hasNoOther := c.inStrictSession() || bestEffort && c.inSession()
	// A control must show that the site works, and the rejection of a second try would not count.
	needsWorkingExit := c.request.isControl() || len(c.beside) > 0
	switch {
	case hasNoOther && isRefused(standing), bestEffort && standing.Access == blocks.AwaitsControl:
		return blocks.Standing{}
	case standing.Access == blocks.AwaitsTest && c.mayTestScope(e):
		return blocks.Standing{}
	case c.inSession() && !hasNoOther && standing.Unusable && standing.Access == blocks.AwaitsTest: // the session has nothing to lose by moving
		standing.Access = blocks.Excluded
	case standing.Access == blocks.Open && e.Vendor == nil && !bestEffort && !p.Record.HasRoom(p.Load(), c.now):
		standing.Access = blocks.AwaitsControl
	case needsWorkingExit && (standing.Test || standing.Trial || standing.Unusable):
		standing.Access = blocks.Excluded
	}
	if standing.Access != blocks.Open {
		c.hindered = true
	}
	return standing
}

func isRefused(s blocks.Standing) bool {
	return s.Access == blocks.Excluded || s.Access == blocks.GroupBlocked
}

// mayTestScope reports whether the request may use e although a limit holds e back, because only another class has met that limit.
func (c *candidates) mayTestScope(e inventory.Exit) bool {
	r := c.request
	isFirstTry := r.crawled != nil && len(c.need.Rejections) == 0 && len(c.beside) == 0 && !r.Page.Decoration
	return isFirstTry && c.m.evidence.Sites.Sections(c.siteKey(e.Proxy.Spec.Namespace)).MayTest(new(r.inClass(e, c.now)))
}

// effort returns how hard the request is tried through the exits of a namespace.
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
