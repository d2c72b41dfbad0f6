package lease

import (
	"context"
	"time"
)

// Get returns the live lease id of principal.
//
// Errors: ErrUnknownLease, ErrExpired, ErrProxyGone.
func (l *Ledger) Get(id, principal string) (Lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, p, err := l.leases.find(id, principal, l.begin())
	if err != nil {
		return Lease{}, err
	}
	return r.lease(p), nil
}

// Renew sets the lease id of principal to expire ttl from now. The expiry never passes Start +
// Options.MaxLifetime, so a longer ttl is cut; the returned lease has the TTL that was granted. A
// ttl that is shorter than the remaining time shortens the lease.
//
// Errors: ErrUnknownLease, ErrExpired, ErrProxyGone, ErrDraining, ErrMayNotGrant, ErrTTL,
// ErrStoreUnavailable, ctx's error.
func (l *Ledger) Renew(ctx context.Context, id, principal string, ttl time.Duration) (Lease, error) {
	if ttl <= 0 {
		return Lease{}, ErrTTL
	}

	var renewed Lease
	version, err := l.update(func(now time.Time) error {
		r, p, err := l.leases.find(id, principal, now)
		switch {
		case err != nil:
			return err
		case r.account.withdrawn || p.Draining || p.Deleting:
			return ErrDraining
		case l.journal.withholds(p):
			return l.journal.whyWithheld()
		}

		l.leases.setTTL(r, ttl, now)
		renewed = r.lease(p)
		return nil
	})
	if err == nil {
		err = l.awaitStore(ctx, version, durabilityOn(renewed.Proxy))
	}

	if err != nil {
		return Lease{}, err
	}
	l.o.OnUse(renewed.Proxy)
	return renewed, nil
}

// Release ends the lease id of principal. Releasing a lease that is unknown, belongs to another
// principal or has already ended changes nothing and is no error. The only error is ErrMayNotGrant.
// Release does not wait for the store, because a lost release only delays the reuse of a slot.
func (l *Ledger) Release(id, principal string) error {
	_, err := l.update(func(now time.Time) error {
		if r := l.leases.owned(id, principal); r != nil {
			l.leases.retire(r, cutConnections, now)
		}
		return nil
	})
	return err
}

// SessionLease returns the ID of the current or last lease of a session, for Get and Report. It
// returns "" for an unknown session.
func (l *Ledger) SessionLease(principal, id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	if s := l.sessions.byName[sessionName(principal, id)]; s != nil {
		return s.lastID
	}
	return ""
}

// EndSession ends a session, and has gateways close its connections. The next use of the session gets
// another proxy, if one is free and is not of a higher tier. Ending an unknown session changes nothing.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) EndSession(ctx context.Context, principal, id string) error {
	return l.commit(ctx, func(now time.Time) error {
		s := l.sessions.byName[sessionName(principal, id)]
		switch {
		case s == nil:
		case s.lease != nil:
			l.leases.retire(s.lease, cutConnections, now)
		default:
			l.sessions.endDormant(s)
		}
		return nil
	})
}
