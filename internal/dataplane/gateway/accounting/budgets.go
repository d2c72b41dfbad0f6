package accounting

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Budgets has an account for each Budget that the operator has published.
type Budgets struct {
	// place is budget.Spending.Place.
	place string

	mu      sync.Mutex
	entries []*budgetEntry
	// byID also has the Budgets that have left the published set recently.
	byID map[string]*budgetEntry
	// coverages are by the IDs of their Budgets.
	coverages map[string]*Coverage
	// due says that even a prompt report must ask for allowances.
	due bool
}

type budgetEntry struct {
	account BudgetAccount
	spec    *budget.Spec
	// announced is the state that Changes has last seen.
	announced budget.State
	// absentSince is zero while the Budget is published.
	absentSince time.Time
}

// NewBudgets returns an empty set. place is budget.Spending.Place.
func NewBudgets(place string) *Budgets {
	return &Budgets{place: place, byID: map[string]*budgetEntry{}}
}

// Set replaces the Budgets, and outdates every Coverage. A Budget that remains or returns keeps its
// account.
func (b *Budgets) Set(set *budget.Set, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	entries := make([]*budgetEntry, len(set.All))
	for i, spec := range set.All {
		e := b.byID[spec.ID]
		if e == nil {
			e = &budgetEntry{announced: budget.Unfunded}
			b.byID[spec.ID] = e
		}
		e.spec = spec
		e.account.setSpec(spec, e.absentSince.IsZero())
		entries[i] = e
	}

	for _, e := range b.entries {
		e.absentSince = now
	}
	for _, e := range entries {
		e.absentSince = time.Time{}
	}
	maps.DeleteFunc(b.byID, func(_ string, e *budgetEntry) bool {
		return !e.absentSince.IsZero() && now.Sub(e.absentSince) > budget.AbsentMemory
	})
	b.entries = entries
	b.coverages = map[string]*Coverage{}
	b.due = len(entries) > 0
}

// Any reports whether there is a Budget.
func (b *Budgets) Any() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.entries) > 0
}

// Covering returns the coverage of a proxy with that namespace and those attributes.
func (b *Budgets) Covering(namespace string, attributes map[string]string) *Coverage {
	b.mu.Lock()
	defer b.mu.Unlock()

	var ids strings.Builder
	var accounts []*BudgetAccount
	for _, e := range b.entries {
		if e.spec.Covers(namespace, attributes) {
			ids.WriteString(e.spec.ID + " ")
			accounts = append(accounts, &e.account)
		}
	}

	if len(accounts) > 0 && b.coverages[ids.String()] == nil {
		b.coverages[ids.String()] = &Coverage{accounts: accounts}
	}
	return b.coverages[ids.String()]
}

// Bars returns what the operator must leave out for principal.
func (b *Budgets) Bars(principal string, now time.Time) (bars policy.Bars) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if e.account.Status(now).stops(principal) {
			bars = append(bars, e.spec.Bar())
		}
	}
	return bars
}

// Spending returns what a report says about the Budgets. If onlyIfDue is set, that is nothing
// unless they have just changed.
func (b *Budgets) Spending(onlyIfDue bool, now time.Time) (all []budget.Spending) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if onlyIfDue && !b.due {
		return nil
	}

	b.due = false
	for _, e := range b.entries {
		s := e.account.spending(now)
		s.Place = b.place
		all = append(all, s)
	}
	return all
}

// Fund takes the response to a report that was sent at sent. allowances is nil if there was none.
func (b *Budgets) Fund(reported []budget.Spending, allowances map[string]budget.Allowance, sent time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range reported {
		if e := b.byID[s.Budget]; e != nil {
			e.account.fund(s, allowances, sent)
		}
	}
}

// Change is an account whose state is new.
type Change struct {
	Account *BudgetAccount
	State   budget.State
}

// Changes returns the accounts whose state has changed since the last call.
func (b *Budgets) Changes(now time.Time) (changes []Change) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, e := range b.entries {
		if state := e.account.Status(now).State; state != e.announced {
			e.announced = state
			changes = append(changes, Change{&e.account, state})
		}
	}
	return changes
}
