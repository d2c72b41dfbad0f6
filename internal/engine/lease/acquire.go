package lease

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Acquire leases the best proxy that matches the request. Pick, check and record are one critical section: no other
// grant, release, report or withdrawal falls between them. When none is free it waits for one for up to Request.Wait,
// behind everybody who has waited longer for a proxy that would do for both; it needs Start to be running for that. It
// gives up when ctx ends, and then holds no lease; the error is ctx's and, where nothing is free, says so too.
//
// A request with a key whose earlier answer was a lease that is still live gets that lease again.
//
// Errors: *NoMatchError, ErrOverloaded, ErrMayNotGrant, ErrTTL, ErrKeyReused, ErrProxyGone (of the earlier lease),
// ErrSessionMismatch, ErrSessionLost, ErrStoreUnavailable, ctx's error.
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
		if !noMatch.Temporary() { // The hint goes through the fleet, so it is made outside the ledger's lock.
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

// acquisition is one call of Acquire. Each of its steps takes the ledger's lock, and it holds none while it waits.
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

// lastTry ends the wait with what there is now.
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

// giveUp leaves the queue, and gives back a lease that was granted meanwhile.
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

// giveBack ends a lease that the client will not learn of, unless it can ask for it again by its key or session. The ledger's lock is held.
func (a *acquisition) giveBack(id string, now time.Time) {
	l := a.ledger
	if r := l.leases.byID[id]; r != nil && a.claim.keyName() == (keyName{}) {
		l.leases.end(r, endReleased, now)
		l.granter.serve(now)
	}
}

// acknowledge holds back a lease until the store has it, and gives a refusal its real reason if capped proxies are withheld.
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

// whyWithheld returns why capped proxies are withheld, if one of them is among those that were refused. Otherwise it returns nil.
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
