package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// account holds the leases, cooldowns and bans of one lease key, which identifies one instance or
// endpoint of a proxy. The ledger's mutex guards it.
type account struct {
	key fleet.LeaseKey
	// namespace is the proxy's namespace. It is empty if this ledger has never seen the proxy in
	// the fleet.
	namespace string
	// held holds the live leases on this proxy instance, ordered by expiry.
	held queue[*record]
	// withdrawn says that grants and renewals on this proxy instance are refused, until
	// Ledger.Readmit is called or the instance leaves the fleet.
	withdrawn bool
	// withdrawnAt is the version number of the change that tells gateways that the proxy is
	// withdrawn from use.
	withdrawnAt uint64
	// lastLeased is the sequence number of the last grant on this proxy instance, among all grants
	// of the ledger. It is 0 if the instance was never leased.
	lastLeased uint64
	// cooldowns holds the cooldowns that were reported on this proxy instance. While the instance
	// is in the fleet, cooldowns.seats has one element: the ledger's record of the proxy.
	cooldowns cooldownSet
	// exits are the last known exits of the proxy.
	exits [2]fleet.ExitKey
	bans  banList
	// ids generates the IDs with which a client selects an exit of a rotating proxy, and reserves
	// the IDs that the proxy's live leases use.
	ids rotating.Sequence
	// strayUntil is when the account is dropped if its proxy instance is still not in the fleet.
	strayUntil time.Time
	inStrays   int
}

func newAccount(key fleet.LeaseKey) *account {
	a := &account{key: key, inStrays: -1}
	a.held = newQueue(func(r *record) time.Time { return r.expires }, func(r *record) *int { return &r.inAccount })
	a.cooldowns.account = a
	return a
}

// seat returns the ledger's record of the account's proxy, or nil while the fleet does not hold the
// account's key.
func (a *account) seat() *seat {
	if len(a.cooldowns.seats) == 0 {
		return nil
	}
	return a.cooldowns.seats[0]
}

// attach links the account a with s, the ledger's record of its proxy.
func (a *account) attach(s *seat) {
	a.cooldowns.seats = []*seat{s}
	a.namespace = s.proxy.Key.Namespace
	s.account = a
	s.rememberExits()
}

// full reports whether the account already has limit or more live leases. A limit of 0 means no limit.
func (a *account) full(limit int32) bool { return limit > 0 && a.held.Len() >= int(limit) }

// capped reports whether the account's proxy is in the fleet and has a cap on its concurrent leases.
func (a *account) capped() bool {
	s := a.seat()
	return s != nil && s.proxy.Cap > 0
}

// idle reports whether the account can be dropped, because it has no live lease and no cooldown,
// and is not withdrawn.
func (a *account) idle() bool {
	return a.held.Len() == 0 && !a.withdrawn && len(a.cooldowns.byTarget) == 0
}
