package budget

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

const (
	// silence is how long a gateway may go without a report before its reserve, the part of the
	// Budget that it may spend on its own, is withheld from the other gateways.
	silence = time.Second
	// reserveHeld is how long a silent gateway's reserve is withheld from the other gateways. The
	// margin of 5 s is for the time that a gateway takes to close its connections. A gateway that
	// is silent for longer is presumed dead. If it was only cut off, the amount that it has spent
	// meanwhile can be spent a second time.
	reserveHeld = reserveValidity + 5*time.Second
	// gatewayMemory is how long the operator remembers the reported spending total of a gateway
	// that has stopped reporting.
	gatewayMemory = time.Hour
	// AbsentMemory is how long a gateway must keep its spending total for a Budget that the
	// operator no longer publishes. If the Budget returned and the gateway counted from zero, the
	// operator would still subtract the old total.
	AbsentMemory = 2 * gatewayMemory
	// maxLeft is for how many previous days, and for how many previous months, an account keeps the
	// spending.
	maxLeft = 8
)

// account is what the operator knows of one Budget. It is stored as JSON.
type account struct {
	// Spending is counted both by day and by month, so that nothing is forgotten if the Budget's
	// period changes.
	Day      tally            `json:"day"`
	Month    tally            `json:"month"`
	Gateways map[string]share `json:"gateways,omitempty"`
	// Began is when the account began to count, or zero if that is unknown.
	Began time.Time `json:"began,omitzero"`
	// LeftDays holds the tallies of the days that were current most recently. A clock that was
	// wrong can return to one of these days.
	LeftDays []tally `json:"leftDays,omitempty"`
	// LeftMonths holds the spending of the months that were current most recently, in case a wrong
	// clock returns to one of them.
	LeftMonths []tally `json:"leftMonths,omitempty"`
	// run is the spending of the period Run.
	run tally
	// ignoresStatus says that the Budget's status has nothing to add, because the account comes from
	// the store or has been written to that status.
	ignoresStatus bool
}

// tally is what has been spent in the period that began at Start.
type tally struct {
	Start time.Time `json:"start"`
	Spent Spend     `json:"spent,omitzero"`
}

// share is what a Budget's account records about one gateway.
type share struct {
	Seen  time.Time `json:"seen"`
	Total Spend     `json:"total,omitzero"`
	// Pending is the price of the requests that might still be billed, as of the gateway's last
	// report. The spending of the day and the month includes it, and keeps it if the gateway never
	// reports again.
	Pending money.Amount `json:"pending,omitzero"`
	// Measure says whether Reserve is in bytes or in money.
	Measure Measure `json:"measure"`
	// Reserve is the most that the gateway may spend without another response from the operator.
	Reserve int64 `json:"reserve,omitzero"`
	// Place identifies where the gateway runs, as its last report stated in Spending.Place.
	Place string `json:"place,omitzero"`
	// unanswered says that the gateway, in its last report, was getting no responses from the
	// operator and was therefore spending its reserve.
	unanswered bool
}

// current returns the tally of the period p that includes now. A period to which the clock returns
// keeps what was spent in it, so no period is funded twice. A clock that is set back, or that jumps
// forward to such a period, does not refill the Budget.
func (a *account) current(p Period, now time.Time) *tally {
	if p == Run {
		if a.run.Start.IsZero() {
			a.run.Start = now
		}
		return &a.run
	}

	if a.Day.Start.IsZero() && a.Month.Start.IsZero() {
		a.Began = now
	}
	t, left := &a.Day, &a.LeftDays
	if p == Month {
		t, left = &a.Month, &a.LeftMonths
	}

	start, _ := p.Around(now)
	if start.Equal(t.Start) {
		return t
	}

	next := tally{Start: start}
	i := slices.IndexFunc(*left, func(l tally) bool { return l.Start.Equal(start) })
	if i >= 0 {
		next = (*left)[i]
		*left = slices.Delete(*left, i, i+1)
	}

	if _, end := p.Around(t.Start); start.Before(t.Start) || i >= 0 && start.After(end) {
		next.Spent = next.Spent.plus(t.Spent.beyond(next.Spent))
	}
	if !t.Start.IsZero() {
		*left = append((*left)[max(len(*left)+1-maxLeft, 0):], *t)
	}
	*t = next
	return t
}

