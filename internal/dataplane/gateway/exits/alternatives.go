package exits

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// hasUntried reports whether a proxy that has neither failed nor refused the request could serve
// it, now or later.
func (c *candidates) hasUntried() bool {
	untried := 0
	for k, n := range c.m.view.Kinds(c.client) {
		if c.mayUseTier(k.Namespace, k.Tier) && !isTooCostly(c, k) {
			untried += n
		}
	}

	tried := slices.Concat(c.failedProxies(), c.passedProxies())
	slices.Sort(tried)
	for _, name := range slices.Compact(tried) {
		if p := c.m.view.Proxy(name); p != nil && c.isOpen(anyExitOf(p), unseen|unwanted|wrongTier|tooCostly) {
			untried--
		}
	}
	return untried > 0
}

// hasDearer reports whether the request could use a proxy in a tier above the given tier. It is
// false for a request with a session, because a session stays in its tier.
func (c *candidates) hasDearer(tier policy.Tier) bool { return !c.inSession() && c.hasExitAbove(tier) }

// hasExitAbove reports whether the request could use a proxy in a tier above the given tier, whether or
// not it has a session. An exit that the site refuses does not count, not even for a tunnel.
func (c *candidates) hasExitAbove(tier policy.Tier) bool {
	if c.request.Page.staysInTier() {
		return false
	}

	// Checking the few kinds of proxies first avoids a scan of a large tier that the request cannot
	// afford.
	var affordable policy.Tiers
	for k := range c.m.view.Kinds(c.client) {
		if c.mayUseTier(k.Namespace, k.Tier) && k.Coverage.Closed(c.client.Payer(), c.now) == nil {
			affordable |= policy.Only(k.Tier)
		}
	}

	for p := range c.m.view.ClassOf(c.client).Members(policy.Above(tier) & affordable) {
		if isUnrefused(c, p) {
			return true
		}
	}
	return false
}

// isUnrefused reports whether the request may use p once any pause or control request that tests p
// is over. p must be one of the proxies that match the client (its inventory.Class).
func isUnrefused(c *candidates, p *inventory.Proxy) bool {
	e := anyExitOf(p)
	return c.isOpen(e, forMember) && !isRefused(c.known(p.Spec.Namespace).Availability(c.m.view.Describe(e), c.now))
}

// hasBetterExit reports whether the tier of t has another free exit that the site has served, or
// has not seen yet.
func (c *candidates) hasBetterExit(t *Try) bool {
	for p := range c.m.view.ClassOf(c.client).Members(policy.Only(t.spec.Tier)) {
		isOther := p != t.exit.Proxy || t.exit.Vendor != nil
		if e := anyExitOf(p); isOther && c.isOpen(e, forMember|heldBack) && !c.availability(e).OnlyRejected {
			return true
		}
	}
	return false
}

// passedExitIsAtFault reports whether an exit that has refused the request for an unknown reason
// has since turned out to have caused the refusal.
func (c *candidates) passedExitIsAtFault() bool {
	return slices.ContainsFunc(c.need.Exclusions.Unproven, func(t *Try) bool {
		return t.exit.Proxy.Removed || !c.isOpen(t.exit, heldBack&^checking) || !c.isOpen(t.exit, inCooldown)
	})
}

// passedExitMayBeAtFault reports whether an exit that has refused the request for an unknown reason
// may have caused the refusal. Unlike passedExitIsAtFault, it also counts an exit that control
// requests are still testing.
func (c *candidates) passedExitMayBeAtFault() bool {
	isHeldBack := func(t *Try) bool { return !c.isOpen(t.exit, heldBack) }
	return slices.ContainsFunc(c.need.Exclusions.Unproven, isHeldBack) || c.passedExitIsAtFault()
}

// HasPeer reports whether the tier of t has another available proxy that matches its client.
func (t *Try) HasPeer() bool { return t.countPeers(func(inventory.Kind) bool { return true }) > 1 }

// MayLackRoute reports whether t is the first try of its request to fail through IPv6, and its tier
// has an exit that is not known to use IPv6.
func (t *Try) MayLackRoute() bool {
	return t.spec.IPv6 && t.countPeers(func(k inventory.Kind) bool { return !k.IPv6 && t.request().misrouted == nil }) > 0
}

func (t *Try) countPeers(matches func(inventory.Kind) bool) int {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.m.view.ClassOf(t.client).CountIf(func(k inventory.Kind) bool {
		return k.Available && k.Tier == t.spec.Tier && matches(k)
	})
}
