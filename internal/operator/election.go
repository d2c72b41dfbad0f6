package operator

import "time"

// election are the times of the leader election. With client-go's own reading of a lease duration a standby leads only some
// while after it; these put that while inside of it.
type election struct {
	// term is how long one renewal lets the leader act, in whole seconds, for the Lease object holds no others.
	term time.Duration
	// renewDeadline is how long a leader tries to renew before it ends.
	renewDeadline time.Duration
	// retry is the wait between two renewals. A standby looks after 1 to 2.2 times that, and may lose one such wait until it sees
	// the last renewal and another until it sees the end of the term.
	retry time.Duration
}

// electionWithin returns times with which a standby leads at most lease (5 s or more) after the leader's last renewal, with a twentieth
// of it to spare for the API server's answers. For 15 s they are 12 s, 10 s and 0.5 s.
func electionWithin(lease time.Duration) election {
	term := (lease * 4 / 5).Truncate(time.Second)
	return election{term: term, renewDeadline: term * 5 / 6, retry: min(lease/30, time.Second)}
}
