package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

func (m *Manager) openTries() []*Try {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tries.snapshot()
}

// Meter counts the traffic of the open tries. It does not hold the mutex while it counts, so
// requests are not kept waiting.
func (m *Manager) Meter() {
	for _, t := range m.openTries() {
		t.meter()
		if t.activity.hasNewData() {
			if t.activity.reach.Load() == openTunnel {
				m.o.Usage.AddTunnelUse(t.UsageKey())
			}
			m.noteData(t)
		}
	}
}

func (m *Manager) noteData(t *Try) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteDataLocked(t, m.o.Clock.Now())
}

// noteDataLocked records that the proxy of t works, if the site has sent data through t since the
// last call.
func (m *Manager) noteDataLocked(t *Try, now time.Time) {
	if !t.activity.hasNewData() {
		return
	}
	if first := t.activity.takeNewData(); first {
		m.evidence.Health.Responded(&t.subject, now)
	}
	if !t.exit.Proxy.Removed {
		m.evidence.Health.Works(&t.subject, now)
	}
}

// EnforceBudgets cuts the tries that a Budget no longer allows. It does not keep requests waiting
// meanwhile.
func (m *Manager) EnforceBudgets() {
	covered := slices.DeleteFunc(m.openTries(), func(t *Try) bool { return t.exit.Proxy.Coverage() == nil })
	for _, t := range covered {
		t.meter()
	}

	now := m.o.Clock.Now()
	for _, t := range covered {
		if t.overBudget(now) && !FeeOf(t).coversRest(now) {
			t.Cut()
		}
	}
	m.ReviewBudgets()
}

// ReviewBudgets wakes waiting requests if the state of a Budget has changed, and closes the idle
// connections of a spent Budget.
func (m *Manager) ReviewBudgets() {
	changes := m.o.Budgets.Changes(m.o.Clock.Now())
	if len(changes) == 0 {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	m.waiting.wake()
	for _, change := range changes {
		if change.State == budget.Spent {
			m.inventory.CloseIdle(change.Account)
		}
	}
}

// meter counts what has crossed the socket to the proxy since the last call. It does not need the mutex.
func (t *Try) meter() {
	up, down := t.takeTraffic()
	t.m.charge(t.exit.Proxy, t.UsageKey(), up, down)
}

// Account implements transport.User.
func (t *Try) Account() func(up, down int64) {
	m, p, key := t.m, t.exit.Proxy, t.UsageKey()
	return func(up, down int64) { m.charge(p, key, up, down) }
}

func (m *Manager) charge(p *inventory.Proxy, key accounting.Key, up, down int64) {
	if up+down > 0 {
		cost := m.o.Usage.AddTraffic(key, up, down, p.PerGB())
		p.Coverage().Charge(key.Principal, budget.Spend{Bytes: up + down, Cost: cost})
	}
}

func (t *Try) overBudget(now time.Time) bool {
	return t.exit.Proxy.Coverage().Stops(t.client.Payer(), now)
}
