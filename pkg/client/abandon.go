package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

const (
	// abandonTime is the timeout of a background cleanup. A lease that is not released in that time
	// expires after its TTL.
	abandonTime = 5 * time.Second
	// lingerTime is the part of abandonTime for which an abandoned request stays open. It is shorter,
	// because that request may occupy the only connection that the cleanup can use.
	lingerTime = 3 * time.Second
)

// inBackground runs f in a goroutine that Close waits for. The caller must itself be counted in
// c.wg, so that Add cannot race with Wait.
func (c *Client) inBackground(f func(ctx context.Context)) {
	c.wg.Go(func() {
		ctx, cancel := context.WithTimeout(c.alive, abandonTime)
		defer cancel()
		f(ctx)
	})
}

// flight is a request that can outlast the call that has sent it.
type flight struct {
	cancel context.CancelFunc
	// done is closed when the request has ended. answer and err are its result.
	done   chan struct{}
	answer *answer
	err    error
}

// launch sends r in a goroutine that Close waits for. The request has the values of ctx, but does
// not end with it. The caller must itself be counted in c.wg.
func (c *Client) launch(ctx context.Context, r call, token string) *flight {
	ctx, cancel := during(context.WithoutCancel(ctx), c.alive)
	f := &flight{cancel: cancel, done: make(chan struct{})}
	c.wg.Go(func() {
		defer close(f.done)
		defer cancel()
		f.answer, f.err = c.send(ctx, r, token)
	})
	return f
}

// endsWithin waits for up to d, or until ctx ends, and reports whether f has ended.
func (c *Client) endsWithin(ctx context.Context, f *flight, d time.Duration) bool {
	t := c.o.clock.NewTimer(d)
	defer t.Stop()
	select {
	case <-f.done:
		return true
	case <-t.C():
	case <-ctx.Done():
	}
	return false
}

// abandon makes sure that the server neither has nor will grant a lease for a, whose caller has
// given up.
func (a *acquisition) abandon(ctx context.Context) {
	f := a.unanswered
	if f == nil {
		a.withdraw(ctx)
		return
	}
	defer f.cancel()
	defer time.AfterFunc(lingerTime, f.cancel).Stop()

	// A withdrawal can overtake the request, so only the request's own response shows that the
	// server has finished with it.
	var b backoff
	a.withdraw(ctx)
	for !a.c.endsWithin(ctx, f, b.next(nil)) {
		if ctx.Err() != nil {
			return
		}
		a.withdraw(ctx)
	}

	switch {
	case f.err == nil && f.answer.status == http.StatusCreated:
		a.c.discardGrant(ctx, f.answer)
	case f.err != nil || !grantsNothing(f.answer.failure()):
		a.withdraw(ctx) // The server's response was lost.
	}
}

// grantsNothing reports whether err is the server's own rejection, and not that of a reverse proxy
// in front of it.
func grantsNothing(err error) bool {
	api, ok := errors.AsType[*APIError](err)
	return ok && api.Code != "" || errors.Is(err, ErrNoMatch)
}

// withdraw ends the wait of a's requests on the server, and releases a lease that they have got. It
// does both by repeating the request with the same idempotency key and no wait time, which is also
// the only way to learn the lease ID. An idempotency mismatch means that a lease exists for the
// original body. Resending that body then returns the lease at once.
func (a *acquisition) withdraw(ctx context.Context) {
	r := call{method: http.MethodPost, path: leasesPath, body: a.req.body(0), key: a.key}
	answer, err := a.c.do(ctx, r, http.StatusCreated)
	if errors.Is(err, ErrIdempotencyMismatch) {
		r.body = a.body
		answer, err = a.c.do(ctx, r, http.StatusCreated)
	}

	if err != nil {
		a.c.o.Logger.DebugContext(ctx, "no lease found to clean up", "error", err)
		return
	}
	a.c.discardGrant(ctx, answer)
}

// discardGrant releases the lease in a response. It decodes only the lease ID, so that the lease is
// released even if the rest of the response is invalid.
func (c *Client) discardGrant(ctx context.Context, granted *answer) {
	var w struct {
		LeaseID string `json:"leaseID"`
	}
	if json.Unmarshal(granted.body, &w) == nil && visible(w.LeaseID, maxIDBytes) {
		c.discard(ctx, w.LeaseID)
	}
}

// discard releases a lease that was never returned to the caller.
func (c *Client) discard(ctx context.Context, id string) {
	if _, err := c.do(ctx, call{method: http.MethodDelete, path: leasePath(id)}, http.StatusNoContent); err != nil {
		c.o.Logger.DebugContext(ctx, "could not release an unused lease; it will expire", "error", err)
	}
}

func leasePath(id string) string { return leasesPath + "/" + url.PathEscape(id) }
