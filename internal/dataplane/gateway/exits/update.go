package exits

import (
	"reflect"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// Apply takes in one update. A snapshot replaces everything that was known.
func (m *Manager) Apply(u *gatewayapi.Update, snapshot bool) {
	if u.Budgets != nil {
		m.Meter() // what has flowed so far counts for the old ones
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	v, now := m.view, m.o.Clock.Now()
	if snapshot {
		m.restart(u)
	}
	v.connected = true
	v.heard = now
	v.epoch = u.Epoch
	if u.Settings != nil {
		v.setSettings(u.Settings)
		m.tries.cut((*Try).breaksHostList)
		m.o.Transport.AllowExternal(u.Settings.ExternalAllow)
	}
	if u.Budgets != nil {
		m.setBudgets(u.Budgets, now)
	}
	changes := m.applyProxies(u, now)
	for _, c := range u.Cooldowns {
		v.cooldowns.set(c, now)
	}
	for _, r := range u.Retired {
		m.leases.retire(r, now)
	}
	for _, e := range u.Spent {
		m.vendor.apply(e)
	}
	m.evidence.unban(u.Unbans, now)
	cooling := slices.ContainsFunc(u.Cooldowns, func(c gatewayapi.Cooldown) bool { return c.Left > 0 })
	if changes.inUse || cooling || u.Settings != nil || len(u.Spent) > 0 {
		if unsettled := m.tries.review(v, now); unsettled && limitsRate(u) {
			m.delayAcknowledgement()
		}
	}
	m.acks.version = u.Version
	m.acks.countDue = m.acks.countDue || changes.withdrawn
	urgent := len(u.Cooldowns)+len(u.Retired)+len(u.Unbans)+len(u.Spent) > 0
	if changes.withdrawn || urgent {
		m.o.ReportDue.Send() // a drain, or the client that caused the change, waits for the acknowledgement
	}
	if snapshot || u.Settings != nil || u.Sites != nil || u.Budgets != nil || len(u.Proxies) > 0 || urgent {
		v.announce()
	}
}

// Disconnected says that the operator is not delivering updates.
func (m *Manager) Disconnected() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view.connected = false
}

// restart prepares for a snapshot. Proxies that remain keep their load.
func (m *Manager) restart(u *gatewayapi.Update) {
	remains := make(map[string]bool, len(u.Proxies))
	for i := range u.Proxies {
		remains[u.Proxies[i].Name] = true
	}
	for name := range m.view.picker.proxies {
		if !remains[name] {
			m.remove(name)
		}
	}
	m.view.cooldowns = cooldowns{}
	m.leases.doubt(u.Epoch != m.view.epoch)
}

func (m *Manager) remove(name string) {
	m.view.picker.proxies[name].closeStock(m.o.Transport)
	m.view.picker.remove(name)
}

// proxyChanges says whether an update has withdrawn a proxy, and whether it has changed one that is in use.
type proxyChanges struct{ withdrawn, inUse bool }

func (m *Manager) applyProxies(u *gatewayapi.Update, now time.Time) proxyChanges {
	changes, fleet := proxyChanges{withdrawn: len(u.Removed) > 0}, &m.view.picker
	leaving := map[string]bool{}
	for _, name := range u.Removed {
		if old := fleet.proxies[name]; old != nil {
			leaving[old.spec.ID] = true
		}
		m.remove(name)
	}
	for _, state := range u.Proxies {
		p := fleet.proxies[state.Name]
		if p != nil && p.spec.Serving && (!state.Serving || state.ID != p.spec.ID) {
			leaving[p.spec.ID] = true
		}
		if p == nil || !reflect.DeepEqual(p.spec.Proxy, state) {
			changes.withdrawn = changes.withdrawn || !state.Serving
			changes.inUse = changes.inUse || p != nil && p.load > 0
			p.closeStock(m.o.Transport)
			p = fleet.put(newSpec(state), m.o.Budgets.Covering(state.Namespace, state.Attributes))
		}
		if state.Available && p.joined.IsZero() {
			p.joined = now
		}
	}
	m.o.Transport.DropProxies(leaving) // they would otherwise wait for their idle connections when they stop
	return changes
}

// limitsRate reports whether u has a rate limit, after which tunnels are closed only between two requests.
func limitsRate(u *gatewayapi.Update) bool {
	return slices.ContainsFunc(u.Cooldowns, func(c gatewayapi.Cooldown) bool { return c.Left > 0 && !c.Banned }) ||
		slices.ContainsFunc(u.Spent, func(e gatewayapi.SpentExit) bool { return !e.Banned })
}

// acknowledgements says which updates a report may acknowledge.
type acknowledgements struct {
	// version is that of the last update. unsettled has, for each update whose tunnels may still have to be closed, the version before
	// it. The oldest comes first.
	version   uint64
	unsettled []uint64
	// countDue says that a proxy has been withdrawn since connections were last counted.
	countDue bool
}

// delayAcknowledgement acknowledges no later version until the tunnels that are idle now have had the time to become quiet. A client
// that has reported a rate limit waits for the acknowledgement, and must find its tunnel closed then.
func (m *Manager) delayAcknowledgement() {
	m.acks.unsettled = append(m.acks.unsettled, m.acks.version)
	m.o.Clock.AfterFunc(quietTime, func() { go m.settleUpdate() }) // a fake clock holds its own lock during the callback
}

// settleUpdate lets the oldest unsettled update be acknowledged.
func (m *Manager) settleUpdate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tries.closeQuiet(m.view, m.o.Clock.Now())
	m.acks.unsettled = m.acks.unsettled[1:]
	m.o.ReportDue.Send()
}
