// Package backoff computes delays that double up to a limit. It keeps no state and adds no jitter,
// because many callers store their count of failures, and must get the same delay from it again.
package backoff

import "time"

// Doubling is a series of delays. It starts at First, and each further delay is twice as long as
// the previous one. No delay exceeds Limit, even if First does.
type Doubling struct{ First, Limit time.Duration }

// After returns the delay that follows n earlier delays. A negative n counts as 0.
func (d Doubling) After(n int) time.Duration {
	n = max(n, 0)
	if d.First > d.Limit>>n { // Shifting First instead could overflow.
		return d.Limit
	}
	return d.First << n
}

// Next returns the delay that follows previous, which is 0 before the first delay.
func (d Doubling) Next(previous time.Duration) time.Duration {
	return min(max(2*previous, d.First), d.Limit)
}
