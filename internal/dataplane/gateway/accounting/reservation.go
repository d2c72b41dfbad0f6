package accounting

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Reservation is the price of a request, which counts as spent until it is charged or released.
// Only the first of those calls has an effect. It is not safe for concurrent use.
type Reservation struct {
	price money.Amount
	// accounts hold the price. The Budgets of the proxy and of the principal can change meanwhile.
	accounts []*BudgetAccount
}

// Reserve holds price in each Budget of principal. It reports false and holds nothing if one of
// them stops principal.
func (c *Coverage) Reserve(principal string, price money.Amount, now time.Time) (_ Reservation, isOpen bool) {
	r := Reservation{price: price}
	if c == nil {
		return r, true
	}

	c.reserving.Lock()
	defer c.reserving.Unlock()

	if c.Stops(principal, now) {
		return r, false
	}

	for _, a := range c.accounts {
		if a.hold(principal, price) {
			r.accounts = append(r.accounts, a)
		}
	}
	return r, true
}

// Charge makes the price final.
func (r *Reservation) Charge() { r.settle(r.price) }

// Release gives the price back.
func (r *Reservation) Release() { r.settle(0) }

func (r *Reservation) settle(billed money.Amount) {
	for _, a := range r.accounts {
		a.settle(r.price, billed)
	}
	r.accounts = nil
}

// hold reports whether the Budget applies to principal.
func (a *BudgetAccount) hold(principal string, price money.Amount) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.balance.Spec.Binds(principal) {
		return false
	}
	a.balance.Hold(price)
	return true
}

// settle is one step, so that neither a request nor a report sees a billed price as released.
func (a *BudgetAccount) settle(held, billed money.Amount) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.balance.Release(held)
	a.balance.Charge(budget.Spend{Cost: billed})
}
