package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
)

// Apply applies one update from the operator. A snapshot replaces everything that the operator has
// said before.
func (m *Manager) Apply(u *gatewayapi.Update, snapshot bool) {
	if u.Budgets != nil {
		m.Meter() // charge the traffic so far to the old Budgets
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	changes := m.inventory.Apply(u, snapshot, now)
	m.ahead.review(u.Settings != nil)
	if u.Settings != nil {
		m.evidence.Bans.Cooldown = u.Settings.Cooldown.Duration()
		m.tries.cut((*Try).breaksHostList)
		m.o.Transport.AllowExternal(u.Settings.ExternalAllow)
	}

	if u.Sites != nil {
		m.evidence.Bans.Unlearn(m.o.Sites.Index(), now)
		m.lastResorts = lastResorts{} // the user may have corrected a rule that has rejected every page
	}

	if slices.ContainsFunc(u.Proxies, func(p gatewayapi.Proxy) bool { return p.PerRequest > 0 }) {
		m.tries.cut(isUncounted)
	}
	if u.Memory != nil {
		m.recall.Set(u.Memory, snapshot, now)
	}
	m.unbanLocked(u.Unbans, now)
	m.evidence.ExcuseUnhealthy(u.Proxies, now)
	cooling := slices.ContainsFunc(u.Cooldowns, func(c gatewayapi.Cooldown) bool { return c.Left > 0 })
	if changes.InUse || cooling || u.Settings != nil || len(u.Spent) > 0 {
		if unsettled := m.tries.review(m.view, now); unsettled && limitsRate(u) {
			m.delayAcknowledgement()
		}
	}

	m.acks.version = u.Version
	m.acks.countDue = m.acks.countDue || changes.Withdrawn
	urgent := len(u.Cooldowns)+len(u.Retired)+len(u.Unbans)+len(u.Spent) > 0
	if changes.Withdrawn || urgent {
		m.o.ReportDue.Send() // a drain, or the client that caused the change, waits for the acknowledgement
	}
	if u.Settings != nil || u.Sites != nil || u.Budgets != nil || len(u.Proxies) > 0 || urgent {
		m.waiting.wake()
	}
}

func (m *Manager) unbanLocked(orders []gatewayapi.Unban, now time.Time) {
	var unbans []judgement.Unban
	for _, order := range orders {
		if p := m.view.Proxy(order.Name); p != nil {
			unbans = append(unbans, judgement.Unban{
				Proxy:  &p.Spec.Proxy,
				Target: order.Target,
				Site:   m.view.SiteOf(p.Spec.Namespace, order.Target).Key,
			})
		}
	}
	m.evidence.Bans.Unban(unbans, now)
}

// Disconnected says that the operator is not delivering updates.
func (m *Manager) Disconnected() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view.Disconnect()
}

// limitsRate reports whether u announces a rate limit, after which tunnels are closed only between
// two requests.
func limitsRate(u *gatewayapi.Update) bool {
	return slices.ContainsFunc(u.Cooldowns, func(c gatewayapi.Cooldown) bool { return c.Left > 0 && !c.Banned }) ||
		slices.ContainsFunc(u.Spent, func(e gatewayapi.SpentExit) bool { return !e.Banned })
}

// acknowledgements tracks which of the operator's updates the gateway may acknowledge in its next
// report.
type acknowledgements struct {
	// version is the version of the last update.
	version uint64
	// unsettled has an entry for each update from the operator that cannot be acknowledged yet,
	// because tunnels may still have to be closed for it. The entry is the version before that
	// update, and the oldest comes first.
	unsettled []uint64
	// countDue says that the next report must count the open connections, because a proxy has been
	// withdrawn since they were last counted, or because the operator's last response has made a
	// full report necessary.
	countDue bool
}

// delayAcknowledgement acknowledges no later version until the tunnels that are idle now have had
// the time to become quiet. A client that has reported a rate limit waits for the acknowledgement,
// and must find its tunnel closed then.
func (m *Manager) delayAcknowledgement() {
	m.acks.unsettled = append(m.acks.unsettled, m.acks.version)
	// Use a new goroutine, because a fake clock holds its own lock during the callback.
	m.o.Clock.AfterFunc(quietTime, func() { go m.settleUpdate() })
}

// settleUpdate closes the quiet tunnels whose exits are in cooldown, and then lets the gateway
// acknowledge the oldest update that was waiting for that.
func (m *Manager) settleUpdate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tries.closeQuiet(m.view, m.o.Clock.Now())
	m.acks.unsettled = m.acks.unsettled[1:]
	m.o.ReportDue.Send()
}
