package election

import (
	"context"
	"sync"
	"time"
)

// maxRefreshDelay bounds how long stale caches keep a standby from the Lease. Informers reconnect
// within that time, and a list that never succeeds must not leave the cluster without a leader.
const maxRefreshDelay = time.Minute

// refresher lets a standby's caches read all objects again after an outage, in which their watches may
// have died unnoticed. A new leader serves at once, and gateways would replace their proxies with
// those from before the outage. Only Elector.Run uses it.
type refresher struct {
	caches Caches
	// spacing is the least time between two lists, because each one lengthens the informers' backoff.
	spacing time.Duration
	// owed says that a read has failed since the last list began.
	owed bool
	// last is the latest list, or nil.
	last    *refresh
	running sync.WaitGroup
	// delayedSince is when the standby could first have taken the Lease, and otherwise the zero time.
	delayedSince time.Time
}

// refresh is one list of all objects.
type refresh struct {
	began  time.Time
	cancel context.CancelFunc
	// done is closed once the caches hold the result.
	done chan struct{}
}

// readFailed notes that the Lease could not be read.
func (r *refresher) readFailed() { r.owed = true }

// readWorked begins a list if one is owed. That ends an earlier list, which may hang.
func (r *refresher) readWorked(ctx context.Context, now time.Time) {
	if !r.owed || r.last != nil && now.Sub(r.last.began) < r.spacing {
		return
	}
	r.stop()
	ctx, cancel := context.WithCancel(ctx)
	list := &refresh{began: now, cancel: cancel, done: make(chan struct{})}
	r.last = list
	r.owed = false
	r.running.Go(func() {
		defer cancel()
		if r.caches.Relist(ctx) == nil {
			close(list.done)
		}
	})
}

// stop ends the running list, and waits for its goroutine.
func (r *refresher) stop() {
	if r.last != nil {
		r.last.cancel()
	}
	r.running.Wait()
}

func (r *refresher) cachesAreCurrent() bool {
	if r.owed {
		return false
	}
	if r.last == nil {
		return true
	}
	select {
	case <-r.last.done:
		return true
	default:
		return false
	}
}

// delay turns the candidate's move take into wait until the caches are current, for at most maxRefreshDelay.
func (r *refresher) delay(next move, now time.Time) move {
	if next != take || r.cachesAreCurrent() {
		r.delayedSince = time.Time{}
		return next
	}
	if r.delayedSince.IsZero() {
		r.delayedSince = now
	}
	if now.Sub(r.delayedSince) < maxRefreshDelay {
		return wait
	}
	return take
}
