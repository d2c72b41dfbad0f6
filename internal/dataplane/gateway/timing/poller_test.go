package timing_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

func TestPoller_WakesAWaiterOnlyForAReason(t *testing.T) {
	const eventAt, deadline = 10*time.Second + time.Millisecond, time.Minute
	type waiter struct {
		woken   timing.Signal
		givesUp atomic.Bool
		cancel  func()
	}

	for name, c := range map[string]struct {
		event            func(*waiter)
		earliest, latest time.Duration
		want             bool
	}{
		"it is woken":          {func(w *waiter) { w.woken.Send() }, eventAt, eventAt, true},
		"its context ends":     {func(w *waiter) { w.cancel() }, eventAt, eventAt, false},
		"it gives up":          {func(w *waiter) { w.givesUp.Store(true) }, eventAt, eventAt + timing.Recheck, true},
		"its deadline is near": {func(*waiter) {}, deadline - timing.Recheck, deadline, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			poller := timing.NewPoller(clock.RealClock{})
			for round := range 2 { // the poller's goroutine ends after the first round
				ctx, cancel := context.WithCancel(t.Context())
				w, began := &waiter{woken: timing.NewSignal(), cancel: cancel}, time.Now()
				time.AfterFunc(eventAt, func() { c.event(w) })

				got := poller.Wait(ctx, w.woken, began.Add(deadline), timing.Causes{}, w.givesUp.Load)
				if took := time.Since(began); got != c.want || took < c.earliest || took > c.latest {
					t.Errorf("%s, round %d: Wait reported %t after %s", name, round, got, took)
				}
				cancel()
				synctest.Wait()
			}
		})
	}
}
