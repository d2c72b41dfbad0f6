package accounting

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Budgets has an account for each Budget that the operator has published.
type Budgets struct {
	// place is sent in each report as budget.Spending.Place, which identifies gateways that cannot
	// serve at the same time.
	place string

	mu      sync.Mutex
	entries []*budgetEntry
	// byID has the entries by the ID of their Budget. Unlike entries, it also has the Budgets that
	// have recently left the published set.
	byID map[string]*budgetEntry
	// coverages caches each Coverage under the joined IDs of its Budgets.
	coverages map[string]*Coverage
	// due says that the Budgets have just changed, so that even a report that is sent early, which
	// otherwise leaves the Budgets out, must ask the operator how much the gateway may spend.
	due bool
}

type budgetEntry struct {
	account BudgetAccount
	spec    *budget.Spec
	// announced is the state that the account had at the last call of Changes.
	announced budget.State
	// absentSince is when the Budget left the published set. It is zero while the Budget is
	// published.
	absentSince time.Time
}

// NewBudgets returns an empty set of Budgets. place is sent in each report as
// budget.Spending.Place.
func NewBudgets(place string) *Budgets {
	return &Budgets{place: place, byID: map[string]*budgetEntry{}}
}

// Set replaces the Budgets, after which every Coverage that was returned earlier is out of date. A
// Budget that remains in the set, or returns to it, keeps its account.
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

// Bars returns the restrictions of the Budgets that currently stop p. The operator must
// leave out the proxies that they match.
func (b *Budgets) Bars(p Payer, now time.Time) (bars policy.Bars) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if e.account.Status(now).stops(p) {
			bars = append(bars, e.spec.Bar())
		}
	}
	return bars
}

// OnePrincipalOfEachClosed returns, for each Budget that names principals and allows no spending now,
// the first of them.
func (b *Budgets) OnePrincipalOfEachClosed(now time.Time) (principals []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if len(e.spec.Principals) > 0 && e.account.Status(now).State != budget.Open {
			principals = append(principals, e.spec.Principals[0])
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}

// Spending returns the spending of each Budget, for a report to the operator. If onlyIfDue is set,
// it returns nothing unless the Budgets have just changed.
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

// Fund applies the allowances, which are the amounts that the operator lets this gateway spend of
// each Budget, from the operator's response to a report. sent is when the report was sent.
// allowances is nil if there was no response.
func (b *Budgets) Fund(reported []budget.Spending, allowances map[string]budget.Allowance, sent time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range reported {
		if e := b.byID[s.Budget]; e != nil {
			e.account.fund(s, allowances, sent)
		}
	}
}

// Change is an account whose state has changed, with its new state.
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
