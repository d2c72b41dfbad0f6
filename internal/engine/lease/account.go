package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// account is what the ledger keeps for one lease key. The ledger's mutex guards it.
type account struct {
	key fleet.LeaseKey
	// namespace is that of the proxy. It is empty if this ledger has never seen the proxy in the fleet.
	namespace string
	// held are the live leases.
	held queue[*record]
	// withdrawn refuses grants and renewals until the key is readmitted or leaves the fleet.
	withdrawn bool
	// withdrawnAt is the version of the change that tells gateways so.
	withdrawnAt uint64
	// lastLeased numbers the grants of the ledger; 0 for never.
	lastLeased uint64
	// cooldowns are those that were reported on this key. Their one seat is the proxy's, while the fleet holds the key.
	cooldowns cooldownSet
	// exits are the last known exits of the proxy.
	exits [2]fleet.ExitKey
	bans  banList
	// ids gives out the exits of a rotating proxy, and holds those of its live leases.
	ids rotating.Sequence
	// strayUntil is when an account whose key the fleet does not hold is dropped.
	strayUntil time.Time
	inStrays   int
}

func newAccount(key fleet.LeaseKey) *account {
	a := &account{key: key, inStrays: -1}
	a.held = newQueue(func(r *record) time.Time { return r.expires }, func(r *record) *int { return &r.inAccount })
	a.cooldowns.account = a
	return a
}

// seat returns the proxy's seat, or nil while the fleet does not hold the key.
func (a *account) seat() *seat {
	if len(a.cooldowns.seats) == 0 {
		return nil
	}
	return a.cooldowns.seats[0]
}

// attach makes a the account of s.
func (a *account) attach(s *seat) {
	a.cooldowns.seats = []*seat{s}
	a.namespace = s.proxy.Key.Namespace
	s.account = a
	s.rememberExits()
}

// full reports whether no further lease fits under limit; 0 is no limit.
func (a *account) full(limit int32) bool { return limit > 0 && a.held.Len() >= int(limit) }

// capped reports whether the fleet holds the key, and its proxy has a cap.
func (a *account) capped() bool {
	s := a.seat()
	return s != nil && s.proxy.Cap > 0
}

// idle reports whether dropping the account would lose nothing.
func (a *account) idle() bool {
	return a.held.Len() == 0 && !a.withdrawn && len(a.cooldowns.byTarget) == 0
}
