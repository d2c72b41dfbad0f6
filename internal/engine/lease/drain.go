package lease

import "github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"

// Withdraw refuses every grant and renewal on key from now on, and returns how many leases and
// gateway connections still use the key. It may be called repeatedly to watch them end. The refusal
// lasts until Readmit is called or key leaves the fleet. For a key that the fleet does not hold, it
// lasts for the cooldown window.
func (l *Ledger) Withdraw(key fleet.LeaseKey) (live int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	a := l.roster.withdraw(key, now)

	// A lease that only gateways hold does not count as a use of the proxy, because it may belong
	// to an idle session. The gateways' connections are counted instead.
	for r := range a.held.all() {
		if r.direct {
			live++
		}
	}

	if !l.journal.loaded {
		live++ // the store is not loaded yet, and may have leases on the key
	}
	return live + l.gateways.users(key, a.withdrawnAt, now)
}

// Readmit undoes Withdraw, so that key can be leased again. Readmitting a key that is not withdrawn
// changes nothing.
func (l *Ledger) Readmit(key fleet.LeaseKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	l.roster.readmit(key, now)
	l.granter.serve(now)
}
