package operator

import (
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// probeMeter is the health.Meter of a Core.
type probeMeter struct {
	core  *Core
	clock clock.PassiveClock
}

func (m probeMeter) Charge(p *fleet.Proxy, bytes int64) {
	m.core.Budgets.ChargeProbe(p.Key.Namespace, p.Attributes, p.Price.PerGB, bytes, m.clock.Now())
	m.core.Archive.AddProbe(p, bytes)
}

func (m probeMeter) Spent(p *fleet.Proxy) (budget string, spent bool) {
	return m.core.Budgets.StopsProbes(p.Key.Namespace, p.Attributes, m.clock.Now())
}
