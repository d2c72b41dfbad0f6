package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// account returns the record of the leases, cooldowns and bans of the proxy instance key, and
// creates it if necessary.
func (ro *roster) account(key fleet.LeaseKey) *account {
	a := ro.accounts[key]
	if a == nil {
		a = newAccount(key)
		ro.accounts[key] = a
		if s := ro.known[key]; s != nil {
			a.attach(s)
		}
	}
	return a
}

// accountOrStray returns the account of key, and creates it if necessary, even if key's proxy
// instance is not in the fleet. The account of such an instance is kept for the cooldown window.
func (ro *roster) accountOrStray(key fleet.LeaseKey, now time.Time) *account {
	a := ro.account(key)
	if a.seat() != nil {
		return a
	}

	a.strayUntil = now.Add(ro.o.CooldownWindow)
	if a.inStrays >= 0 {
		ro.strays.moved(a)
	} else {
		ro.strays.push(a)
	}
	return a
}

func (ro *roster) expireStrays(now time.Time) {
	for a, ok := ro.strays.due(now); ok; a, ok = ro.strays.due(now) {
		a.inStrays = -1
		if a.seat() == nil {
			ro.drop(a, now)
		}
	}
}

// drop ends the leases and cooldowns of one proxy instance, which the account a holds, and forgets
// the account.
func (ro *roster) drop(a *account, now time.Time) {
	ro.onDrop(a, now)
	ro.clearCooldowns(&a.cooldowns, anyTarget, now)
	if a.inStrays >= 0 {
		ro.strays.remove(a)
		a.inStrays = -1
	}

	if s := a.seat(); s != nil {
		s.account = nil
	}
	delete(ro.accounts, a.key)
}

func (ro *roster) liveOn(key fleet.LeaseKey) int {
	if a := ro.accounts[key]; a != nil {
		return a.held.Len()
	}
	return 0
}

// withdraw keeps key from being leased, and returns its account.
func (ro *roster) withdraw(key fleet.LeaseKey, now time.Time) *account {
	a := ro.accountOrStray(key, now)
	if s := a.seat(); s != nil && !a.withdrawn {
		ro.feeds.proxyChanged(s.proxy.Key)
		a.withdrawnAt = ro.feeds.version
	}
	a.withdrawn = true
	ro.refresh(a.seat(), now)
	return a
}

// readmit allows leases on key again after withdraw has stopped them.
func (ro *roster) readmit(key fleet.LeaseKey, now time.Time) {
	a := ro.accounts[key]
	if a == nil {
		return
	}
	if s := a.seat(); s != nil && a.withdrawn {
		ro.feeds.proxyChanged(s.proxy.Key)
	}

	a.withdrawn = false
	if a.seat() == nil && a.idle() {
		ro.drop(a, now)
	}
	ro.refresh(a.seat(), now)
}
