package budget

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Book is the operator's account of all Budgets. It is safe for concurrent use. The zero value does
// not know the Budgets yet, and gives no allowance before Loaded has been called. A nil *Book has
// no Budgets, and supports Settle and the methods that only read.
type Book struct {
	set atomic.Pointer[Set]

	mu    sync.Mutex
	specs map[string]*Spec
	// accounts is keyed by Spec.ID.
	accounts map[string]*account
	// dirty holds the Spec.ID of each account whose latest state has not been passed to the store
	// yet.
	dirty   map[string]struct{}
	loaded  bool
	changed chan struct{}
	probes  money.Till
}

// Budgets returns the current Budgets without blocking, or nil until they are known.
func (b *Book) Budgets() *Set {
	if b == nil {
		return noBudgets
	}
	return b.set.Load()
}

var noBudgets = &Set{}

// Watch returns the current Budgets, as Budgets does, and a channel that is closed when they
// change.
func (b *Book) Watch() (*Set, <-chan struct{}) {
	if b == nil {
		return noBudgets, nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return b.set.Load(), b.changed
}

// SetBudgets replaces the Budgets. all must not change afterwards. It takes time in proportion to
// their number.
func (b *Book) SetBudgets(all []*Spec) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.specs = make(map[string]*Spec, len(all))
	for _, spec := range all {
		b.specs[spec.ID] = spec
	}
	b.set.Store(&Set{All: all})
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

func (b *Book) accountLocked(id string) *account {
	if b.accounts == nil {
		b.accounts = map[string]*account{}
		b.dirty = map[string]struct{}{}
	}

	a := b.accounts[id]
	if a == nil {
		a = &account{}
		b.accounts[id] = a
	}
	return a
}

// Settle records a gateway's spending report, and returns its allowances by Spec.ID. leaving says
// that the gateway is exiting. There is no allowance for a Budget that the Book does not know, and
// none at all until the stored accounts are loaded.
func (b *Book) Settle(gateway string, reported []Spending, leaving bool, now time.Time) map[string]Allowance {
	if b == nil || len(reported) == 0 {
		return nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	allowances := make(map[string]Allowance, len(reported))
	for _, s := range reported {
		spec := b.specs[s.Budget]
		if spec == nil || !b.loaded {
			continue
		}

		a := b.accountLocked(spec.ID)
		allowance := a.settle(spec, gateway, s, now)
		b.dirty[spec.ID] = struct{}{}
		if leaving {
			a.release(gateway)
		} else {
			allowances[spec.ID] = allowance
		}
	}
	return allowances
}

// ChargeProbe charges the traffic of a health probe to the Budgets that cover a proxy with the
// given namespace, attributes and price.
func (b *Book) ChargeProbe(
	namespace string, attributes map[string]string, price money.Price, used money.Traffic, now time.Time,
) {
	covering := b.coveringProbes(namespace, attributes)
	if len(covering) == 0 {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	spend := Spend{Bytes: used.Bytes, Cost: b.probes.Traffic(used, price)}
	for _, spec := range covering {
		b.accountLocked(spec.ID).charge(spend, now)
		b.dirty[spec.ID] = struct{}{}
	}
}

// StopsProbes reports whether a Budget that counts the health probes of a proxy with the given
// namespace and attributes is spent. If several are spent, it returns the first name in
// alphabetical order, so that a message with the name stays the same.
func (b *Book) StopsProbes(namespace string, attributes map[string]string, now time.Time) (name string, stops bool) {
	for _, spec := range b.coveringProbes(namespace, attributes) {
		status, known := b.Status(spec, now)
		if known && status.Remaining == 0 && (!stops || spec.Name < name) {
			name = spec.Name
			stops = true
		}
	}
	return name, stops
}

func (b *Book) coveringProbes(namespace string, attributes map[string]string) (covering []*Spec) {
	set := b.Budgets()
	if set == nil {
		return nil
	}

	for _, spec := range set.All {
		if spec.Binds("") && spec.Covers(namespace, attributes) {
			covering = append(covering, spec)
		}
	}
	return covering
}

// Status is the state of one Budget in its current period.
type Status struct {
	Spent Spend
	// Remaining is what is left of the Budget, in the unit of its Measure. It is 0 once the Budget
	// is spent.
	Remaining   int64
	PeriodStart time.Time
	// Began is when the Budget began to count, or zero if that is unknown.
	Began time.Time
	// Reserved says that the whole remainder of the Budget is withheld for gateways that have
	// stopped reporting.
	Reserved bool
}

// Status returns the state of a Budget. known is false while the stored accounts are not loaded.
func (b *Book) Status(spec *Spec, now time.Time) (_ Status, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	a := b.accountLocked(spec.ID)
	t := a.current(spec.Period, now)
	newcomer := a.allow(spec, "", now)
	return Status{
		Spent:       t.Spent,
		Remaining:   a.remaining(spec, now),
		PeriodStart: t.Start,
		Began:       a.Began,
		Reserved:    newcomer.Withheld && newcomer.Left == 0,
	}, b.loaded
}

// IsSpentForGood reports whether a Budget with the period Run is spent even without the requests
// that may still turn out to be free, so that it will never allow traffic again.
func (b *Book) IsSpentForGood(spec *Spec) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	a := b.accountLocked(spec.ID)
	billed := a.run.Spent
	for _, sh := range a.Gateways {
		billed = billed.beyond(Spend{Cost: sh.Pending})
	}
	return spec.Measure.Of(billed) >= spec.Limit
}
