package proxy

import "time"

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
