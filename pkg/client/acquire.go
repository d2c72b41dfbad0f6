package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const leasesPath = "/v1/leases"

// Acquire leases a proxy and renews the lease until it is released or lost. It blocks while it waits for
// a free proxy (up to Request.Wait) and while it retries. A response from a standby replica, overload
// and lost connections are retried for 10 s, or for Wait if that is longer. Acquire honors the server's
// Retry-After, and gives up at once if that delay exceeds the remaining time.
//
// All requests of one call share an idempotency key, so a lost response never creates a second
// lease. If Acquire gives up without knowing the outcome of its last request, that request is
// withdrawn in the background, and any lease that it has created is released.
//
// It returns *NoMatchError if no proxy is free (without waiting if no proxy matches at all),
// *APIError for other rejections, the context's error, ErrClosed, ErrBadAnswer, or an error that
// names the invalid field of req.
func (c *Client) Acquire(ctx context.Context, req Request) (*Lease, error) {
	req, err := req.checked()
	if err != nil {
		return nil, err
	}
	if !c.enter() {
		return nil, ErrClosed
	}
	defer c.leave()

	if err := ctx.Err(); err != nil {
		return nil, err
	}

	ctx, cancel := during(ctx, c.open)
	defer cancel()

	a := &acquisition{c: c, req: req, key: rand.Text(), start: c.o.clock.Now()}
	l, err := a.run(ctx)
	// A session's lease is shared, so other clients may be using it.
	if err != nil && a.unsure && req.Session == "" {
		c.inBackground(a.abandon)
	}
	return l, err
}

// acquisition holds the state of one Acquire call across its retries.
type acquisition struct {
	c     *Client
	req   Request
	key   string
	start time.Time

	// body is the body of the last request, and slice is how long that body asks the server to wait
	// for a free proxy.
	body  []byte
	slice time.Duration
	// unsure is true if the server may have granted a lease under key without the client seeing the
	// response. The server ties the idempotency key to the request body, so body must not change
	// while unsure is true.
	unsure bool
	// unanswered is the request that was under way when the caller gave up, or nil.
	unanswered *flight
	// since is the earliest time at which the server can have granted the lease. The lease's expiry
	// is counted from it.
	since time.Time
}

func (a *acquisition) run(ctx context.Context) (*Lease, error) {
	var b backoff
	for {
		l, err := a.try(ctx)
		if err == nil {
			return l, nil
		}
		if ctx.Err() != nil {
			return nil, a.interrupted(ctx, err)
		}

		limit := a.start.Add(a.req.Wait)
		var none *NoMatchError
		switch {
		case errors.As(err, &none):
			if none.Considered == 0 && none.RetryAfter == 0 {
				return nil, err
			}
		case transient(err), errors.Is(err, ErrEpochChanged), lost(err):
			limit = a.start.Add(max(a.req.Wait, patience))
		default:
			return nil, err
		}

		pause := b.next(err)
		if a.c.o.clock.Now().Add(pause).After(limit) {
			return nil, err
		}
		if a.c.pause(ctx, err, pause) != nil {
			return nil, a.interrupted(ctx, err)
		}
	}
}

// interrupted returns the reason why ctx ended, together with the error of the last request.
func (a *acquisition) interrupted(ctx context.Context, last error) error {
	why := ended(ctx)
	if errors.Is(last, why) {
		return why
	}
	return fmt.Errorf("%w (the last try: %w)", why, last)
}

// try sends one lease request, and records in a.unsure whether the server may have granted a lease
// that the client has not seen.
func (a *acquisition) try(ctx context.Context) (*Lease, error) {
	now := a.c.o.clock.Now()
	left := max(0, a.req.Wait-now.Sub(a.start))
	if !a.unsure {
		a.slice = min(left, maxSlice).Round(time.Second)
		a.body, a.since = a.req.body(a.slice), now
	}

	before := a.unsure
	a.unsure = true
	r := call{method: http.MethodPost, path: leasesPath, body: a.body, key: a.key, extra: min(a.slice, left)}
	answer, err := a.c.withToken(ctx, func(token string) (*answer, error) { return a.send(ctx, r, token) })
	if err != nil {
		a.unsure = before || mayHaveArrived(err)
		return nil, err
	}
	if answer.status == http.StatusCreated {
		return a.take(ctx, answer)
	}

	err = answer.failure()
	var api *APIError
	switch {
	case errors.Is(err, ErrNoMatch):
		// The server looks up the idempotency key before it looks for a proxy, so no lease exists
		// under this key.
		a.unsure = false
	case errors.As(err, &api) && api.Code != "":
		// This request created no lease, but it says nothing about the outcome of earlier requests.
		a.unsure = before
	}
	return nil, err
}

// send is like Client.send, but leaves the request open for abandon if ctx ends first. Closing the
// connection would not stop the server from granting a lease, but only hide that lease.
func (a *acquisition) send(ctx context.Context, r call, token string) (*answer, error) {
	if a.req.Session != "" { // Acquire does not abandon it.
		return a.c.send(ctx, r, token)
	}

	f := a.c.launch(ctx, r, token)
	select {
	case <-f.done:
		return f.answer, f.err
	case <-ctx.Done():
		a.unanswered = f
		return nil, &transportError{ended(ctx)}
	}
}

// mayHaveArrived reports whether the server may have got the request that failed with err.
func mayHaveArrived(err error) bool {
	var lost *transportError
	return errors.Is(err, ErrBadAnswer) || (errors.As(err, &lost) && !dialling(err))
}

// take builds a Lease from the server's response and starts renewing it.
func (a *acquisition) take(ctx context.Context, answer *answer) (*Lease, error) {
	g, err := answer.grant()
	if err != nil {
		return nil, err
	}
	if g.ttl == 0 {
		return nil, wrong("ttlSeconds", "is 0")
	}

	a.unsure = false
	a.c.observe(g.epoch, answer.number)
	l := newLease(a.c, g, a.req, a.since)
	if err = l.confirm(ctx); err == nil {
		err = a.c.register(l)
	}

	if err != nil {
		a.c.inBackground(func(ctx context.Context) { a.c.discard(ctx, g.id) })
		return nil, err
	}
	return l, nil
}
