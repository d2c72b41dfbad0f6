package operatorclient

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// When the leading operator stops responding, a new watch hangs like the previous watch for as long
// as the Service still routes to that leader. The next leader acknowledges bans at once, so the
// gateway must not wait for the hanging watch to time out, and pings for a successor instead.
// Shortening the watch's timeout is no solution, because the snapshot of a busy operator would then
// never arrive.

// pingInterval is the time between two pings that look for a new leading operator. It is also the
// timeout of each ping.
const pingInterval = 300 * time.Millisecond

var errSuccessor = errors.New("the operator responds again on new connections")

// lookForSuccessor pings the operator in the background, and calls found as soon as an operator
// responds. The returned function stop cancels the pings, and waits until they have ended.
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
		if c.ping(ctx) {
			return nil
		}
	}
}

// ping reports whether an operator responds in time.
func (c *Client) ping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingInterval)
	defer cancel()
	// The ping uses c.leases, because calls to the unresponsive leader may occupy all of the few
	// connections of c.control.
	resp, err := c.send(ctx, c.leases, http.MethodGet, "/healthz", nil)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
