package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
)

func (m *Manager) openTries() []*Try {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tries.snapshot()
}

// Meter counts the traffic of the open tries. It does not keep requests waiting meanwhile.
func (m *Manager) Meter() {
	for _, t := range m.openTries() {
		t.meter()
		if t.activity.hasNews() {
			m.noteData(t)
		}
	}
}

func (m *Manager) noteData(t *Try) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.health.noteData(t, m.o.Clock.Now())
}

// EnforceBudgets cuts the tries that a Budget no longer allows. It does not keep requests waiting meanwhile.
func (m *Manager) EnforceBudgets() {
	covered := slices.DeleteFunc(m.openTries(), func(t *Try) bool { return t.proxy.coverage.Load() == nil })
	for _, t := range covered {
		t.meter()
	}
	now := m.o.Clock.Now()
	for _, t := range covered {
		if t.overBudget(now) {
			t.Cut()
		}
	}
	m.ReviewBudgets()
}

// ReviewBudgets wakes waiting requests if the state of a Budget has changed, and closes the idle connections of a spent one.
func (m *Manager) ReviewBudgets() {
	changes := m.o.Budgets.Changes(m.o.Clock.Now())
	if len(changes) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view.announce()
	for _, change := range changes {
		if change.State == budget.Spent {
			m.o.Transport.DropProxies(m.view.coveredBy(change.Account))
		}
	}
}

func (v *view) coveredBy(a *accounting.BudgetAccount) map[string]bool {
	ids := map[string]bool{}
	for _, p := range v.picker.proxies {
		if p.coverage.Load().Includes(a) {
			ids[p.spec.ID] = true
		}
	}
	return ids
}

func (m *Manager) setBudgets(set *budget.Set, now time.Time) {
	m.o.Budgets.Set(set, now)
	for _, p := range m.view.picker.proxies {
		coverage := m.o.Budgets.Covering(p.spec.Namespace, p.spec.Attributes)
		p.coverage.Store(coverage)
		if coverage != nil {
			p.closeStock(m.o.Transport)
		}
	}
	m.view.picker.forgetClasses() // they count proxies by their coverage
}

// meter counts what has crossed the socket to the proxy since the last call. It does not need the mutex.
func (t *Try) meter() {
	up, down := t.takeTraffic()
	t.m.charge(t.proxy, t.UsageKey(), up, down)
}

// Account implements transport.User.
func (t *Try) Account() func(up, down int64) {
	m, p, key := t.m, t.proxy, t.UsageKey()
	return func(up, down int64) { m.charge(p, key, up, down) }
}

func (m *Manager) charge(p *proxy, key accounting.Key, up, down int64) {
	if up+down > 0 {
		cost := m.o.Usage.AddTraffic(key, up, down, money.Amount(p.perGB.Load()))
		p.coverage.Load().Charge(key.Principal, budget.Spend{Bytes: up + down, Cost: cost})
	}
}

func (t *Try) overBudget(now time.Time) bool {
	return t.proxy.coverage.Load().Stops(t.client.Principal, now)
}
