package lease

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// storeState is how the ledger stands with its store.
type storeState uint8

const (
	// storeUp is also the state of a ledger without a store.
	storeUp storeState = iota
	// storeLoading lasts until the store is loaded or the first series of attempts has failed. Nothing is granted.
	storeLoading
	// storeDown withholds capped proxies. Everything else goes on from memory.
	storeDown
	// storeClosed follows a takeover or the end of Start. Nothing is granted.
	storeClosed
)

// journal tracks what the store does not have yet. It notes which things have changed, and a batch has their state as of one instant.
// Batches are written one after the other, so the store never has a grant without the release that made room for it. The ledger's
// mutex guards it.
type journal struct {
	// on is false without a store, and while stored entries are being restored.
	on    bool
	state storeState
	// loaded says that the ledger knows what the store had.
	loaded bool
	// termOver says that another ledger may be granting and relies on this one to stop, as of the
	// start of the current operation.
	termOver bool
	dirty    changed
	// version counts the changes, and durable is the last that the store has.
	version, durable uint64
	// progress is closed and replaced when durable or state changes. wake tells the writer that somebody waits.
	progress, wake chan struct{}
	stats          StoreStats

	// ready mirrors serving for readers without the lock. markReady closes wasReady.
	ready     atomic.Bool
	wasReady  chan struct{}
	markReady func()
}

func newJournal(hasStore bool) *journal {
	j := &journal{on: hasStore, loaded: !hasStore, dirty: noChanges(), progress: make(chan struct{}), wake: make(chan struct{}, 1), wasReady: make(chan struct{})}
	j.markReady = sync.OnceFunc(func() { close(j.wasReady) })
	if hasStore {
		j.enter(storeLoading)
	} else {
		j.enter(storeUp)
	}
	return j
}

// changed are things whose stored state is out of date.
type changed struct {
	leases    map[*record]leaseEnd
	sessions  map[keyName]struct{}
	cooldowns map[cooldownName]*cooldown
	bans      map[*account]struct{}
}

// leaseEnd is zero for a lease that is live or has expired. The stored expiry says enough about the latter.
type leaseEnd struct {
	how ending
	at  time.Time
}

type cooldownName struct{ owner, target string }

func noChanges() changed {
	return changed{map[*record]leaseEnd{}, map[keyName]struct{}{}, map[cooldownName]*cooldown{}, map[*account]struct{}{}}
}

func (c *changed) len() int { return len(c.leases) + len(c.sessions) + len(c.cooldowns) + len(c.bans) }

// add lays later changes over c.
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
		delete(j.dirty.leases, r) // otherwise an outage would keep every lease that was ever granted during it
	case how != endExpired:
		j.version++
		j.dirty.leases[r] = leaseEnd{how, at}
	}
}

// session notes a session that has become dormant, or is no longer.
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

// enter changes the state.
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

// withholds reports whether p cannot be leased because a successor would not know of the lease.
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

// progressToward returns nil if the store has every change up to version. Otherwise it asks the writer to write, and returns a channel
// that is closed when the caller should ask again. mayGrant says whether a write can still be expected.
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
