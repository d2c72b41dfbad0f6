// Package timing has the ways in which the parts of the gateway wait.
package timing

import (
	"context"
	"time"

	"k8s.io/utils/clock"
)

// Recheck is how often a waiting request looks again without being woken, because cooldowns end by time and clients leave silently.
const Recheck = 250 * time.Millisecond

// Wait blocks until woken delivers or is closed, but at most for Recheck. woken can be nil. It reports false if the deadline had passed
// already, or ctx has ended.
func Wait(ctx context.Context, c clock.Clock, woken <-chan struct{}, deadline time.Time) bool {
	left := -c.Since(deadline)
	if left <= 0 {
		return false
	}
	timer := c.NewTimer(min(left, Recheck))
	defer timer.Stop()
	select {
	case <-woken:
	case <-timer.C():
	case <-ctx.Done():
		return false
	}
	return true
}

// Signal wakes one receiver. Signals that nobody has received yet count as one.
type Signal chan struct{}

// NewSignal returns a Signal that has not been sent.
func NewSignal() Signal { return make(Signal, 1) }

// Send does not block.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Earliest returns the earlier of two times, or b if a is zero.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// Something that has failed is avoided for firstBackoff, and twice as long after each further failure.
// longestBackoff keeps the failed tries rare, and still notices a recovery within about half a minute.
const firstBackoff, longestBackoff = time.Second, 32 * time.Second

// Backoff says for how long something that has failed is avoided. It is not safe for concurrent use.
type Backoff struct {
	// failures counts the failures in a row.
	failures int
	until    time.Time
}

// Active reports whether it is avoided now.
func (b *Backoff) Active(now time.Time) bool { return b.failures > 0 && b.until.After(now) }

// Repeated reports whether it is avoided now, and has failed again after an earlier backoff.
func (b *Backoff) Repeated(now time.Time) bool { return b.failures > 1 && b.Active(now) }

// Fail extends the backoff. Tries that fail together count once.
func (b *Backoff) Fail(now time.Time) {
	if !b.Active(now) {
		b.until = now.Add(min(firstBackoff<<min(b.failures, 8), longestBackoff))
		b.failures++
	}
}

// Succeed forgets the failures, unless the try may have started before the last of them.
func (b *Backoff) Succeed(now time.Time) {
	if !b.Active(now) {
		b.failures = 0
	}
}
