package accounting

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Reservation is the price of a request, which counts as spent until it is charged or released.
// Only the first call of Charge or Release has an effect. It is not safe for concurrent use.
type Reservation struct {
	price money.Amount
	// accounts are the accounts in which the price is held. They are remembered because the Budgets
	// of the proxy and of the principal can change before the price is settled.
	accounts []*BudgetAccount
}

// Reserve holds price in each Budget that applies to p. It reports false and holds nothing
// if one of those Budgets stops the traffic of p.
func (c *Coverage) Reserve(p Payer, price money.Amount, now time.Time) (_ Reservation, isOpen bool) {
	r := Reservation{price: price}
	if c == nil {
		return r, true
	}

	c.reserving.Lock()
	defer c.reserving.Unlock()

	if c.Stops(p, now) {
		return r, false
	}

	for _, a := range c.accounts {
		if a.hold(p.Principal, price) {
			r.accounts = append(r.accounts, a)
		}
	}
	return r, true
}

// Charge turns the reserved price into spent money.
func (r *Reservation) Charge() { r.settle(r.price) }

// Release returns the reserved price to the Budgets without charging it.
func (r *Reservation) Release() { r.settle(0) }

func (r *Reservation) settle(billed money.Amount) {
	for _, a := range r.accounts {
		a.settle(r.price, billed)
	}
	r.accounts = nil
}

// hold reserves price in the account if its Budget applies to principal, and reports whether the
// Budget applies.
func (a *BudgetAccount) hold(principal string, price money.Amount) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.balance.Spec.Binds(principal) {
		return false
	}
	a.balance.Hold(price)
	return true
}

// settle releases the held amount and charges the billed amount under one lock, so that neither a
// request nor a report can see a billed price as released.
func (a *BudgetAccount) settle(held, billed money.Amount) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.balance.Release(held)
	a.balance.Charge(budget.Spend{Cost: billed})
}
