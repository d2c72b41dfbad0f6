package lease

import (
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Ledger records which principal holds which lease on which proxy. All methods are safe for concurrent
// use. The methods without a context block only on the ledger's own lock and on the fleet store's lock.
type Ledger struct {
	o     Options
	epoch atomic.Pointer[string]
	// writer saves the ledger's changes to the store. It is nil if the ledger has no store.
	writer *writer

	mu sync.Mutex
	// last is the latest time that the ledger has read from its clock. The ledger never uses an
	// earlier time, even if the clock is set back.
	last      time.Time
	journal   *journal
	cooldowns *cooldownTable
	gateways  *gatewayTable
	feeds     *feedSet
	waiters   *waiters
	demand    *demandTable
	sessions  *sessionTable
	roster    *roster
	leases    *leaseTable
	granter   *granter
	reports   map[Result]uint64
}

// New returns an empty ledger with a new random epoch. It returns an error if an option is missing
// or out of bounds.
func New(o Options) (*Ledger, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}

	l := &Ledger{
		o:         o,
		journal:   newJournal(o.Store != nil),
		cooldowns: newCooldownTable(o.MaxCooldowns),
		gateways:  newGatewayTable(o.GatewayGrace),
		feeds:     newFeedSet(),
		waiters:   newWaiters(o.MaxWaiting),
		demand:    &demandTable{onDemand: o.OnDemand},
		reports:   map[Result]uint64{},
	}

	l.epoch.Store(new(rand.Text()))
	if o.Store != nil {
		if l.writer, err = newWriter(l, o.MayGrant); err != nil {
			return nil, err
		}
		l.o.MayGrant = func() bool { return l.journal.serving() && o.MayGrant() }
	}

	l.sessions = newSessionTable(o.CooldownWindow, l.journal)
	l.roster = newRoster(&l.o, l.cooldowns, l.feeds, l.waiters, l.journal)
	l.leases = newLeaseTable(&l.o, l.roster, l.sessions, l.feeds, l.journal)
	l.roster.onDrop = l.leases.endAllOn
	l.demand.blocked = func(group fleet.Group, target policy.Target) bool {
		return l.roster.blocks.covers(o.Sites(), group, target)
	}
	l.granter = &granter{
		o:        &l.o,
		roster:   l.roster,
		leases:   l.leases,
		sessions: l.sessions,
		waiters:  l.waiters,
		demand:   l.demand,
		journal:  l.journal,
	}
	return l, nil
}

// begin starts an operation and returns its time. It first ends everything that has expired by that
// time, and applies the changes of the fleet. l.mu is held.
func (l *Ledger) begin() time.Time {
	now := l.o.Clock.Now()
	if now.Before(l.last) {
		now = l.last
	}
	l.last = now
	l.leases.expire(now)
	l.roster.expireCooldowns(now)
	l.roster.follow(now)
	l.roster.expireStrays(now)
	l.roster.blocks.expire(now)
	l.sessions.expire(now)
	l.gateways.beginGrace(l.o.MayGrant, now)
	l.roster.advanceHold(now)
	l.followTerm(now)
	l.granter.serve(now)
	return now
}

// followTerm stops leasing the proxies that have a cap when the leader's term ends, and resumes
// when the next term begins. That enforces a cap only if a successor loads the leases (SharedStore)
// or waits for them to expire (StartupHold). Otherwise a takeover forgets every lease, so
// withholding the proxies would only stop the crawl.
func (l *Ledger) followTerm(now time.Time) {
	if !l.o.SharedStore && l.o.StartupHold == 0 {
		return
	}

	if over := !l.o.InTerm(); over != l.journal.termOver {
		l.journal.termOver = over
		l.roster.refreshAll(now)
	}
}

// update runs change as one operation under the lock, unless the ledger may not grant leases. It
// then gives the proxies that have become free to waiting requests. It returns the journal's
// version after the change, to be passed to awaitStore.
func (l *Ledger) update(change func(now time.Time) error) (version uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	if !l.o.MayGrant() {
		return 0, ErrMayNotGrant
	}

	err = change(now)
	l.granter.serve(now)
	return l.journal.version, err
}

// Epoch returns a random string that stays the same for as long as a store passes the leases from
// one ledger to the next. A client that sees the epoch change knows that its leases are gone.
func (l *Ledger) Epoch() string { return *l.epoch.Load() }

// CooldownWindow returns how long a cooldown lasts by default.
func (l *Ledger) CooldownWindow() time.Duration { return l.o.CooldownWindow }

// Ready reports whether the ledger can serve requests. A ledger without a store always can. A
// ledger with a store can once it has loaded the store or failed to load it, and for as long as it
// may still write to it. Ready does not block.
func (l *Ledger) Ready() bool { return l.journal.ready.Load() }

// Loaded returns a channel that is closed when Ready first becomes true.
func (l *Ledger) Loaded() <-chan struct{} { return l.journal.wasReady }

// Live returns how many leases are live.
func (l *Ledger) Live() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return l.leases.live.Len()
}

// LiveOn returns how many leases are live on key.
func (l *Ledger) LiveOn(key fleet.LeaseKey) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return l.roster.liveOn(key)
}

// LiveOnEach returns how many leases are live on each of proxies, all as of one instant.
func (l *Ledger) LiveOnEach(proxies []*fleet.Proxy) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	out := make([]int, len(proxies))
	for i, p := range proxies {
		out[i] = l.roster.liveOn(p.LeaseKey())
	}
	return out
}
