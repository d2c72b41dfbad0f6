package operatorclient

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// A new watch hangs like the last one for as long as the Service still leads to a silent leader. Its successor acknowledges bans at once,
// so the gateway must not wait for that watch's timeout. A shorter timeout would never let the snapshot of a busy operator arrive.

// pingInterval is the time between two requests that look for a successor, and the timeout of each.
const pingInterval = 300 * time.Millisecond

var errSuccessor = errors.New("the operator responds again on new connections")

// lookForSuccessor calls found as soon as an operator responds. stop ends the search, and waits for its end.
func (c *Client) lookForSuccessor(ctx context.Context, found func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c.pingUntilResponse(ctx) == nil {
			found()
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func (c *Client) pingUntilResponse(ctx context.Context) error {
	ticker := time.NewTicker(pingInterval) //nolint:forbidigo // a network timeout, like those of the transport
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
		if c.ping(ctx) == nil {
			return nil
		}
	}
}

func (c *Client) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingInterval)
	defer cancel()
	// Calls to the silent leader may hold all of the few connections of c.control.
	body, err := c.do(ctx, c.leases, http.MethodGet, "/healthz", nil)
	if err != nil {
		return err
	}
	return body.Close()
}
