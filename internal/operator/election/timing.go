package election

import "time"

// timing holds the durations of an election.
type timing struct {
	// term is how long one renewal lets the leader act. A Lease holds only whole seconds.
	term time.Duration
	// retry is the pause between two renewals of the Lease, and between two reads of it by a standby. A
	// standby can see the last renewal one pause late, and notice its expiry another pause late.
	retry time.Duration
	// timeout bounds one request for the Lease. It is below half of the time for which a renewal is
	// valid, so one hung request does not end the leadership.
	timeout time.Duration
}

// timingWithin returns durations with which a standby leads at most takeover (5 s or more) after
// the leader's last renewal. For 15 s, a renewal is valid for 12 s, the pause between requests is
// 0.5 s, and the request timeout is 5 s.
func timingWithin(takeover time.Duration) timing {
	return timing{
		term:    (takeover * 4 / 5).Truncate(time.Second),
		retry:   min(takeover/30, time.Second),
		timeout: takeover / 3,
	}
}

// RequestTimeout returns how long one request for the Lease may take. takeover is the value of
// Options.Takeover.
func RequestTimeout(takeover time.Duration) time.Duration { return timingWithin(takeover).timeout }

// longestStep returns the longest time that can pass between two election requests of a process
// that is not frozen.
func (t timing) longestStep() time.Duration { return t.timeout * 3 / 2 }

// before reports whether now is before deadline on both the monotonic clock and the wall clock. The
// monotonic clock stands still while a machine is suspended, and the wall clock can be set back.
func before(now, deadline time.Time) bool {
	return now.Before(deadline) && now.Round(0).Before(deadline.Round(0))
}
