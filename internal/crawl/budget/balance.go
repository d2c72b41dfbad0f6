package budget

import "time"

// How long the two amounts of an Allowance are valid, from the moment at which the gateway sent its report.
const (
	leftValidity    = time.Second
	reserveValidity = 5 * time.Minute
)

// Spending is what a gateway reports about one Budget.
type Spending struct {
	Budget string `json:"budget"`
	// Total counts from when the gateway learned of the Budget. Confirmed is the Total of the last report that got an Allowance, and
	// stands in for an operator that does not know the gateway.
	Total     Spend `json:"total,omitzero"`
	Confirmed Spend `json:"confirmed,omitzero"`
	// Reserve is what the gateway still holds of an earlier Allowance, and keeps if the response to this report is lost.
	Reserve int64 `json:"reserve,omitzero"`
	// Unanswered says that its recent reports have got no response, so that it is spending that reserve. A gateway without a reserve,
	// such as a new one, spends nothing until it gets a response, so nothing needs to be withheld for it.
	Unanswered bool `json:"unanswered,omitzero"`
	// Place is equal only for gateways that cannot serve at the same time, such as one that was killed and its successor. It can be empty.
	Place string `json:"place,omitzero"`
}

// Allowance says what a gateway may spend beyond the Total that it has reported.
type Allowance struct {
	Measure Measure `json:"measure"`
	Left    int64   `json:"left,omitzero"`
	Reserve int64   `json:"reserve,omitzero"`
	// Withheld says that Left lacks the reserve of a gateway that does not report.
	Withheld bool `json:"withheld,omitzero"`
}

// State says whether a gateway may send traffic that a Budget covers.
type State uint8

// The states. Unfunded means that the Budget may have something left, but the operator has not given this gateway any of it. Withheld
// means that what is left is the reserve of a gateway that does not report.
const (
	Open State = iota
	Spent
	Unfunded
	Withheld
)

// Balance is one gateway's account of one Budget. It is not safe for concurrent use.
type Balance struct {
	Spec *Spec

	total, confirmed Spend
	// allowance counts from confirmed, and was asked for at asked. That is zero until there is one.
	allowance Allowance
	asked     time.Time
}

// Charge counts traffic.
func (b *Balance) Charge(s Spend) { b.total = b.total.plus(s) }

func (b *Balance) used() int64 { return b.allowance.Measure.Of(b.total.beyond(b.confirmed)) }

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

// Spending returns what the next report says.
func (b *Balance) Spending(now time.Time) Spending {
	reserve := b.reserve(now)
	s := Spending{Budget: b.Spec.ID, Total: b.total, Confirmed: b.confirmed, Unanswered: reserve > 0 && now.Sub(b.asked) >= leftValidity}
	if b.allowance.Measure == b.Spec.Measure {
		s.Reserve = reserve
	}
	return s
}

// Grant takes the response to the report that was sent at sent.
func (b *Balance) Grant(reported Spending, a Allowance, sent time.Time) {
	b.confirmed = reported.Total
	b.allowance = a
	b.asked = sent
}
