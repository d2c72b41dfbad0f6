package lease

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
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
	dirty  changed
	// version counts the changes, and durable is the last that the store has.
	version, durable uint64
	// progress is closed and replaced when durable or state changes. wake tells the writer that somebody waits.
	progress, wake chan struct{}
	stats          StoreStats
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
		j.dirty.leases[r], r.version = leaseEnd{}, j.version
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

// dropExpiredChanges keeps the journal bounded while the store is unreachable. l.mu is held.
func (l *Ledger) dropExpiredChanges(now time.Time) {
	dirty, cutoff := &l.journal.dirty, now.Add(-l.o.CooldownWindow)
	maps.DeleteFunc(dirty.leases, func(r *record, _ leaseEnd) bool { return r.expires.Before(cutoff) })
	maps.DeleteFunc(dirty.sessions, func(name keyName, _ struct{}) bool { return l.sessions[name] == nil })
	maps.DeleteFunc(dirty.cooldowns, func(_ cooldownName, c *cooldown) bool { return c.until.Before(now) })
	maps.DeleteFunc(dirty.bans, func(a *account, _ struct{}) bool { return l.accounts[a.key] != a })
}

func (j *journal) serving() bool { return j.state == storeUp || j.state == storeDown }

func (j *journal) announce() {
	close(j.progress)
	j.progress = make(chan struct{})
}

// withholds reports whether p cannot be leased because a successor would not know of the lease.
func (j *journal) withholds(p *fleet.Proxy) bool { return p.Cap > 0 && j.state == storeDown }

// awaitStore waits until the store has every change up to version, or cannot be reached. It returns ErrStoreUnavailable in the latter
// case, ErrMayNotGrant or ctx's error. l.mu is held, and is released while it waits.
func (l *Ledger) awaitStore(ctx context.Context, version uint64) error {
	j := &l.journal
	for j.durable < version {
		switch {
		case !l.o.MayGrant():
			return ErrMayNotGrant
		case j.state == storeDown:
			return ErrStoreUnavailable
		case ctx.Err() != nil:
			return ctx.Err()
		}
		select {
		case j.wake <- struct{}{}:
		default:
		}
		progress := j.progress
		l.mu.Unlock()
		select {
		case <-progress:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
	return nil
}

// commit is awaitStore for all changes so far. Unless they concern a cap, they stand even if the store cannot be reached. l.mu is held.
func (l *Ledger) commit(ctx context.Context, capped bool) error {
	return excused(l.awaitStore(ctx, l.journal.version), capped)
}

func excused(err error, capped bool) error {
	if errors.Is(err, ErrStoreUnavailable) && !capped {
		return nil
	}
	return err
}

// acknowledge holds back the outcome of Acquire until the store has it.
func (l *Ledger) acknowledge(ctx context.Context, req Request, lease Lease, err error) (Lease, error) {
	if l.o.Store == nil {
		return lease, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var refused *NoMatchError
	if errors.As(err, &refused) && ctx.Err() == nil && l.journal.state == storeDown && l.cappedMatch(req.Query, refused) {
		return Lease{}, ErrStoreUnavailable
	}
	if err != nil {
		return lease, err
	}
	if err = excused(l.awaitStore(ctx, lease.version), lease.Proxy.Cap > 0); err == nil {
		return lease, nil
	}
	// Nobody has learnt of the lease. Only a request with a key can ask for it again.
	if r := l.leases[lease.ID]; r != nil && req.keyName() == (keyName{}) {
		now := l.begin()
		if l.leases[lease.ID] == r {
			l.end(r, endReleased, now)
			l.serve(now)
		}
	}
	return Lease{}, err
}

// cappedMatch reports whether a capped proxy is among those that were refused for q. l.mu is held.
func (l *Ledger) cappedMatch(q Query, refused *NoMatchError) bool {
	q.uncapped = true
	_, uncapped := l.pick(q, l.begin())
	return uncapped != nil && uncapped.Considered < refused.Considered
}
