package baseimage

import (
	"context"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// Whole is the time limit for a whole download. An image is not published later than this after
	// its download started.
	Whole = 2 * time.Hour
	// Abandoned is the age at which a data volume without a ready marker is considered abandoned
	// and may be deleted.
	Abandoned = Whole + time.Hour
	// Unfinished is the maximum number of data volumes without a ready marker that a pool may hold
	// for one checksum.
	Unfinished = 8

	stall  = time.Minute
	look   = 5 * time.Second  // how often the watchdog checks the download
	settle = 10 * time.Minute // the timeout for steps in which the host may write a lot to its disk
)

// phase is a step of a download, with its timeout and the message that reports the timeout.
type phase struct {
	limit time.Duration
	says  string
}

var (
	connecting = phase{stall, "the host cannot be reached in time"}
	listing    = phase{stall, "the pool did not respond"}
	queueing   = phase{Whole, "timed out waiting for other downloads"}
	asking     = phase{stall, "the server did not respond"}
	receiving  = phase{stall, "the server has stopped sending"}
	sending    = phase{stall, "the host has stopped accepting data"}
	creating   = phase{settle, "timed out creating the volume"}
	flushing   = phase{settle, "timed out writing the volume"}
)

// watch is a watchdog that cancels a download that makes no progress or takes too long.
type watch struct {
	clock clock.WithTicker
	began time.Time

	mu    sync.Mutex
	in    phase
	since time.Time

	ended chan struct{}
}

// startWatch starts a watchdog that checks the download every few seconds until ctx ends. On a
// timeout it calls cancel with a *Failure.
func startWatch(ctx context.Context, c clock.WithTicker, cancel context.CancelCauseFunc) *watch {
	now := c.Now()
	w := &watch{clock: c, began: now, in: connecting, since: now, ended: make(chan struct{})}
	tick := c.NewTicker(look)
	go func() {
		defer close(w.ended)
		defer tick.Stop()

		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C():
				if f := w.look(); f != nil {
					cancel(f)
					return
				}
			}
		}
	}()
	return w
}

// wait blocks until the watchdog's goroutine has exited, which happens soon after its context ends.
func (w *watch) wait() { <-w.ended }

// enter records that the download is now in phase p and restarts the phase's timeout.
func (w *watch) enter(p phase) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.in, w.since = p, w.clock.Now()
}

// begin restarts the time limit for the whole download.
func (w *watch) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began = w.clock.Now()
}

func (w *watch) look() *Failure {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := w.clock.Now()
	switch {
	case now.Sub(w.began) >= Whole:
		return fail(provider.ErrTransient, "the download timed out")
	case now.Sub(w.since) >= w.in.limit:
		return fail(provider.ErrTransient, "%s", w.in.says)
	}
	return nil
}
