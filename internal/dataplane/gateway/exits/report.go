package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// ReportKind says what a report contains.
type ReportKind uint8

// The values of ReportKind say how much a report to the operator contains.
const (
	// Prompt is a report that acknowledges an update or releases a lease. It can be sent very
	// often, so it neither extends nor ends the other leases, and counts connections only if a
	// drain may be waiting for that count.
	Prompt ReportKind = iota
	Regular
	// Last is the gateway's final report. It also gives back all leases, so that drains and capped
	// proxies do not wait for this gateway. Sessions stay in the operator's ledger.
	Last
)

// Report fills in r, the next report to the operator. It reports false, and adds nothing, before
// the first snapshot. Otherwise either Delivered or Undelivered must follow before the next call.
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

// fill does the part of Report that needs the mutex. It also returns the open tries if they must be
// counted, so that the caller can count them without the mutex.
func (m *Manager) fill(r *gatewayapi.Report, kind ReportKind) (open []*Try, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.view.Epoch() == "" {
		return nil, false
	}

	now, leases := m.o.Clock.Now(), m.inventory.Leases
	r.Epoch = m.view.Epoch()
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
		leases.DisownAll()
	}

	if !r.Uncounted {
		m.acks.countDue = false
		open = m.tries.snapshot()
		r.Treatments, m.servedAgain = m.servedAgain, nil
		m.evidence.Report(r, m.Shared(), now)
		r.Waiting = m.waiting.report(m.Shared(), now)
		r.MovedUp = m.demand.report(m.view, m.o.Budgets, now)
	}

	if kind != Prompt {
		r.Extend = leases.Due(now)
		m.evidence.Health.Report(r)
		m.evidence.Refusals.Report(r, now)
	}

	m.evidence.Bans.Report(r, now)
	r.Spent = m.inventory.Vendor.TakeGivenUp()
	r.Release = leases.TakeReleased()
	return open, true
}

// Delivered applies the operator's response to the report r. sent is the time at which r was sent.
func (m *Manager) Delivered(r *gatewayapi.Report, resp *gatewayapi.ReportResponse, sent time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	effects := m.evidence.Bans.Delivered(r, resp, now)
	if effects.ReportDue { // only a full report has what other gateways need
		m.acks.countDue = true
	}
	m.notify(effects)
	m.evidence.Refusals.Delivered(resp, now)
	m.inventory.Leases.Extend(r.Extend, resp.Extended, sent, now)
}

// Undelivered keeps what r has failed to deliver for the next report.
func (m *Manager) Undelivered(r *gatewayapi.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inventory.Leases.KeepReleased(r.Release)
	m.inventory.Vendor.KeepGivenUp(r.Spent)
	m.evidence.Bans.Undelivered(r)
}

// Sweep drops old knowledge about sites and exits. It takes time in proportion to all of that knowledge.
func (m *Manager) Sweep() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	m.shortlists = shortlists{}
	m.evidence.Sweep(now)
	m.inventory.Vendor.Sweep(now)
	m.inventory.Leases.Sweep(now)
}
