package election

import "time"

// State is the role of a replica in the leader election. The package comment draws the transitions.
type State string

const (
	// Standby is the state of a replica that has never held the Lease.
	Standby State = "Standby"
	// Leading is the state of the replica that holds the Lease. No other replica leads.
	Leading State = "Leading"
	// Unconfirmed is the state of a leader whose term (the time for which its last renewal of the
	// Lease is valid) has ended, until a renewal succeeds or fails. A process that wakes from a
	// freeze is in this state, and has probably been replaced.
	Unconfirmed State = "Unconfirmed"
	// CutOff is the state of a leader that cannot renew the Lease, and knows of no other holder.
	CutOff State = "CutOff"
	// Deposed is the state of a replica that can never lead again. It is final, because the
	// replica's ledger lacks the proxy leases that another leader has granted.
	Deposed State = "Deposed"
)

// maxCutOff bounds how long a leader that is cut off from the API server goes on serving from its
// cached objects.
const maxCutOff = time.Hour

// claim is what a replica knows about its own hold on the Lease.
type claim struct {
	// termEnd is when this replica's latest term as leader ends or has ended. It is zero for a
	// standby.
	termEnd time.Time
	// failure says why the Lease could not be renewed since the latest term began. It can be nil.
	failure error
	// awakeUntil is the time by which a running process makes the election's next request. If it
	// has passed, the process has been frozen.
	awakeUntil time.Time
	// deposed says why this replica can never lead again. It is nil while the replica leads or
	// still could.
	deposed error
}

func (c claim) state(now time.Time) State {
	switch {
	case c.deposed != nil:
		return Deposed
	case c.termEnd.IsZero():
		return Standby
	case before(now, c.termEnd):
		return Leading
	case c.failure != nil && before(now, c.awakeUntil):
		return CutOff
	}
	return Unconfirmed
}

// requesting returns the claim updated for the start of a request to the API server. If the process
// has been frozen, an earlier failure is forgotten, because it says nothing about the present.
func (c claim) requesting(now time.Time, t timing) claim {
	if !before(now, c.awakeUntil) {
		c.failure = nil
	}
	c.awakeUntil = now.Add(t.longestStep())
	return c
}

// failed returns the claim with the error of a failed Lease request. It does not extend awakeUntil,
// the deadline that detects a frozen process. A request that has timed out only because the process
// froze therefore does not make the leader count as cut off from the API server.
func (c claim) failed(err error) claim {
	c.failure = err
	return c
}

// succeeded returns the claim with its failure cleared. It is for a standby whose requests to the
// API server work.
func (c claim) succeeded() claim {
	c.failure = nil
	return c
}

// renewed returns the claim after a successful write of the Lease that began at start. The leader's term
// counts from start, because the API server may have stored the write at once and responded late.
func (c claim) renewed(start time.Time, t timing) claim {
	c.termEnd = start.Add(t.term)
	c.failure = nil
	return c
}
