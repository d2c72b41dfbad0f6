package budgetstatus

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Coverage describes the proxies that a Budget covers.
type Coverage struct {
	matches bool
	// unpriced is the first covered proxy, by name, that has a price neither per GB nor per
	// request. It is nil if there is no such proxy.
	unpriced *fleet.Proxy
}

// CoverageOf searches the fleet for the proxies that spec covers.
func CoverageOf(spec *budget.Spec, proxies *fleet.Store) (c Coverage) {
	for _, p := range proxies.Select(spec.Namespace, spec.Selector) {
		if !spec.Covers(p.Key.Namespace, p.Attributes) {
			// Select also matches attributes that a rotating proxy offers as choices
			continue
		}
		c.matches = true
		if !p.Price.IsMetered() && (c.unpriced == nil || p.Key.Name < c.unpriced.Key.Name) {
			c.unpriced = p
		}
	}
	return c
}
