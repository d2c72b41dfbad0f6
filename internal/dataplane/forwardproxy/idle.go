package forwardproxy

import (
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"
)

// suspended is the value of idleWatch.last while time does not count as idle.
const suspended = -1

// idleWatch is an idle timer. It calls owner.onIdle once, when touch has not been called for the
// duration limit. A touch is one atomic store, which is cheap enough for every read and write. The
// timer reads the stored time only when it fires.
type idleWatch struct {
	clock clock.WithDelayedExecution
	limit time.Duration
	owner interface{ onIdle() }
	began time.Time
	last  atomic.Int64 // time of the latest touch, counted from began

	mu      sync.Mutex
	timer   clock.Timer
	stopped bool
}

func (w *idleWatch) start(c clock.WithDelayedExecution, limit time.Duration, owner interface{ onIdle() }) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clock, w.limit, w.owner, w.began = c, limit, owner, c.Now()
	w.arm(limit)
}

func (w *idleWatch) started() bool { return w.clock != nil }

func (w *idleWatch) touch() { w.last.Store(int64(w.clock.Since(w.began))) }

// shorten lowers the idle limit, unless the new limit is 0.
func (w *idleWatch) shorten(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if limit > 0 && limit < w.limit && !w.stopped && w.timer.Stop() {
		w.limit = limit
		w.arm(limit)
	}
}

// suspend stops counting idle time until the next touch.
func (w *idleWatch) suspend() { w.last.Store(suspended) }

// arm sets the timer to d. The caller holds mu. The check runs on a new goroutine, because a fake
// clock holds its own lock while it runs the callback.
func (w *idleWatch) arm(d time.Duration) {
	w.timer = w.clock.AfterFunc(d, func() { go w.check() })
}

func (w *idleWatch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.stopped {
		return
	}

	var quiet time.Duration
	if last := w.last.Load(); last != suspended {
		quiet = w.clock.Since(w.began) - time.Duration(last)
	}

	if quiet < w.limit {
		w.arm(w.limit - quiet)
		return
	}
	w.stopped = true
	w.owner.onIdle()
}

// stop ends the watch. onIdle is not running any more when it returns, and will
// not run.
func (w *idleWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
}
