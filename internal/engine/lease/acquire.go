package lease

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Acquire leases the best proxy that matches the request. Picking the proxy, checking it and
// recording the lease are one critical section: no other grant, release, report or withdrawal
// happens between them.
//
// If no proxy is free, Acquire waits for up to Request.Wait, behind every earlier request that could use
// the same proxy. Waiting needs Start to be running. Acquire gives up when ctx ends, and then holds no
// lease. The error is then ctx's error, joined with a *NoMatchError if no proxy is free.
//
// A request that repeats an idempotency key gets the lease that the key got before, if that lease
// is still live. If the repetition does not wait, it also ends the wait of the earlier requests
// with that key, which fail with context.Canceled.
//
// Errors: *NoMatchError, ErrOverloaded, ErrMayNotGrant, ErrTTL, ErrKeyReused, ErrProxyGone (of the
// earlier lease), ErrSessionMismatch, ErrSessionLost, ErrStoreUnavailable, ctx's error.
func (l *Ledger) Acquire(ctx context.Context, req Request) (Lease, error) {
	if req.TTL <= 0 {
		return Lease{}, ErrTTL
	}
	if req.Prefer == "" {
		req.Prefer = PreferLatency
	}

	a := acquisition{ledger: l}
	result := a.start(req)
	if noMatch, refused := errors.AsType[*NoMatchError](result.err); refused {
		l.o.OnShortage(req.filter())
		if !noMatch.Temporary() { // CountryHint scans the fleet, so it is called outside the ledger's lock.
			noMatch.CountryHint = l.o.Fleet.CountryHint(req.filter())
		}
	}

	if a.waiter != nil {
		done := l.o.OnWait(req.filter())
		result = a.await(ctx)
		done()
	}

	result = a.acknowledge(ctx, result)
	if result.err == nil {
		l.o.OnUse(result.lease.Proxy)
	}
	return result.lease, result.err
}

// acquisition holds the state of one call of Acquire. Each of its steps takes the ledger's lock,
// and it does not hold the lock while it waits.
type acquisition struct {
	ledger *Ledger
	claim  claim
	// waiter is set if the request has joined the queue.
	waiter *waiter
}

// start grants or refuses req. If waiting can help, it also puts req into the queue.
func (a *acquisition) start(req Request) outcome {
	l, c := a.ledger, &a.claim
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	*c = l.granter.claimOf(req, now)
	l.waiters.withdrawEarlier(c)
	result := l.granter.acquire(c, now)
	if refused, ok := errors.AsType[*NoMatchError](result.err); !ok || !refused.Temporary() {
		return result
	}

	if c.Wait > 0 {
		if l.waiters.closed {
			return outcome{err: ErrMayNotGrant}
		}
		a.waiter = l.waiters.join(c, l.roster.picker.ClassName(c.class()), l.o.Fleet.Fewest)
	}

	if a.waiter != nil {
		l.demand.noteWaiting(c.need())
	} else {
		l.demand.noteRefused(c.class(), now)
	}
	return result
}

// await blocks until the queued request is served, its wait is over or ctx ends.
func (a *acquisition) await(ctx context.Context) outcome {
	timer := a.ledger.o.Clock.NewTimer(a.claim.Wait)
	defer timer.Stop()

	select {
	case result := <-a.waiter.done:
		if !errors.Is(result.err, errDisplaced) {
			return result
		}
	case <-ctx.Done():
		return outcome{err: a.giveUp(ctx.Err())}
	case <-timer.C():
	}
	return a.lastTry()
}

// lastTry takes the request out of the queue. Unless the request has already been served, lastTry
// then tries once more to grant it, without waiting.
func (a *acquisition) lastTry() outcome {
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	l.waiters.leave(a.waiter)
	if result, served := a.waiter.served(); served {
		return result
	}
	return l.granter.acquire(&a.claim, now)
}

// giveUp takes the request out of the queue, and gives back a lease that was granted to it meanwhile.
func (a *acquisition) giveUp(because error) error {
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	l.waiters.leave(a.waiter)
	if result, served := a.waiter.served(); served {
		a.giveBack(result.lease.ID, now)
	}
	if best, refusal := l.roster.pick(a.claim.query(), nil, now); best == nil {
		return errors.Join(because, l.granter.noMatch(&a.claim, refusal, now))
	}
	return because
}

// giveBack ends a lease that was granted but will not reach the client. It keeps the lease if the
// client can ask for it again by its idempotency key or session. The ledger's lock is held.
func (a *acquisition) giveBack(id string, now time.Time) {
	l := a.ledger
	if r := l.leases.byID[id]; r != nil && a.claim.keyName() == (keyName{}) {
		l.leases.end(r, endReleased, now)
		l.granter.serve(now)
	}
}

// acknowledge delays returning a granted lease until the store has saved it. If the request was
// refused because proxies with a cap cannot be leased now, such as while the store is down, it
// replaces the refusal with that reason.
func (a *acquisition) acknowledge(ctx context.Context, result outcome) outcome {
	l := a.ledger
	if result.err != nil {
		if refused, ok := errors.AsType[*NoMatchError](result.err); ok && ctx.Err() == nil {
			return outcome{err: cmp.Or(a.whyWithheld(refused), result.err)}
		}
		return result
	}

	err := l.awaitStore(ctx, result.lease.version, durabilityOn(result.lease.Proxy))
	if err == nil {
		return result
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	a.giveBack(result.lease.ID, l.begin())
	return outcome{err: err}
}

// whyWithheld returns why proxies with a cap cannot be leased now, if such a proxy is among the
// proxies that matched the refused request. Otherwise it returns nil.
func (a *acquisition) whyWithheld(refused *NoMatchError) error {
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()

	reason := l.journal.whyWithheld()
	if reason == nil {
		return nil
	}

	uncapped := a.claim.query()
	uncapped.Uncapped = true
	best, refusal := l.roster.pick(uncapped, nil, l.begin())
	if best == nil && refusal.Considered < refused.Considered {
		return reason
	}
	return nil
}
