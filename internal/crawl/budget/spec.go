// Package budget limits what the traffic through some proxies may cost in a day or a month.
//
// The operator's Book (book.go) adds up what has been spent. Each gateway counts its own traffic in
// a Balance (balance.go) for each Budget, tells the operator its running total twice a second, and
// gets two amounts that it may spend beyond that total:
//
//   - Left is all that remains, and is valid for a second. Gateways that spend it together
//     overshoot by a second of their traffic.
//   - Reserve is this gateway's own part of it, and is valid for five minutes. It carries the
//     gateway through an outage of the operator, and the Book withholds it from the others while
//     the gateway is silent.
//
// Totals only grow, so a report that is lost or repeated changes nothing. A price that the vendor
// may not bill is therefore reported beside the total, as Pending, and counts as spent until a
// later report leaves it out. The package does no I/O and is given the time.
//
// With n gateways, each reserve is what remains divided by n+1.
package budget

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Period is the time after which a Budget refills. Periods begin at midnight UTC.
type Period string

// These are the periods that a Budget can have.
const (
	Day   Period = "Day"
	Month Period = "Month"
)

// Run is the period of the Budget that epx run makes of its flag --budget. It lasts as long as the
// Book, and its spending is never stored. The API server admits no Budget with this period.
const Run Period = "Run"

// RunName is the name of that Budget, which no object of a file can have. Messages speak of the flag,
// because the user has made no Budget.
const RunName = "--budget"

// Refill returns the end of the period that includes now. ok is false for Run, which has none.
func (p Period) Refill(now time.Time) (end time.Time, ok bool) {
	if p == Run {
		return time.Time{}, false
	}
	_, end = p.Around(now)
	return end, true
}

// Around returns the day or the month that includes now.
func (p Period) Around(now time.Time) (start, end time.Time) {
	year, month, day := now.UTC().Date()
	if p == Month {
		start = time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
		return start, start.AddDate(0, 1, 0)
	}
	start = time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	return start, start.AddDate(0, 0, 1)
}

// Spend is an amount of traffic and its cost.
type Spend struct {
	Bytes int64        `json:"bytes,omitzero"`
	Cost  money.Amount `json:"cost,omitzero"`
}

func (s Spend) plus(more Spend) Spend { return Spend{s.Bytes + more.Bytes, s.Cost.Plus(more.Cost)} }

// beyond returns by how much s exceeds earlier.
func (s Spend) beyond(earlier Spend) Spend {
	return Spend{max(s.Bytes-earlier.Bytes, 0), max(s.Cost-earlier.Cost, 0)}
}

// Measure says which part of a Spend a Budget limits.
type Measure string

// These are the quantities that a Budget can limit.
const (
	Cost  Measure = "cost"
	Bytes Measure = "bytes"
)

// Of returns the part of s that m measures, in bytes or as a money.Amount.
func (m Measure) Of(s Spend) int64 {
	if m == Bytes {
		return s.Bytes
	}
	return int64(s.Cost)
}

// Spec is a Budget in the form that gateways receive. It does not change once it is shared.
type Spec struct {
	// ID is the UID of the Budget object, so that a Budget that is deleted and created again begins
	// at zero.
	ID        string            `json:"id"`
	Namespace string            `json:"namespace"`
	Name      string            `json:"name"`
	Selector  map[string]string `json:"selector,omitempty"`
	// Principals lists the principals whose traffic the Budget counts. Empty means all principals.
	Principals []string `json:"principals,omitempty"`
	Period     Period   `json:"period"`
	Measure    Measure  `json:"measure"`
	// Limit is the most that may be spent in one period, in the unit of Measure.
	Limit int64 `json:"limit"`
}

// Bar returns the rule that excludes the proxies covered by this Budget from a request's choice of
// proxies.
func (s *Spec) Bar() policy.Bar {
	return policy.Bar{Namespace: s.Namespace, Selector: s.Selector, Tiers: policy.AllTiers}
}

// Covers reports whether s applies to a proxy with that namespace and those attributes.
func (s *Spec) Covers(namespace string, attributes map[string]string) bool {
	bar := s.Bar()
	return bar.Applies(namespace, attributes, 0)
}

// Binds reports whether s applies to the traffic of principal. The operator's probes have the empty
// principal.
func (s *Spec) Binds(principal string) bool {
	return len(s.Principals) == 0 || slices.Contains(s.Principals, principal)
}

// Set is all Budgets at one time. It is immutable.
type Set struct {
	All []*Spec `json:"all"`
}

// Bars returns the rules that keep principal's requests away from every proxy on which a Budget
// would have to count their traffic. s can be nil.
func (s *Set) Bars(principal string) (bars policy.Bars) {
	if s == nil {
		return nil
	}

	for _, spec := range s.All {
		if spec.Binds(principal) {
			bars = append(bars, spec.Bar())
		}
	}
	return bars
}
