package lease

import (
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Ledger knows who holds what. All methods are safe for concurrent use; those without a context block only on the ledger's
// own lock and on the fleet store's.
type Ledger struct {
	o     Options
	epoch atomic.Pointer[string]
	// writer is nil without a store.
	writer *writer

	mu sync.Mutex
	// last is the latest time seen: time never runs backwards here.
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

// New returns an empty ledger with an epoch of its own. It errors when an option is missing or out of bounds.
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
	l.granter = &granter{o: &l.o, roster: l.roster, leases: l.leases, sessions: l.sessions, waiters: l.waiters, demand: l.demand, journal: l.journal}
	return l, nil
}

// begin opens an operation: it returns the time of the operation after ending what is over by then and taking in what
// changed in the fleet. l.mu is held.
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

// followTerm withholds the capped proxies when the leader's term ends, and offers them again when
// the next one begins. That keeps a cap only if a successor loads the leases or waits for them to
// expire. Otherwise a takeover forgets every lease, so withholding would only stop the crawl.
func (l *Ledger) followTerm(now time.Time) {
	if !l.o.SharedStore && l.o.StartupHold == 0 {
		return
	}

	if over := !l.o.InTerm(); over != l.journal.termOver {
		l.journal.termOver = over
		l.roster.refreshAll(now)
	}
}

// update runs change as one operation, unless the ledger may not grant, and then gives waiting requests what has become free. It returns
// the journal's version afterwards, for awaitStore.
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

// Epoch is random, and stays the same for as long as a store passes the leases from one ledger to the next. A client that sees it change
// knows that its leases are gone.
func (l *Ledger) Epoch() string { return *l.epoch.Load() }

// CooldownWindow returns how long a cooldown lasts by default.
func (l *Ledger) CooldownWindow() time.Duration { return l.o.CooldownWindow }

// Ready reports whether the ledger has no store, or has loaded it or failed to, and still may write to it. It does not block.
func (l *Ledger) Ready() bool { return l.journal.ready.Load() }

// Loaded is closed once Ready has been true.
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
