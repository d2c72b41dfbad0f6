package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// account is what the ledger keeps for one lease key. The ledger's mutex guards it.
type account struct {
	key fleet.LeaseKey
	// held are the live leases.
	held queue[*record]
	// withdrawn refuses grants and renewals until the key is readmitted or leaves the fleet.
	withdrawn bool
	// withdrawnAt is the version of the change that tells gateways so.
	withdrawnAt uint64
	// lastLeased numbers the grants of the ledger; 0 for never.
	lastLeased uint64
	// cooldowns are those that were reported on this key. Their one seat is the proxy's, while the fleet holds the key.
	cooldowns
	// exits are the last known exits of the proxy.
	exits [2]fleet.ExitKey
	// bans are the recent banned reports, the oldest first.
	bans []ban
	// strayUntil is when an account whose key the fleet does not hold is dropped.
	strayUntil time.Time
	inStrays   int
}

func newAccount(key fleet.LeaseKey) *account {
	a := &account{key: key, inStrays: -1, held: queue[*record]{
		at:    func(r *record) time.Time { return r.expires },
		place: func(r *record) *int { return &r.inAccount },
	}}
	a.account = a
	return a
}

// seat returns the proxy's seat, or nil while the fleet does not hold the key.
func (a *account) seat() *seat {
	if len(a.seats) == 0 {
		return nil
	}
	return a.seats[0]
}

// attach makes a the account of s.
func (a *account) attach(s *seat) {
	a.seats, s.account = []*seat{s}, a
	s.rememberExits()
}

// full reports whether no further lease fits under limit; 0 is no limit.
func (a *account) full(limit int32) bool { return limit > 0 && a.held.Len() >= int(limit) }

// idle reports whether dropping the account would lose nothing.
func (a *account) idle() bool {
	return a.held.Len() == 0 && !a.withdrawn && len(a.byTarget) == 0
}

// standing is how the leases of the proxy stand; a nil account is one that never had anything.
func (a *account) standing(limit int32) standing {
	if a == nil {
		return standing{}
	}
	s := standing{live: a.held.Len(), lastLeased: a.lastLeased}
	switch {
	case a.withdrawn:
		s.hindrance = hindranceUnoffered
	case a.full(limit):
		s.hindrance = hindranceFull
		if first, ok := a.held.first(); ok {
			s.freeAt = first.expires
		}
	}
	return s
}
