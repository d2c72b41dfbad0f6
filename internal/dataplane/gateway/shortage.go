package gateway

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// costBars says which of the available proxies of a request are out of its reach because of what they cost.
type costBars struct {
	// purse is the Budget that keeps the request from one of them, or nil. tier says that its Site does.
	purse *purse
	tier  bool
	// others says that neither applies to some proxy.
	others bool
}

func (g *Gateway) costBarsLocked(r *route, now time.Time) (b costBars) {
	login := g.loginOf(r.client)
	if login == nil {
		return b
	}
	for p := range g.class(login, &r.parameters).members(r.tiers()) {
		switch closed := p.closedPurse(r.principal, now); {
		case !r.wants(p):
		case !g.siteAllows(p, r.host):
			b.tier = true
		case closed != nil:
			b.purse = cmp.Or(b.purse, closed)
		default:
			b.others = true
		}
	}
	return b
}

// unpaidLocked rejects a request that needs a spent Budget, and lets it wait for one that only lacks an allowance.
func (g *Gateway) unpaidLocked(p *purse, now time.Time) choice {
	switch {
	case p.State(now) == budget.Spent:
		return rejectWith(budgetExhausted(p, now))
	case !p.reported:
		return waitFor(g.changed, callTimeout, budgetExhausted(p, now))
	}
	return waitFor(g.changed, 0, budgetExhausted(p, now))
}

// nothingMatchesLocked says what a request does for which the operator has no proxy, not even a busy one.
func (g *Gateway) nothingMatchesLocked(r *route, q *question, now time.Time) choice {
	switch b := g.costBarsLocked(r, now); {
	case b.purse != nil:
		return g.unpaidLocked(b.purse, now)
	case q.budgeted && b.others: // the Budget has refilled meanwhile
		return waitFor(q.changed, 0, nothingFree)
	case b.tier:
		return rejectWith(aboveMaxTier)
	}
	return rejectWith(refusals[gatewayapi.NothingMatches])
}

// aloneLocked says what a request does that has found no proxy while the operator is away. It waits at most for changed.
func (g *Gateway) aloneLocked(r *route, changed <-chan struct{}, now time.Time) choice {
	if len(g.purses) > 0 {
		if b := g.costBarsLocked(r, now); b.purse != nil && !b.others {
			return g.unpaidLocked(b.purse, now)
		}
	}
	return waitFor(changed, 0, notReady)
}

// explainShortage returns the response to a request for which no proxy is free. It names a Budget that keeps the request from one, or the
// vendor's reason if all are exhausted.
func (g *Gateway) explainShortage(r *route) *failure {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := g.o.Clock.Now(); len(g.purses) > 0 {
		if b := g.costBarsLocked(r, now); b.purse != nil {
			return budgetExhausted(b.purse, now)
		}
	}
	explained := nothingFree
	if g.exhausted == 0 {
		return explained
	}
	for _, p := range g.proxies {
		switch {
		case !r.wants(p) || !g.sees(r.client, p):
		case p.spec.Exhausted == "":
			return nothingFree
		default:
			explained = accountExhausted(p.spec.Name + ": " + p.spec.Exhausted)
		}
	}
	return explained
}
