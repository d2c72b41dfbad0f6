package lease

import "time"

// hold is the state of the startup hold, during which proxies with a cap are not leased, because
// leases that the previous ledger granted may still be held on them.
type hold struct {
	// until is the end of the startup hold, during which capped proxies are not leased. It is zero
	// before the ledger may first grant, and after the hold is over.
	until time.Time
	begun bool
}

// advanceHold starts the startup hold, during which capped proxies are not leased, when the ledger
// may grant for the first time. It ends the hold when it has run out.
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
