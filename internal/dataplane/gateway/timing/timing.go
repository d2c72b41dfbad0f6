// Package timing provides the helpers with which the parts of the gateway wait: timed waits,
// signals, polling and backoff.
package timing

import (
	"context"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// Recheck is how often a waiting request checks its situation again without being woken. This is
// needed because nothing signals that a cooldown has expired or that a client has disconnected.
const Recheck = 250 * time.Millisecond

// Wait blocks until woken delivers or is closed, but at most for the interval Recheck. woken can be
// nil. It reports false if the deadline had passed already, or ctx has ended.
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

// Signal wakes one receiver. Several signals that are sent before any of them is received count as
// one signal.
type Signal chan struct{}

// NewSignal returns a Signal that has not been sent.
func NewSignal() Signal { return make(Signal, 1) }

// Send signals the receiver. It never blocks.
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

const (
	// firstBackoff is for how long something is avoided after its first failure. The time doubles
	// with each further failure.
	firstBackoff = time.Second
	// longestBackoff is the upper limit of a backoff. It keeps failed tries rare, and still lets a
	// recovery be noticed within about half a minute.
	longestBackoff = 32 * time.Second
)

// Backoff says for how long something that has failed is avoided. It is not safe for concurrent use.
type Backoff struct {
	// failures counts the failures in a row.
	failures int
	until    time.Time
}

// Active reports whether the backoff is in effect, so that the thing that has failed is still
// avoided.
func (b *Backoff) Active(now time.Time) bool { return b.failures > 0 && b.until.After(now) }

// Repeated reports whether the backoff is in effect, and was caused by another failure after an
// earlier backoff.
func (b *Backoff) Repeated(now time.Time) bool { return b.failures > 1 && b.Active(now) }

// Fail records a failure and starts the next, longer backoff. A failure during an active backoff is
// ignored, so that tries that fail together count once.
func (b *Backoff) Fail(now time.Time) {
	if !b.Active(now) {
		b.until = now.Add(backoff.Doubling{First: firstBackoff, Limit: longestBackoff}.After(b.failures))
		b.failures++
	}
}

// Succeed records a success, which resets the count of failures. A success during an active backoff
// is ignored, because that try may have started before the last failure.
func (b *Backoff) Succeed(now time.Time) {
	if !b.Active(now) {
		b.failures = 0
	}
}
