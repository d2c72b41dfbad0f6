package budget

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// leftValidity and reserveValidity are how long a gateway may spend Allowance.Left and
// Allowance.Reserve. Both count from the moment at which the gateway sent its report.
const (
	leftValidity    = time.Second
	reserveValidity = 5 * time.Minute
)

// Spending is what a gateway reports about one Budget.
type Spending struct {
	Budget string `json:"budget"`
	// Total is what the gateway has spent since it learned of the Budget.
	Total Spend `json:"total,omitzero"`
	// Confirmed is the Total in the gateway's last report that got an Allowance in response. An
	// operator that has no record of the gateway treats that amount as already counted.
	Confirmed Spend `json:"confirmed,omitzero"`
	// Pending is the price of the requests whose responses will show whether they are billed. It is
	// not a part of Total, and it can fall.
	Pending money.Amount `json:"pending,omitzero"`
	// Reserve is the unspent part of an earlier Allowance.Reserve, the amount that the gateway may spend
	// while the operator does not respond. The gateway keeps it if the response to this report is lost.
	Reserve int64 `json:"reserve,omitzero"`
	// Unanswered says that the gateway's recent reports have got no response, so that it is
	// spending the part of the Budget that is reserved for it. A gateway without a reserve, such as
	// a new one, spends nothing until it gets a response, so nothing needs to be withheld for it.
	Unanswered bool `json:"unanswered,omitzero"`
	// Place identifies where the gateway runs. It is equal only for gateways that cannot serve at
	// the same time, such as a killed gateway and its successor. It can be empty.
	Place string `json:"place,omitzero"`
}

// Allowance says what a gateway may spend of a Budget, beyond the Spending.Total and
// Spending.Pending that it has reported.
type Allowance struct {
	Measure Measure `json:"measure"`
	Left    int64   `json:"left,omitzero"`
	Reserve int64   `json:"reserve,omitzero"`
	// Withheld says that Left has been reduced by an amount that is reserved for another gateway,
	// which has stopped reporting.
	Withheld bool `json:"withheld,omitzero"`
}

// State says whether a gateway may send traffic that a Budget covers.
type State uint8

// These are the states of a Budget at a gateway.
const (
	Open State = iota
	Spent
	// Unfunded means that the Budget may have something left, but the operator has not given this
	// gateway any of it.
	Unfunded
	// Withheld means that all that is left of the Budget is reserved for another gateway, which has
	// stopped reporting.
	Withheld
)

// Balance is one gateway's account of one Budget. It is not safe for concurrent use.
type Balance struct {
	Spec *Spec

	total     Spend
	confirmed Spend
	// pending is the price of the requests that may still be billed, as in Spending.Pending.
	pending money.Amount
	// confirmedPending is the price of the requests that might still be billed, as stated in the
	// last report that got an Allowance from the operator.
	confirmedPending money.Amount
	// allowance is what the operator has allowed this gateway to spend, beyond the amounts in
	// confirmed and confirmedPending that it had reported.
	allowance Allowance
	// asked is when the gateway sent the report that got the current allowance. It is zero until
	// the first allowance arrives.
	asked time.Time
}

// Charge adds traffic and its cost to the gateway's total.
func (b *Balance) Charge(s Spend) { b.total = b.total.plus(s) }

// Hold counts the price of a request that may still be billed as spent, until Release is called
// with the same price.
func (b *Balance) Hold(price money.Amount) { b.pending += price }

// Release undoes one call of Hold, so that price no longer counts as spent. If the request was
// billed, the caller also calls Charge.
func (b *Balance) Release(price money.Amount) { b.pending -= price }

// used returns how much of the allowance has been spent. It is never negative, so a price that was
// reported and then released can be spent again only within an Allowance that has something left.
// That matters because an empty Allowance does not say by how much other gateways have exceeded the
// Budget.
func (b *Balance) used() int64 {
	now, then := b.total.plus(Spend{Cost: b.pending}), b.confirmed.plus(Spend{Cost: b.confirmedPending})
	return b.allowance.Measure.Of(now.beyond(then))
}

func (b *Balance) reserve(now time.Time) int64 {
	if now.Sub(b.asked) >= reserveValidity {
		return 0
	}
	return max(b.allowance.Reserve-b.used(), 0)
}

// State says whether traffic may flow now.
func (b *Balance) State(now time.Time) State {
	switch {
	case b.asked.IsZero():
		return Unfunded
	case b.used() >= b.allowance.Left && b.allowance.Withheld:
		return Withheld
	case b.used() >= b.allowance.Left:
		return Spent
	case now.Sub(b.asked) < leftValidity, b.reserve(now) > 0:
		return Open
	}
	return Unfunded
}

// Spending returns the content of the gateway's next report to the operator.
func (b *Balance) Spending(now time.Time) Spending {
	reserve := b.reserve(now)
	s := Spending{
		Budget:     b.Spec.ID,
		Total:      b.total,
		Confirmed:  b.confirmed,
		Pending:    b.pending,
		Unanswered: reserve > 0 && now.Sub(b.asked) >= leftValidity,
	}
	if b.allowance.Measure == b.Spec.Measure {
		s.Reserve = reserve
	}
	return s
}

// Grant records the Allowance with which the operator has responded to the report that was sent at
// the time sent.
func (b *Balance) Grant(reported Spending, a Allowance, sent time.Time) {
	b.confirmed = reported.Total
	b.confirmedPending = reported.Pending
	b.allowance = a
	b.asked = sent
}
