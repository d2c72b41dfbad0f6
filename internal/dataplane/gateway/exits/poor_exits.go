package exits

import (
	"cmp"
	"math"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// maxCompared bounds how many proxies of a tier are compared to find the slow ones, which a new
// session should avoid.
const maxCompared = 512

// poorExits returns the proxies that a session should not be put on, because they are slow at its
// site or have just failed. A site gets more traffic from each exit that remains, so the result has
// at most half of each tier.
func poorExits(c *candidates) (names []string) {
	for tier := range c.m.view.ClassOf(c.client).ByTier(c.need.Tiers.Allowed()) {
		names = append(names, poorExitsIn(c, tier)...)
	}
	return names
}

func poorExitsIn(c *candidates, tier policy.Tier) (names []string) {
	type rated struct {
		name     string
		slowness float64
	}

	var all []rated
	for p := range c.m.view.ClassOf(c.client).Members(policy.Only(tier)) {
		all = append(all, rated{p.Spec.Name, slownessOf(c, p)})
		if len(all) == maxCompared {
			break
		}
	}

	slices.SortStableFunc(all, func(a, b rated) int { return cmp.Compare(b.slowness, a.slowness) })
	for _, p := range all[:len(all)/2] {
		if p.slowness > 0 {
			names = append(names, p.name)
		}
	}
	return names
}

// slownessOf returns how many times as long p takes at the request's site as the faster exits, or 0
// if p is not known to be slow. The result is infinite for a proxy that has just failed, or that
// the site has refused in an earlier crawl.
func slownessOf(c *candidates, p *inventory.Proxy) float64 {
	if !c.isOpen(anyExitOf(p), failing) || c.wasRefusedEarlier(p) {
		return math.Inf(1)
	}
	return c.m.evidence.Performance.SlownessForSession(c.siteKey(p.Spec.Namespace), p.Tier, p.Spec.ID)
}
