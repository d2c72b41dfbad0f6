package gateway

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// meterInterval is how often open connections are counted against their Budgets. Reports can be held up by an operator that hangs.
const meterInterval = 100 * time.Millisecond

// purse is the gateway's account of one Budget. The gateway's mutex guards it.
type purse struct {
	budget.Purse
	// reported says that the operator has been asked for an allowance. Until then, requests wait and open connections stay.
	reported bool
	// announced is the state that waiting requests were last told of.
	announced budget.State
	// left is when the Budget was last in the published set.
	left time.Time
}

// stops reports whether the traffic of principal must end, or go elsewhere.
func (p *purse) stops(principal string, now time.Time) bool {
	return p.reported && p.Spec.Binds(principal) && p.State(now) != budget.Open
}

// closedPurse returns a Budget that keeps principal from using p, or nil. It prefers one that is spent.
func (p *proxy) closedPurse(principal string, now time.Time) (closed *purse) {
	for _, purse := range p.purses {
		switch state := purse.State(now); {
		case state == budget.Open || !purse.Spec.Binds(principal):
		case state == budget.Spent:
			return purse
		default:
			closed = purse
		}
	}
	return closed
}

// setBudgetsLocked replaces the Budgets. One that remains keeps its account.
func (g *Gateway) setBudgetsLocked(set *budget.Set, now time.Time) {
	for t := range g.tries { // what has flowed so far counts for the old ones
		g.meterLocked(t, now)
	}
	old := g.absent
	maps.DeleteFunc(old, func(_ string, p *purse) bool { return now.Sub(p.left) > budget.AbsentMemory })
	for _, p := range g.purses {
		p.left = now
		old[p.Spec.ID] = p
	}
	g.purses = nil
	for _, spec := range set.All {
		p := old[spec.ID]
		if p == nil {
			p = &purse{announced: budget.Unfunded}
		}
		p.reported = p.reported && p.left.Equal(now)
		delete(old, spec.ID)
		p.Spec = spec
		g.purses = append(g.purses, p)
	}
	for _, p := range g.proxies {
		g.assignPursesLocked(p)
	}
	if len(g.purses) > 0 {
		g.spendingDue = true
		g.reportSoon()
		signal(g.budgetsSet)
	}
}

func (g *Gateway) assignPursesLocked(p *proxy) {
	p.purses = nil
	for _, purse := range g.purses {
		if purse.Spec.Covers(p.spec.Namespace, p.spec.Attributes) {
			p.purses = append(p.purses, purse)
		}
	}
}

// charge counts traffic of t against its Budgets.
func (t *try) charge(s budget.Spend) {
	for _, p := range t.proxy.purses {
		if p.Spec.Binds(t.client.principal) {
			p.Charge(s)
		}
	}
}

func (t *try) overBudget(now time.Time) bool {
	return slices.ContainsFunc(t.proxy.purses, func(p *purse) bool { return p.stops(t.client.principal, now) })
}

// budgetBarsLocked returns what the operator must leave out for principal.
func (g *Gateway) budgetBarsLocked(principal string, now time.Time) (bars policy.Bars) {
	for _, p := range g.purses {
		if p.stops(principal, now) {
			bars = append(bars, p.Spec.Bar())
		}
	}
	return bars
}

func (g *Gateway) spendingLocked(now time.Time) (all []budget.Spending) {
	g.spendingDue = false
	for _, p := range g.purses {
		s := p.Spending(now)
		s.Place = g.o.Place
		all = append(all, s)
	}
	return all
}

// fundLocked takes the response to a report that was sent at sent. allowances is nil if there was none.
func (g *Gateway) fundLocked(reported []budget.Spending, allowances map[string]budget.Allowance, sent time.Time) {
	byID := make(map[string]budget.Spending, len(reported))
	for _, s := range reported {
		byID[s.Budget] = s
	}
	for _, p := range g.purses {
		s, asked := byID[p.Spec.ID]
		p.reported = p.reported || asked
		if a, granted := allowances[p.Spec.ID]; asked && granted {
			p.Grant(s, a, sent)
		}
	}
	g.announceBudgetsLocked(g.o.Clock.Now())
}

// announceBudgetsLocked wakes waiting requests if the state of a Budget has changed, and closes the idle connections of a spent one.
func (g *Gateway) announceBudgetsLocked(now time.Time) {
	for _, purse := range g.purses {
		state := purse.State(now)
		if state == purse.announced {
			continue
		}
		purse.announced = state
		g.announceLocked()
		if state == budget.Spent {
			g.dropIdleLocked(g.coveredLocked(purse))
		}
	}
}

// coveredLocked returns the IDs of the proxies of a Budget.
func (g *Gateway) coveredLocked(purse *purse) map[string]bool {
	ids := map[string]bool{}
	for _, p := range g.proxies {
		if slices.Contains(p.purses, purse) {
			ids[p.spec.ID] = true
		}
	}
	return ids
}

// enforceBudgets closes the connections that a Budget no longer allows, until ctx ends.
func (g *Gateway) enforceBudgets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.budgetsSet:
		}
		for g.checkBudgets() && ctx.Err() == nil {
			g.pause(ctx, nil, g.o.Clock.Now().Add(meterInterval))
		}
	}
}

// checkBudgets reports whether there are any.
func (g *Gateway) checkBudgets() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.purses) == 0 {
		return false
	}
	now := g.o.Clock.Now()
	for t := range g.tries {
		if len(t.proxy.purses) > 0 {
			g.meterLocked(t, now)
		}
	}
	g.cutLocked(func(t *try) bool { return !t.cut && t.overBudget(now) })
	g.announceBudgetsLocked(now)
	return true
}
