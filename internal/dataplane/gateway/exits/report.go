package exits

import (
	"cmp"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// ReportKind says what a report contains.
type ReportKind uint8

// The kinds.
const (
	// Prompt acknowledges an update or releases a lease. It can be sent very often, so it leaves the other leases alone, and counts
	// connections only if a drain may be waiting for that.
	Prompt ReportKind = iota
	Regular
	// Last also gives back all leases, so that drains and capped proxies do not wait for this gateway. Sessions stay in the ledger.
	Last
)

// Report adds what it has to say to r. It reports false, and adds nothing, before the first snapshot. Otherwise either Delivered or
// Undelivered must follow before the next call.
func (m *Manager) Report(r *gatewayapi.Report, kind ReportKind) bool {
	open, ok := m.fill(r, kind)
	if !ok || r.Uncounted {
		return ok
	}
	r.Open, r.Unleased = map[string]int{}, map[string]int{}
	for _, t := range open {
		r.Open[t.spec.ID]++
		if t.lease == nil {
			r.Unleased[t.spec.ID]++
		}
	}
	return true
}

// fill also returns the open tries if they must be counted, which needs no mutex.
func (m *Manager) fill(r *gatewayapi.Report, kind ReportKind) (open []*Try, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.view.epoch == "" {
		return nil, false
	}
	now := m.o.Clock.Now()
	r.Epoch = m.view.epoch
	r.Version = m.acks.version
	if len(m.acks.unsettled) > 0 {
		r.Version = m.acks.unsettled[0]
	}
	r.Uncounted = kind == Prompt && !m.acks.countDue
	switch kind {
	case Prompt:
	case Regular:
		m.tries.closeQuiet(m.view, now)
	case Last:
		for _, l := range m.leases.byID {
			m.leases.disown(l)
		}
	}
	if !r.Uncounted {
		m.acks.countDue = false
		open = m.tries.snapshot()
		r.Findings = append(r.Findings, m.breadth.Findings(now)...)
		m.evidence.known.Report(r, m.Shared(), now)
		r.Findings = r.Findings[:min(len(r.Findings), gatewayapi.MaxFindings)]
		r.ProxyFindings = m.noticed.report(now)
		r.Waiting = m.waiting.report(m.Shared(), now)
		r.MovedUp = m.demand.report(m.view, m.o.Budgets, now)
	}
	if kind != Prompt {
		r.Extend = m.leases.due(now)
		m.health.fill(r)
	}
	r.Bans = m.evidence.pendingBans(now)
	r.Lifted = m.evidence.lifted
	m.evidence.lifted = nil
	r.Spent = m.vendor.givenUp
	m.vendor.givenUp = nil
	r.Release = m.leases.released
	m.leases.released = nil
	return open, true
}

// Delivered takes the response to r, which was sent at sent.
func (m *Manager) Delivered(r *gatewayapi.Report, resp *gatewayapi.ReportResponse, sent time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	m.evidence.confirmBans(len(r.Bans), now)
	m.evidence.share(resp.Pauses, now)
	m.leases.extend(r.Extend, resp.Extended, sent, now)
}

// Undelivered keeps what r has failed to deliver for the next report.
func (m *Manager) Undelivered(r *gatewayapi.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.leases.released) < maxReleased {
		m.leases.released = append(m.leases.released, r.Release...)
	}
	m.evidence.lifted = append(m.evidence.lifted, r.Lifted...)
	m.vendor.givenUp = append(m.vendor.givenUp, r.Spent...) // a session gets no further exit while the operator is away
}

// Sweep drops old knowledge about sites and exits. It takes time in proportion to all of it.
func (m *Manager) Sweep() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	m.evidence.known.Sweep(now, func(e blocks.Exit) bool { return m.view.picker.instance(e.Name, cmp.Or(e.Vendor, e.ID)) == nil })
	m.vendor.sweep(now)
	m.quality.Sweep(now)
	m.breadth.Sweep(now)
	maps.DeleteFunc(m.crawls, func(_ string, c crawl) bool { return now.Sub(c.last) > broadCrawlTime })
}