func (a *account) charge(s Spend, now time.Time) {
	for _, p := range []Period{Day, Month, Run} {
		t := a.current(p, now)
		t.Spent = t.Spent.plus(s)
	}
}

// refundPending subtracts the price of possibly billed requests in a gateway's previous report
// (Pending) from the spending of each period. It skips a day or a month that began after that
// report, because the amount was never added to it.
func (a *account) refundPending(previous share, now time.Time) {
	a.run.Spent = a.run.Spent.beyond(Spend{Cost: previous.Pending})
	for _, p := range []Period{Day, Month} {
		t := a.current(p, now)
		if start, _ := p.Around(previous.Seen); start.Equal(t.Start) {
			t.Spent = t.Spent.beyond(Spend{Cost: previous.Pending})
		}
	}
}

// plausible reports whether the account is free of negative amounts, which would raise the Budget's
// limit.
func (a *account) plausible() bool {
	for _, sh := range a.Gateways {
		if sh.Reserve < 0 || sh.Total.Bytes < 0 {
			return false
		}
	}
	all := slices.Concat([]tally{a.Day, a.Month}, a.LeftDays, a.LeftMonths)
	return !slices.ContainsFunc(all, func(t tally) bool { return t.Spent.Bytes < 0 })
}

func (a *account) remaining(spec *Spec, now time.Time) int64 {
	return max(spec.Limit-spec.Measure.Of(a.current(spec.Period, now).Spent), 0)
}

// settle counts what a gateway has spent since its last report, and returns what it may spend next.
func (a *account) settle(spec *Spec, gateway string, s Spending, now time.Time) Allowance {
	for id, sh := range a.Gateways {
		switch quiet := now.Sub(sh.Seen); {
		case quiet < -silence: // the clock has been set back
			sh.Seen = now
			a.Gateways[id] = sh
		case quiet > gatewayMemory:
			delete(a.Gateways, id)
		case quiet > silence && id != gateway && sh.Place != "" && sh.Place == s.Place:
			a.release(id)
		}
	}

	counted := s.Confirmed
	if sh, known := a.Gateways[gateway]; known {
		counted = sh.Total
		a.refundPending(sh, now)
	}

	more := s.Total.beyond(counted)
	a.charge(more.plus(Spend{Cost: s.Pending}), now)
	allowance := a.allow(spec, gateway, now)
	if a.Gateways == nil {
		a.Gateways = map[string]share{}
	}
	a.Gateways[gateway] = share{
		Seen: now, Total: counted.plus(more), Pending: s.Pending,
		Measure: spec.Measure, Reserve: max(allowance.Reserve, s.Reserve), Place: s.Place, unanswered: s.Unanswered,
	}
	return allowance
}

// allow computes what a gateway may spend of the rest of the Budget. For the reserves, which
// gateways may spend while the operator does not respond, the rest is divided into one more part
// than there are gateways. The extra part stays unreserved, so that the successor of a killed
// gateway can work before the killed gateway's reserve has lapsed.
func (a *account) allow(spec *Spec, gateway string, now time.Time) Allowance {
	remaining := a.remaining(spec, now)
	left, unreserved := remaining, remaining
	parts := int64(2)
	for id, other := range a.Gateways {
		quiet := now.Sub(other.Seen)
		if id == gateway || quiet > reserveHeld || other.Measure != spec.Measure {
			continue
		}

		unreserved = max(unreserved-other.Reserve, 0)
		if quiet > silence || other.unanswered {
			left = max(left-other.Reserve, 0)
		} else {
			parts++
		}
	}

	return Allowance{
		Measure:  spec.Measure,
		Left:     left,
		Reserve:  min(left/parts, unreserved),
		Withheld: left < remaining,
	}
}

// release frees the part of the Budget that is reserved for a gateway that is exiting or dead.
func (a *account) release(gateway string) {
	if sh, known := a.Gateways[gateway]; known {
		a.Gateways[gateway] = share{Seen: sh.Seen, Total: sh.Total}
	}
}
