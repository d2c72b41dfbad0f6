package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// favoriteIn returns the exit that the request prefers to all others of that tier, or zero. Unlike the
// exit of an Affinity, it is never waited for, and it keeps no request from a cheaper tier.
func (c *chooser) favoriteIn(tier policy.Tier, proxies *inventory.TierList, suits proxyTest) inventory.Exit {
	isUsable := func(p *inventory.Proxy) bool {
		return p.Tier == tier && c.isOpen(anyExitOf(p), unseen|unwanted|unavailable) && suits(p) &&
			c.isOpen(anyExitOf(p), forFirstChoice)
	}

	if e, found := c.find(c.request.Proven.name); found && isUsable(e.Proxy) && c.isOpen(e, heldBack) {
		return c.passOverBusy(e, proxies, isUsable)
	}

	// A session moves to the exit that has passed its tunnel test.
	if !c.need.TunnelTest || c.request.leaving == nil || c.mayLeaveCountry() {
		return inventory.Exit{}
	}
	country := countryOf(c.request.leaving.exit.Proxy)
	for p := range c.m.view.ClassOf(c.client).Members(policy.Only(tier)) {
		if country != "" && countryOf(p) == country && isUsable(p) {
			p.GiveWay()
			return anyExitOf(p)
		}
	}
	return inventory.Exit{}
}

// passOverBusy replaces the proven exit e, if another request is using it, with an idle one that the site
// has served and not limited. Some sites allow each address only one connection.
func (c *chooser) passOverBusy(e inventory.Exit, proxies *inventory.TierList, isUsable proxyTest) inventory.Exit {
	if e.Proxy.Load() == 0 || e.Vendor != nil {
		return e
	}

	isProven := func(p *inventory.Proxy) bool {
		return isUsable(p) && c.isOpen(anyExitOf(p), unproven) && !c.known(p.Spec.Namespace).MayLimit(p.Spec.ID)
	}
	if p := c.passOverAhead(c.pickIn(e.Proxy.Tier, proxies, isProven), proxies, isProven); p != nil && p.Load() == 0 {
		return anyExitOf(p)
	}
	return e
}

func countryOf(p *inventory.Proxy) string {
	return cmp.Or(p.Spec.Attributes[policy.Country], p.Spec.ObservedCountry)
}

// mayLeaveCountry reports whether the country of the session's exit may be why the session must move.
// That is so if the site has rejected the exit, or if a second exit has failed the request too.
func (c *candidates) mayLeaveCountry() bool {
	s := c.m.inventory.Leases.SessionOf(c.request.Client, c.now)
	return len(c.need.Exclusions.Failed) > 1 || s != nil && s.WasRejected()
}
