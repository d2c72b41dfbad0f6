package harness

import (
	"context"
	"time"
)

// MeanLateness blocks until ctx ends, and returns how late the timers of this process were on average. A busy CPU delays both crawls of a
// row alike, which moves the ratio of their times towards 1.
func MeanLateness(ctx context.Context) time.Duration {
	const interval = 100 * time.Millisecond
	var total time.Duration
	timers := 0
	for began := time.Now(); Wait(ctx, interval); began = time.Now() {
		total += time.Since(began) - interval
		timers++
	}
	return total / time.Duration(max(timers, 1))
}
