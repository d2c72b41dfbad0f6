package lease

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// storeState says whether the ledger can use its store.
type storeState uint8

const (
	// storeUp means that the store works. It is also the state of a ledger without a store.
	storeUp storeState = iota
	// storeLoading lasts until the store is loaded or the first series of attempts to load it has
	// failed. No lease is granted in this state.
	storeLoading
	// storeDown means that the store is unreachable. Proxies with a cap are not leased, and
	// everything else goes on from memory.
	storeDown
	// storeClosed means that another operator has taken over the store, or that Start has ended. No
	// lease is granted in this state.
	storeClosed
)

// journal tracks the changes that the store has not saved yet. It notes only which leases,
// sessions, cooldowns and bans have changed, and each batch is written with their state as of one
// instant. Batches are written one after the other, so the store never has a grant without the
// release that made room for it. The ledger's mutex guards the journal.
type journal struct {
	// on says that changes are recorded. It is false without a store, and while stored entries are
	// being restored.
	on    bool
	state storeState
	// loaded says that the ledger has read the content of the store, or has no store.
	loaded bool
	// termOver says that this leader's term has ended: another ledger may be granting leases, and
	// relies on this ledger to stop. It is updated at the start of each operation.
	termOver bool
	dirty    changed
	// version counts the changes to the ledger.
	version uint64
	// durable is the highest value of the journal's change counter (version) that the store has saved.
	durable uint64
	// progress is closed and replaced when durable or state changes.
	progress chan struct{}
	// wake tells the writer that a caller waits for a write.
	wake  chan struct{}
	stats StoreStats

	// ready holds the result of journal.serving, which says whether the ledger can serve requests,
	// for readers that do not hold the lock.
	ready    atomic.Bool
	wasReady chan struct{}
	// markReady closes wasReady. It can be called more than once.
	markReady func()
}

func newJournal(hasStore bool) *journal {
	j := &journal{
		on:       hasStore,
		loaded:   !hasStore,
		dirty:    noChanges(),
		progress: make(chan struct{}),
		wake:     make(chan struct{}, 1),
		wasReady: make(chan struct{}),
	}
	j.markReady = sync.OnceFunc(func() { close(j.wasReady) })
	if hasStore {
		j.enter(storeLoading)
	} else {
		j.enter(storeUp)
	}
	return j
}

// changed lists the leases, sessions, cooldowns and bans whose state in the store is out of date.
type changed struct {
	leases    map[*record]leaseEnd
	sessions  map[keyName]struct{}
	cooldowns map[cooldownName]*cooldown
	bans      map[*account]struct{}
}

// leaseEnd says how and when a lease has ended early. It is zero for a lease that is live or has
// expired, because the stored expiry time already shows that a lease has expired.
type leaseEnd struct {
	how ending
	at  time.Time
}

type cooldownName struct{ owner, target string }

func noChanges() changed {
	return changed{
		map[*record]leaseEnd{},
		map[keyName]struct{}{},
		map[cooldownName]*cooldown{},
		map[*account]struct{}{},
	}
}

func (c *changed) len() int { return len(c.leases) + len(c.sessions) + len(c.cooldowns) + len(c.bans) }

// add merges later changes into c. They replace the entries of c that have the same key.
func (c *changed) add(later changed) {
	maps.Copy(c.leases, later.leases)
	maps.Copy(c.sessions, later.sessions)
	maps.Copy(c.cooldowns, later.cooldowns)
	maps.Copy(c.bans, later.bans)
}

func (j *journal) lease(r *record) {
	if j.on {
		j.version++
		j.dirty.leases[r] = leaseEnd{}
		r.version = j.version
	}
}

func (j *journal) leaseEnded(r *record, how ending, at time.Time) {
	switch {
	case !j.on:
	case j.state == storeDown && !r.sent:
		delete(j.dirty.leases, r) // otherwise the journal would keep every lease granted during an outage
	case how != endExpired:
		j.version++
		j.dirty.leases[r] = leaseEnd{how, at}
	}
}

// session notes that the named session has changed: its lease has ended, which makes it dormant, or
// it has stopped being dormant.
func (j *journal) session(name keyName) {
	if j.on {
		j.version++
		j.dirty.sessions[name] = struct{}{}
	}
}

func (j *journal) cooldown(c *cooldown) {
	if j.on {
		j.version++
		j.dirty.cooldowns[cooldownName{c.owner.id, c.target}] = c
	}
}

func (j *journal) bans(a *account) {
	if j.on {
		j.version++
		j.dirty.bans[a] = struct{}{}
	}
}

// enter sets the state of the store, and wakes the callers that wait for a change.
func (j *journal) enter(state storeState) {
	j.state = state
	j.ready.Store(j.serving())
	if j.serving() {
		j.markReady()
	}
	j.announce()
}

func (j *journal) serving() bool { return j.state == storeUp || j.state == storeDown }

func (j *journal) announce() {
	close(j.progress)
	j.progress = make(chan struct{})
}

// withholds reports whether p has a cap and cannot be leased now, because the next leader would not
// know of the lease.
func (j *journal) withholds(p *fleet.Proxy) bool { return p.Cap > 0 && j.whyWithheld() != nil }

// whyWithheld returns why capped proxies cannot be leased now, or nil if they can.
func (j *journal) whyWithheld() error {
	switch {
	case j.termOver:
		return ErrCutOff
	case j.state == storeDown:
		return ErrStoreUnavailable
	}
	return nil
}

// progressToward returns nil if the store has saved every change up to version. Otherwise it wakes
// the writer, and returns a channel that is closed when the caller should ask again. mayGrant says
// whether a write can still be expected.
//
// Errors: ErrMayNotGrant, ErrStoreUnavailable.
func (j *journal) progressToward(version uint64, mayGrant func() bool) (<-chan struct{}, error) {
	switch {
	case j.durable >= version:
		return nil, nil
	case !mayGrant():
		return nil, ErrMayNotGrant
	case j.state == storeDown:
		return nil, ErrStoreUnavailable
	}

	select {
	case j.wake <- struct{}{}:
	default:
	}
	return j.progress, nil
}
