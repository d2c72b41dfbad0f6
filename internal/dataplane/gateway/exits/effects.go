package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// observe passes an event of t to package blocks, and carries out the effects. It returns the checks of other exits that this begins. An
// inquiry about the exit of t is left in t.inquiry, because it must wait until t has ended.
func (m *Manager) observe(t *Try, event blocks.Event, now time.Time) (checks []*Check) {
	ev := m.evidence
	woken := false
	for _, effect := range ev.open(t, now).Observe(event, now) {
		switch e := effect.(type) {
		case blocks.SendControls:
			if e.Inquiry.Exit.ID == t.exit.id() {
				t.inquiry = e.Inquiry
			} else if c := m.checkOfOther(t, e.Inquiry, now); c != nil {
				checks = append(checks, c)
			}
		case blocks.Ban:
			ev.ban(t, e, now)
			woken = true
		case blocks.Lift:
			ev.lift(t)
		case blocks.Drop:
			m.vendor.giveUp(m.vendor.byName[e.Exit.ID])
		case blocks.LearnRate:
			m.o.Pacing.Learn(t.siteKey(), e.Limit)
		case blocks.Probe:
			m.health.failing[e.Exit.Name] = struct{}{}
		case blocks.Wake:
			woken = true
		}
	}
	if woken {
		m.view.announce()
	}
	return checks
}
