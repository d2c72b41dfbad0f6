package baseimage_test

import (
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"
	testingclock "k8s.io/utils/clock/testing"
)

// handClock is a fake clock whose ticker ticks only in rig.step, so that a test knows when the
// watchdog has checked a download.
type handClock struct {
	*testingclock.FakeClock
	latest atomic.Pointer[handTicker]
}

type handTicker struct {
	ticks   chan time.Time
	stopped chan struct{}
}

func (c *handClock) NewTicker(time.Duration) clock.Ticker {
	t := &handTicker{make(chan time.Time), make(chan struct{})}
	c.latest.Store(t)
	return t
}

func (t *handTicker) C() <-chan time.Time { return t.ticks }
func (t *handTicker) Stop()               { close(t.stopped) }

// step advances the clock, lets the watchdog of the latest download run its check, and reports
// whether the watchdog has stopped.
func (r *rig) step(d time.Duration) (ended bool) {
	r.clock.Step(d)
	t := r.clock.latest.Load()
	for range 2 { // the watchdog receives the second tick only after it has handled the first
		select {
		case t.ticks <- r.clock.Now():
		case <-t.stopped:
			return true
		}
	}
	return false
}
