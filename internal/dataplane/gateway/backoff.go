package gateway

import "time"

// A proxy that has failed is avoided for firstAvoidance, and twice as long after each further failure.
const firstAvoidance, longestAvoidance = time.Second, 32 * time.Second

// backoff says for how long something that has failed is avoided.
type backoff struct {
	// failures counts the failures in a row.
	failures int
	until    time.Time
}

func (b *backoff) active(now time.Time) bool { return b.failures > 0 && b.until.After(now) }

// fail extends the backoff. Tries that fail together count once.
func (b *backoff) fail(now time.Time) {
	if !b.active(now) {
		b.until = now.Add(min(firstAvoidance<<min(b.failures, 8), longestAvoidance))
		b.failures++
	}
}

// succeed forgets the failures, unless the try may have started before the last of them.
func (b *backoff) succeed(now time.Time) {
	if !b.active(now) {
		b.failures = 0
	}
}
