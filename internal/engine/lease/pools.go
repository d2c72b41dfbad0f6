package lease

import (
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// maxNeedsChecked limits for how many groups of similar requests Ledger.Observe checks whether each
// member of a pool could serve them, because the ledger's lock is held meanwhile.
const maxNeedsChecked = 16

// Use describes the load and the bans of one member of a pool.
type Use struct {
	// Load counts the member's leases, plus the gateway connections through it that have no lease.
	Load int
	// LastUsed is when the member last got a lease or carried gateway traffic.
	LastUsed time.Time
	// Bans counts the reports of a ban on the member within the cooldown window, at most once per lease.
	Bans int
	// ExitBannedSince is the start of the oldest ban that applies to the member's exit but was
	// reported on another proxy. It is zero if there is no such ban.
	ExitBannedSince time.Time
	// Unusable says that a cooldown or the member's attributes keep it from serving requests that
	// wait or that went to a more expensive tier.
	Unusable bool
	// Awaited says that requests wait, in the ledger or in a gateway, for a target that has banned
	// the member. It is false if Bans is 0.
	Awaited bool
}

// SetPool adds or updates a pool that grows on demand. p must not be changed afterwards.
func (l *Ledger) SetPool(p Pool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.demand.set(p)
}

// RemovePool forgets the pool under key, if there is one.
func (l *Ledger) RemovePool(key types.NamespacedName) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.demand.remove(key)
}

// Observe returns the demand on the pool under key, and the Use of each named member, all as of one
// instant. A pool that SetPool has not added has no demand.
func (l *Ledger) Observe(key types.NamespacedName, members []string) (Demand, []Use) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	demand, needs := l.demand.observe(key, &l.waiters.lines, l.moves(now))
	needs = needs[:min(len(needs), maxNeedsChecked)]
	waits := sync.OnceValue(func() []targetWait { return l.largestWaits(now) })
	uses := make([]Use, len(members))
	for i, name := range members {
		s := l.roster.seats[types.NamespacedName{Namespace: key.Namespace, Name: name}]
		if s == nil {
			continue
		}

		uses[i] = Use{
			Load:            s.rank().Load + l.gateways.unleasedOn(s.key, now),
			LastUsed:        s.lastUsed,
			ExitBannedSince: s.exitBannedSince(),
			Unusable: slices.ContainsFunc(needs, func(n need) bool {
				return !n.class.Matches(s.proxy) || s.cooldownFor(n.target, now).Active()
			}),
		}

		if s.account != nil {
			uses[i].Bans = s.account.bans.countAfter(now.Add(-l.o.CooldownWindow))
		}
		uses[i].Awaited = uses[i].Bans > 0 && s.bannedForAny(waits(), now)
	}
	return demand, uses
}
