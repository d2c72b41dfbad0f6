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

// Purse is one gateway's account of one Budget. It is not safe for concurrent use.
type Purse struct {
	Spec *Spec

	total, confirmed Spend
	// allowance counts from confirmed, and was asked for at asked. That is zero until there is one.
	allowance Allowance
	asked     time.Time
}

// Charge counts traffic.
func (p *Purse) Charge(s Spend) { p.total = p.total.plus(s) }

func (p *Purse) used() int64 { return p.allowance.Measure.Of(p.total.beyond(p.confirmed)) }

func (p *Purse) reserve(now time.Time) int64 {
	if now.Sub(p.asked) >= reserveValidity {
		return 0
	}
	return max(p.allowance.Reserve-p.used(), 0)
}

// State says whether traffic may flow now.
func (p *Purse) State(now time.Time) State {
	switch {
	case p.asked.IsZero():
		return Unfunded
	case p.used() >= p.allowance.Left && p.allowance.Withheld:
		return Withheld
	case p.used() >= p.allowance.Left:
		return Spent
	case now.Sub(p.asked) < leftValidity, p.reserve(now) > 0:
		return Open
	}
	return Unfunded
}

// Spending returns what the next report says.
func (p *Purse) Spending(now time.Time) Spending {
	reserve := p.reserve(now)
	s := Spending{Budget: p.Spec.ID, Total: p.total, Confirmed: p.confirmed, Unanswered: reserve > 0 && now.Sub(p.asked) >= leftValidity}
	if p.allowance.Measure == p.Spec.Measure {
		s.Reserve = reserve
	}
	return s
}

// Grant takes the response to the report that was sent at sent.
func (p *Purse) Grant(reported Spending, a Allowance, sent time.Time) {
	p.confirmed = reported.Total
	p.allowance = a
	p.asked = sent
}
