package proxy

import "time"

// backoff is a delay that starts at first and doubles up to limit.
type backoff struct{ first, limit time.Duration }

// wait returns the delay after n earlier tries.
func (b backoff) wait(n int) time.Duration {
	if n > 20 { // the shift must not overflow
		return b.limit
	}
	return min(b.first<<n, b.limit)
}

// streak counts consecutive failures.
type streak struct {
	failures int
	// until is when the delay after the last failure ends.
	until time.Time
}

// fail counts a failure and returns how many came before it. A failure before the last delay has ended does not count, because an
// edit of the Proxy has brought that try forward.
func (s *streak) fail(now time.Time) (earlier int) {
	if s.failures == 0 || !now.Before(s.until) {
		s.failures++
	}
	return s.failures - 1
}
