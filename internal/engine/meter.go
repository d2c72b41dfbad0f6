package engine

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// probeMeter is the health.Meter of an Engine.
type probeMeter struct{ e *Engine }

func (m probeMeter) Charge(p *fleet.Proxy, used money.Traffic) {
	m.e.Budgets.ChargeProbe(p.Key.Namespace, p.Attributes, p.Price, used, m.e.clock.Now())
	m.e.Archive.AddProbe(p, used)
}

func (m probeMeter) Spent(p *fleet.Proxy) (budget string, spent bool) {
	return m.e.Budgets.StopsProbes(p.Key.Namespace, p.Attributes, m.e.clock.Now())
}
