package operatorclient

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// watchTimeout is how long a watch (the stream of the operator's updates) may deliver no data
	// before it is given up.
	watchTimeout = 5 * gatewayapi.Heartbeat
	// maxSnapshotTimeout is the upper limit of the snapshot timeout, which is how long a watch may
	// deliver no data before its first snapshot is complete. The snapshot timeout doubles each time
	// it expires, because a slow operator would otherwise begin its snapshot again and again.
	maxSnapshotTimeout  = 16 * watchTimeout
	firstReconnectDelay = 50 * time.Millisecond
	// maxReconnectDelay is the longest delay before a new watch. It is short because a newly
	// elected operator acknowledges bans without waiting for gateways that have not connected to it
	// yet.
	maxReconnectDelay = 400 * time.Millisecond
)

var (
	errSilent    = errors.New("the operator stopped sending updates")
	errReconnect = errors.New("the operator has asked for a new connection")
)

// Follow keeps a watch open until ctx ends. It passes each update to apply, and calls lost whenever
// a watch has ended or could not begin.
func (c *Client) Follow(ctx context.Context, apply func(u *gatewayapi.Update, snapshot bool), lost func()) {
	logged := ""
	wasSilent, snapshotTimeout := false, watchTimeout
	epoch := "" // The epoch of the operator to which the gateway is connected.
	reconnects := backoff.Doubling{First: firstReconnectDelay, Limit: maxReconnectDelay}
	for delay := firstReconnectDelay; ; delay = reconnects.Next(delay) {
		err := c.watch(ctx, wasSilent, snapshotTimeout, func(u *gatewayapi.Update, snapshot bool) {
			apply(u, snapshot)
			if snapshot {
				if u.Epoch != epoch {
					c.log.Info("connected to the operator", "proxies", len(u.Proxies), "epoch", u.Epoch)
				}
				epoch = u.Epoch
				logged = ""
				snapshotTimeout = watchTimeout
				delay = firstReconnectDelay
			}
		})
		if errors.Is(err, errReconnect) {
			c.Close() // The Service may route to another replica of the operator by now.
			continue
		}

		if epoch == "" && errors.Is(err, errSilent) {
			snapshotTimeout = backoff.Doubling{First: watchTimeout, Limit: maxSnapshotTimeout}.Next(snapshotTimeout)
		}
		epoch = ""
		lost()
		c.waiting.endAll()
		if ctx.Err() != nil {
			return
		}

		wasSilent = errors.Is(err, errSilent) || os.IsTimeout(err)
		if wasSilent || errors.Is(err, errSuccessor) {
			delay = firstReconnectDelay
		}

		if err.Error() != logged {
			logged = err.Error()
			c.log.Error(err, "not connected to the operator; retrying")
		}

		// The client's idle connections may go to a replica of the operator that is no longer the
		// leader.
		c.Close()
		timer := c.clock.NewTimer(delay/2 + rand.N(delay/2)) //nolint:gosec // spreads reconnections
		select {
		case <-timer.C():
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

// watch passes updates to apply until the stream fails or ctx ends. wasSilent says that the
// previous watch has timed out.
func (c *Client) watch(
	ctx context.Context,
	wasSilent bool,
	snapshotTimeout time.Duration,
	apply func(u *gatewayapi.Update, snapshot bool),
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(snapshotTimeout, func() { cancel(errSilent) }) //nolint:forbidigo // a network timeout, like those of the transport
	defer silence.Stop()
	stopLooking := func() {}
	if wasSilent {
		stopLooking = c.lookForSuccessor(ctx, func() { cancel(errSuccessor) })
	}
	body, err := c.do(ctx, c.control, http.MethodGet, gatewayapi.WatchPath, nil)
	stopLooking()
	mismatch, _ := errors.AsType[*mismatchError](err)
	c.mismatch.Store(mismatch)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer func() { _ = body.Close() }()

	stream := &timedReader{Reader: body, silence: silence, timeout: snapshotTimeout}
	decoder := jsontext.NewDecoder(stream)
	for snapshot := true; ; snapshot = false {
		var u gatewayapi.Update
		if err := json.UnmarshalDecode(decoder, &u); err != nil || u.Epoch == "" || snapshot && u.Settings == nil {
			// The decoder's error is left out, because it can quote a password.
			return errors.Join(errors.New("the stream of updates ended or is not valid"), context.Cause(ctx))
		}

		stream.timeout = watchTimeout
		apply(&u, snapshot)
		if u.Reconnect {
			return errReconnect
		}
	}
}

// timedReader is a reader whose timer, silence, runs only while Read waits for data. The time to
// receive and apply a long update therefore does not count towards the timeout.
type timedReader struct {
	io.Reader
	silence *time.Timer
	timeout time.Duration
}

func (r *timedReader) Read(p []byte) (int, error) {
	r.silence.Reset(r.timeout)
	defer r.silence.Stop()
	return r.Reader.Read(p)
}
