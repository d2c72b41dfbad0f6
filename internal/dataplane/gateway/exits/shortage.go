package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
)

// costBars says which of the available proxies of a request are out of its reach because of what they cost.
type costBars struct {
	// budget keeps the request from one of them, unless it is nil. tier says that its Site does.
	budget *accounting.BudgetAccount
	tier   bool
	// others says that neither applies to some proxy.
	others bool
}

func (r *request) costBars(now time.Time) (b costBars) {
	for k := range r.m.view.kinds(r.client) {
		switch closed := k.coverage.Closed(r.client.Principal, now); {
		case !k.available || k.tier < r.floor || slices.Contains(r.query.Barred, k.namespace):
		case !r.mayUseTier(k.namespace, k.tier):
			b.tier = true
		case closed != nil:
			b.budget = cmp.Or(b.budget, closed)
		default:
			b.others = true
		}
	}
	return b
}

// unpaid rejects a request that needs a spent Budget, and lets it wait for one that only lacks an allowance.
func (c *chooser) unpaid(a *accounting.BudgetAccount) choice {
	switch refusal := overBudget(a, c.now); {
	case refusal.Budget.State == budget.Spent:
		return rejectWith(refusal)
	case !refusal.Budget.Reported:
		return waitFor(c.v.changed, callTimeout, refusal)
	default:
		return waitFor(c.v.changed, 0, refusal)
	}
}

// nothingMatches says what a request does for which the operator has no proxy, not even a busy one.
func (c *chooser) nothingMatches(call *leaseCall) choice {
	switch b := c.r.costBars(c.now); {
	case b.budget != nil:
		return c.unpaid(b.budget)
	case call.budgeted && b.others: // the Budget has refilled meanwhile
		return waitFor(call.changed, 0, because(NothingFree))
	case b.tier:
		return rejectWith(because(AboveMaxTier))
	}
	return rejectWith(because(NothingMatches))
}

// alone says what a request does that has found no proxy while the operator is away. It waits at most for changed.
func (c *chooser) alone(changed <-chan struct{}) choice {
	if b := c.r.costBars(c.now); b.budget != nil && !b.others {
		return c.unpaid(b.budget)
	}
	return waitFor(changed, 0, because(NotReady))
}

// explainShortage says why no proxy is free. It names a Budget that keeps the request from one, or the vendor's reason if all are exhausted.
func (r *request) explainShortage(now time.Time) *Refusal {
	if b := r.costBars(now); b.budget != nil {
		return overBudget(b.budget, now)
	}
	for k := range r.m.view.kinds(r.client) {
		if !k.exhausted {
			return because(NothingFree)
		}
	}
	if matching := r.m.view.classOf(r.client); matching != nil {
		for p := range matching.exhausted {
			if r.client.wants(p) {
				return &Refusal{Reason: AccountExhausted, Detail: p.spec.Name + ": " + p.spec.Exhausted}
			}
		}
	}
	return because(NothingFree)
}
