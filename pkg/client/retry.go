package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"
)

const (
	// patience is how long transient failures are retried: a response from a standby replica,
	// overload or a lost connection.
	patience = 10 * time.Second
	// The backoff between retries if the server sends no Retry-After. It starts at firstPause and
	// doubles up to maxPause, with jitter.
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
	// maxRetryAfter caps the Retry-After value that the client accepts from a server.
	maxRetryAfter = time.Hour
)

// do sends r until the response has the status wanted. It retries transient failures for the duration of
// patience, so r must be idempotent. It returns *APIError, *NoMatchError or an error from try.
func (c *Client) do(ctx context.Context, r call, wanted int) (*answer, error) {
	limit := c.o.clock.Now().Add(patience)
	var b backoff
	for {
		a, err := c.try(ctx, r)
		if err == nil {
			if a.status == wanted {
				return a, nil
			}
			err = a.failure()
		}

		switch {
		case ctx.Err() != nil:
			return nil, ended(ctx)
		case !transient(err):
			return nil, err
		}

		pause := b.next(err)
		if c.o.clock.Now().Add(pause).After(limit) {
			return nil, err
		}
		if err := c.pause(ctx, err, pause); err != nil {
			return nil, err
		}
	}
}

// pause waits for d before a retry. After a response from a standby replica it first closes idle
// connections, to force a new dial.
func (c *Client) pause(ctx context.Context, because error, d time.Duration) error {
	c.o.Logger.DebugContext(ctx, "trying again", "error", because, "pause", d)
	if errors.Is(because, ErrNotLeader) {
		// All idle connections may lead to the same standby.
		c.http.CloseIdleConnections()
	}
	return c.sleep(ctx, d)
}

// sleep waits for d. It returns an error if ctx ends first.
func (c *Client) sleep(ctx context.Context, d time.Duration) error {
	t := c.o.clock.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C():
		return nil
	case <-ctx.Done():
		return ended(ctx)
	}
}

// transient reports whether the same request may succeed a little later.
func transient(err error) bool {
	if api, ok := errors.AsType[*APIError](err); ok {
		switch {
		case api.Code == "not_leader", api.Code == "overloaded":
			return true
		case api.Code != "":
			return false
		}

		// Without an API error code, the response came from a reverse proxy. These statuses occur
		// while the server behind it restarts.
		switch api.Status {
		case http.StatusTooManyRequests, http.StatusBadGateway,
			http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return true
		}
		return false
	}

	var lost *transportError
	return errors.As(err, &lost)
}

// backoff computes exponentially growing delays between retries. Its zero value is ready to use.
type backoff struct{ tries int }

// next returns the delay before the next retry: the server's Retry-After plus up to 20%, or else
// 50% to 100% of the exponential backoff. The jitter keeps clients that were rejected at the same
// time from retrying at the same time.
func (b *backoff) next(err error) time.Duration {
	if after := retryAfterOf(err); after > 0 {
		return after + spread(after/5)
	}
	d := min(maxPause, firstPause<<min(b.tries, 10))
	b.tries++
	return d/2 + spread(d/2)
}

// spread returns a random duration from 0 up to most.
func spread(most time.Duration) time.Duration {
	if most <= 0 {
		return 0
	}
	return rand.N(most + 1) //nolint:gosec // the jitter only spreads load and need not be unpredictable
}

func retryAfterOf(err error) time.Duration {
	var api *APIError
	var none *NoMatchError
	switch {
	case errors.As(err, &api):
		return api.RetryAfter
	case errors.As(err, &none):
		return none.RetryAfter
	}
	return 0
}

// parseRetryAfter parses the Retry-After header as seconds or as a date, and returns 0 if it is neither.
// A date is compared with the response's Date header, or with now if there is no valid Date header.
func parseRetryAfter(h http.Header, now time.Time) time.Duration {
	value := h.Get("Retry-After")
	if value == "" {
		return 0
	}
	if n, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(n)*time.Second, maxRetryAfter)
	}

	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return min(max(0, at.Sub(now)), maxRetryAfter)
}
