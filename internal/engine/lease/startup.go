package lease

import "time"

// hold keeps proxies with a cap back for a while after the start, because leases that the ledger before granted may still
// be held on them.
type hold struct {
	// until is zero before the first grant could have been made and after the hold is over.
	until time.Time
	begun bool
}

// advanceHold starts the hold when the ledger may grant for the first time, and ends it when its time has come.
func (ro *roster) advanceHold(now time.Time) {
	if ro.o.StartupHold > 0 && !ro.hold.begun && ro.o.MayGrant() {
		ro.hold = hold{until: now.Add(ro.o.StartupHold), begun: true}
		ro.refreshAll(now)
	}
	if until := ro.hold.until; !until.IsZero() && !until.After(now) {
		ro.hold.until = time.Time{}
		ro.refreshAll(now)
	}
}
