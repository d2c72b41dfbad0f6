package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// abandonTime is the timeout of a background cleanup. A lease that is not released in that time
// expires after its TTL.
const abandonTime = 5 * time.Second

// inBackground runs f in a goroutine that Close waits for. The caller must itself be counted in
// c.wg, so that Add cannot race with Wait.
func (c *Client) inBackground(f func(ctx context.Context)) {
	c.wg.Add(1)
	go func() {
		defer c.wg.Done()
		ctx, cancel := context.WithTimeout(c.alive, abandonTime)
		defer cancel()
		f(ctx)
	}()
}

// abandon releases a lease that the server may have granted to a, but whose response was lost. The
// only way to learn the lease ID is to repeat the request with the same idempotency key, so abandon
// repeats it with no wait time and releases any lease that it gets. An idempotency mismatch means
// that a lease exists for the original body. Resending that body then returns the lease at once.
func (c *Client) abandon(ctx context.Context, a *acquisition) {
	if a.req.Session != "" {
		return // a session's lease is shared, so other clients may be using it
	}

	r := call{method: http.MethodPost, path: leasesPath, body: a.req.body(0), key: a.key}
	answer, err := c.do(ctx, r, http.StatusCreated)
	if errors.Is(err, ErrIdempotencyMismatch) {
		r.body = a.body
		answer, err = c.do(ctx, r, http.StatusCreated)
	}

	if err != nil {
		c.o.Logger.DebugContext(ctx, "no lease found to clean up", "error", err)
		return
	}

	// Decode only the lease ID, so that the lease is released even if the rest of the response is
	// invalid.
	var w struct {
		LeaseID string `json:"leaseID"`
	}
	if json.Unmarshal(answer.body, &w) == nil && visible(w.LeaseID, maxIDBytes) {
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
