package budgets

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// coverage describes the proxies that a Budget covers.
type coverage struct {
	matches bool
	// unpriced is the first by name that has no price per GB, or nil.
	unpriced *fleet.Proxy
}

func coverageOf(spec *budget.Spec, proxies *fleet.Store) (c coverage) {
	for _, p := range proxies.Select(spec.Namespace, spec.Selector) {
		if !spec.Covers(p.Key.Namespace, p.Attributes) { // Select also matches the choices of a rotating proxy
			continue
		}
		c.matches = true
		if p.Price.PerGB == 0 && (c.unpriced == nil || p.Key.Name < c.unpriced.Key.Name) {
			c.unpriced = p
		}
	}
	return c
}
