package accounting

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// BudgetAccount is the gateway's account of one Budget.
type BudgetAccount struct {
	mu      sync.Mutex
	balance budget.Balance
	// reported says that the operator has been asked for an allowance. Until then, requests wait
	// and open connections stay.
	reported bool
}

// BudgetStatus is the state of an account at one time.
type BudgetStatus struct {
	Spec  *budget.Spec
	At    time.Time
	State budget.State
	// Reported says that the operator has been asked for an allowance.
	Reported bool
}

// Status returns the present state.
func (a *BudgetAccount) Status(now time.Time) BudgetStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return BudgetStatus{Spec: a.balance.Spec, At: now, State: a.balance.State(now), Reported: a.reported}
}

// stops reports whether the traffic of principal must end, or go elsewhere.
func (s BudgetStatus) stops(principal string) bool {
	return s.Reported && s.State != budget.Open && s.Spec.Binds(principal)
}

func (a *BudgetAccount) charge(principal string, s budget.Spend) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.balance.Spec.Binds(principal) {
		a.balance.Charge(s)
	}
}

func (a *BudgetAccount) setSpec(spec *budget.Spec, reported bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.balance.Spec = spec
	a.reported = a.reported && reported
}

func (a *BudgetAccount) spending(now time.Time) budget.Spending {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.balance.Spending(now)
}

// fund takes the response to a report of s, which was sent at sent.
func (a *BudgetAccount) fund(s budget.Spending, allowances map[string]budget.Allowance, sent time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reported = true
	if allowance, granted := allowances[s.Budget]; granted {
		a.balance.Grant(s, allowance, sent)
	}
}

// Coverage has the accounts of the Budgets that cover a proxy. Proxies with the same Budgets share
// one, and those without any have nil.
type Coverage struct {
	accounts []*BudgetAccount
	// reserving makes one step of Reserve.
	reserving sync.Mutex
}

func (c *Coverage) all() []*BudgetAccount {
	if c == nil {
		return nil
	}
	return c.accounts
}

// Closed returns an account that keeps principal from beginning a request, or nil. It prefers one
// that is spent.
func (c *Coverage) Closed(principal string, now time.Time) (closed *BudgetAccount) {
	for _, a := range c.all() {
		switch s := a.Status(now); {
		case s.State == budget.Open || !s.Spec.Binds(principal):
		case s.State == budget.Spent:
			return a
		default:
			closed = a
		}
	}
	return closed
}

// Stops reports whether the open connections of principal must end.
func (c *Coverage) Stops(principal string, now time.Time) bool {
	return slices.ContainsFunc(c.all(), func(a *BudgetAccount) bool { return a.Status(now).stops(principal) })
}

// StopsBytes is Stops for the Budgets that limit the volume.
func (c *Coverage) StopsBytes(principal string, now time.Time) bool {
	return slices.ContainsFunc(c.all(), func(a *BudgetAccount) bool {
		s := a.Status(now)
		return s.Spec.Measure == budget.Bytes && s.stops(principal)
	})
}

// Charge counts traffic of principal.
func (c *Coverage) Charge(principal string, s budget.Spend) {
	for _, a := range c.all() {
		a.charge(principal, s)
	}
}

// Includes reports whether c has a.
func (c *Coverage) Includes(a *BudgetAccount) bool { return slices.Contains(c.all(), a) }
