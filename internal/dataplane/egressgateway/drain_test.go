package egressgateway

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"
)

func TestDrain_GoesOnWhileRequestsWait(t *testing.T) {
	usual := options{drain: time.Minute, requestDrain: 3 * time.Minute}
	for name, c := range map[string]struct {
		o                  options
		lastResponse, want time.Duration
	}{
		"no request waits":                   {usual, 0, time.Minute},
		"the queue empties within the drain": {usual, 30 * time.Second, time.Minute},
		"the queue outlasts the drain":       {usual, 170 * time.Second, 175 * time.Second},
		"a request is never answered":        {usual, time.Hour, 3 * time.Minute},
		"the drain is the longer limit": {
			options{drain: time.Hour, requestDrain: time.Minute},
			2 * time.Hour,
			time.Hour,
		},
		"no time for requests": {options{drain: 2 * time.Second}, time.Hour, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c.o.awaitDrainEnd(t.Context(), clock.RealClock{}, func() bool {
				return time.Since(began) <= c.lastResponse
			})
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: the drain has lasted %v of simulated time, want %v", name, got, c.want)
			}
		})
	}
}
