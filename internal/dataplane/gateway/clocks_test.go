package gateway_test

import (
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// patientClock is the real clock, but never finds a try late. Otherwise a busy machine would add
// second tries to the requests that a test counts. A gateway with this clock finds no exit slow either.
type patientClock struct{ clock.RealClock }

func (c patientClock) AfterFunc(d time.Duration, f func()) clock.Timer {
	if d == quality.LeastSilence {
		return patientTimer{c.RealClock.AfterFunc(time.Hour, f)}
	}
	return c.RealClock.AfterFunc(d, f)
}

type patientTimer struct{ clock.Timer }

func (t patientTimer) Reset(time.Duration) bool { return t.Timer.Reset(time.Hour) }

// lateTimers is a stopped clock whose time can pass without its timers firing, as on a busy machine.
type lateTimers struct {
	*clocktesting.FakeClock
	ahead atomic.Int64
}

func (c *lateTimers) Now() time.Time { return c.FakeClock.Now().Add(time.Duration(c.ahead.Load())) }

func (c *lateTimers) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
