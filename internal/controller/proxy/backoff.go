package proxy

import "time"

// backoff is a delay that starts at first and doubles up to limit.
type backoff struct{ first, limit time.Duration }

// wait returns the delay after n earlier failures.
func (b backoff) wait(n int) time.Duration {
	if n > 20 { // a larger shift could overflow
		return b.limit
	}
	return min(b.first<<n, b.limit)
}

// streak counts consecutive failures.
type streak struct {
	failures int
	// until is the time at which the backoff after the last failure ends.
	until time.Time
}

// fail counts a failure and returns the number of consecutive failures before it. A failure during
// the current backoff is not counted, because that retry only ran early after an edit of the Proxy.
func (s *streak) fail(now time.Time) (earlier int) {
	if s.failures == 0 || !now.Before(s.until) {
		s.failures++
	}
	return s.failures - 1
}
