package accounting

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// Payer is the sender of some traffic, as far as Budgets tell senders apart.
type Payer struct {
	Principal string
	// OutlastsRunBudget says that the --budget of epx run counts the traffic, but does not stop it.
	OutlastsRunBudget bool
}

func (p Payer) isHeldTo(s *budget.Spec) bool {
	return s.Binds(p.Principal) && (s.Period != budget.Run || !p.OutlastsRunBudget)
}

// BudgetAccount is the gateway's account of one Budget.
type BudgetAccount struct {
	mu      sync.Mutex
	balance budget.Balance
	// reported says that the gateway has asked the operator how much it may spend of this Budget.
	// Until then, new requests wait and open connections stay open.
	reported bool
}

// BudgetStatus is the state of the gateway's account of one Budget at one time.
type BudgetStatus struct {
	Spec  *budget.Spec
	At    time.Time
	State budget.State
	// Reported says that the gateway has asked the operator how much it may spend of this Budget.
	Reported bool
}

// Status returns the state of the account at the time now.
func (a *BudgetAccount) Status(now time.Time) BudgetStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return BudgetStatus{Spec: a.balance.Spec, At: now, State: a.balance.State(now), Reported: a.reported}
}

// stops reports whether this Budget ends the traffic of p, or forces it onto proxies that
// the Budget does not cover.
func (s BudgetStatus) stops(p Payer) bool {
	return s.Reported && s.State != budget.Open && p.isHeldTo(s.Spec)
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

// fund applies the operator's response to a report of the spending s: it marks the account as
// reported, and grants the account its allowance (the amount that this gateway may spend) if there
// is one. sent is when the report was sent.
func (a *BudgetAccount) fund(s budget.Spending, allowances map[string]budget.Allowance, sent time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reported = true
	if allowance, granted := allowances[s.Budget]; granted {
		a.balance.Grant(s, allowance, sent)
	}
}

// Coverage has the accounts of the Budgets that cover a proxy. Proxies with the same Budgets share
// one Coverage, and a proxy without any Budget has a nil Coverage.
type Coverage struct {
	accounts []*BudgetAccount
	// reserving makes Reserve atomic, from checking the accounts to holding the price in them.
	reserving sync.Mutex
}

func (c *Coverage) all() []*BudgetAccount {
	if c == nil {
		return nil
	}
	return c.accounts
}

// Closed returns the account of a Budget that keeps p from beginning a request, or nil if
// there is none. It prefers an account whose Budget is spent.
func (c *Coverage) Closed(p Payer, now time.Time) (closed *BudgetAccount) {
	for _, a := range c.all() {
		switch s := a.Status(now); {
		case s.State == budget.Open || !p.isHeldTo(s.Spec):
		case s.State == budget.Spent:
			return a
		default:
			closed = a
		}
	}
	return closed
}

// Stops reports whether one of the Budgets requires the open connections of p to be closed.
func (c *Coverage) Stops(p Payer, now time.Time) bool {
	return slices.ContainsFunc(c.all(), func(a *BudgetAccount) bool { return a.Status(now).stops(p) })
}

// StopsBytes is like Stops, but considers only the Budgets that limit the number of bytes.
func (c *Coverage) StopsBytes(p Payer, now time.Time) bool {
	return slices.ContainsFunc(c.all(), func(a *BudgetAccount) bool {
		s := a.Status(now)
		return s.Spec.Measure == budget.Bytes && s.stops(p)
	})
}

// Charge counts traffic of principal against each of the Budgets that applies to that principal.
func (c *Coverage) Charge(principal string, s budget.Spend) {
	for _, a := range c.all() {
		a.charge(principal, s)
	}
}

// Includes reports whether the account a is one of the accounts in c.
func (c *Coverage) Includes(a *BudgetAccount) bool { return slices.Contains(c.all(), a) }
