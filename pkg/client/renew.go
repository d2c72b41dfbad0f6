package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// Lower bounds for the timeout of a renewal request and for the delay between retries. They apply
// even if the lease is about to expire.
const (
	minRenewTime  = 250 * time.Millisecond
	minRenewPause = 20 * time.Millisecond
)

type wireTTL struct {
	TTLSeconds int64 `json:"ttlSeconds,omitempty"`
}

// keep renews the lease repeatedly until the lease ends, can no longer be renewed, or ctx is canceled.
func (l *Lease) keep(ctx context.Context) {
	for l.c.sleep(ctx, l.untilRenewal()) == nil && l.renew(ctx) {
	}
}

// untilRenewal returns the delay before the next renewal: half of the remaining time, minus a
// jitter of up to a tenth. The jitter spreads out the renewals of leases that were granted
// together, and the other half of the time is left for retries.
func (l *Lease) untilRenewal() time.Duration {
	left := l.left()
	return left/2 - spread(left/10)
}

func (l *Lease) left() time.Duration { return max(0, l.ExpiresAt().Sub(l.c.o.clock.Now())) }

// renew retries one renewal until the server accepts or finally rejects it, or the lease expires
// and cancels ctx. It reports whether the lease should be renewed again later.
func (l *Lease) renew(ctx context.Context) bool {
	var b backoff
	for {
		more, err := l.renewOnce(ctx)
		switch {
		case err == nil:
			return more
		case ctx.Err() != nil:
			return false
		case lost(err):
			l.lose(reason(err))
			return false
		case !worthRenewing(err):
			l.c.o.Logger.Info("lease can no longer be renewed", "lease", l, "error", err)
			l.mu.Lock()
			l.closeEnding()
			l.mu.Unlock()
			return false
		}

		l.c.o.Logger.Warn("lease renewal failed; retrying", "lease", l, "error", err)
		// Cap the delay, even if the server's Retry-After is longer, so that there is another try
		// before the lease expires.
		pause := min(b.next(err), max(l.left()/4, minRenewPause))
		if l.c.pause(ctx, err, pause) != nil {
			return false
		}
	}
}

// renewOnce sends one renewal request. more is false if the server granted a shorter TTL than at
// first, which means that the lease has reached its maximum lifetime.
func (l *Lease) renewOnce(ctx context.Context) (more bool, err error) {
	a, err := l.c.try(ctx, call{
		method: http.MethodPost, path: leasePath(l.id) + "/renew",
		body:   encode(wireTTL{int64(l.req.TTL / time.Second)}),
		within: max(l.left()/2, minRenewTime),
	})
	if err != nil {
		return false, err
	}
	if a.status != http.StatusOK {
		return false, a.failure()
	}

	g, err := a.grant()
	if err != nil {
		return false, err
	}

	l.c.observe(g.epoch, a.number)
	switch {
	case g.epoch != l.epoch:
		return false, ErrEpochChanged
	case g.id != l.id:
		return false, wrong("leaseID", "does not match the renewed lease")
	}
	return l.extend(g, a.at), nil
}

func (l *Lease) extend(g grant, sent time.Time) (more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.err != nil {
		return false
	}

	l.proxy, l.url = g.proxy, g.proxy.proxyURL()
	// Never move the expiry back. Near the lease's maximum lifetime, the server rounds the
	// remaining time down to whole seconds.
	if until := sent.Add(g.ttl); until.After(l.expires) {
		l.expires = until
	}
	if l.cancel != nil {
		l.armExpiry()
	}

	if g.ttl < l.given {
		l.closeEnding()
		return false
	}
	return true
}

// confirm renews a new lease before Acquire returns it, if more than half of its TTL may already
// have passed. That happens when the lease was granted at an unknown time during a long wait, or to
// a request whose response was lost.
func (l *Lease) confirm(ctx context.Context) error {
	var b backoff
	for limit := l.c.o.clock.Now().Add(patience); l.left() < l.given/2; {
		_, err := l.renewOnce(ctx)
		switch {
		case err == nil, ctx.Err() == nil && !lost(err) && l.left() > l.given/8:
			// The renewal succeeded, or enough time remains for the background renewal to retry it.
			return nil
		case ctx.Err() != nil:
			return ended(ctx)
		case !transient(err):
			return err
		}

		pause := b.next(err)
		if l.c.o.clock.Now().Add(pause).After(limit) {
			return err
		}
		if err := l.c.pause(ctx, err, pause); err != nil {
			return err
		}
	}
	return nil
}

// lost reports whether err says that the lease is over.
func lost(err error) bool { return reason(err) != nil }

func reason(err error) error {
	for _, why := range []error{ErrUnknownLease, ErrExpired, ErrProxyGone, ErrEpochChanged} {
		if errors.Is(err, why) {
			return why
		}
	}
	return nil
}

// worthRenewing reports whether a failed renewal may succeed later. After a 401 the token may be
// about to be rotated, and a malformed response may come from a load balancer while the server is
// down. Transient and internal errors are retried too. Other rejections are final.
func worthRenewing(err error) bool {
	var api *APIError
	return !errors.As(err, &api) || transient(err) || api.Code == "" ||
		errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrInternal)
}
