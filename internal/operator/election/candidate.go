package election

import (
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
)

// record is the part of a Lease that its holder writes. The zero value stands for a missing Lease.
type record struct {
	exists bool
	holder string
	// renewed is the holder's clock in microseconds, so only the holder can compare it with a time.
	renewed int64
	term    time.Duration
}

func recordOf(lease *coordinationv1.Lease) record {
	if lease == nil {
		return record{}
	}
	r := record{
		exists: true,
		holder: ptr.Deref(lease.Spec.HolderIdentity, ""),
		term:   time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second,
	}
	if lease.Spec.RenewTime != nil {
		r.renewed = lease.Spec.RenewTime.UnixMicro()
	}
	return r
}

// move is what a standby does after it has read the Lease.
type move int

const (
	wait move = iota
	// testWrites writes to the Lease without taking it.
	testWrites
	take
)

// candidate decides when a standby may take the Lease.
//
// An outage that has kept the standby from the API server has probably kept the holder from renewing
// too. The holder has the ledger, so it gets a grace period of one more term once writes work again.
// Only time with a working API server uses up that period, and further failures do not extend it, so
// that a dead holder is replaced even if the API server comes and goes.
type candidate struct {
	// seen is the Lease as it was last read, and termEnd is when its holder's term is surely over.
	seen    record
	termEnd time.Time
	grace   grace
	// graceLeft is what remains of a running grace period.
	graceLeft time.Duration
	// lastRequest is when the last request ended, and lastFailed says whether it failed.
	lastRequest time.Time
	lastFailed  bool
}

// grace is the state of the holder's grace period.
type grace int

const (
	// noGrace means that no request has failed since the holder was last seen to renew.
	noGrace grace = iota
	// graceOwed means that a request has failed, and no write has worked since.
	graceOwed
	// graceRunning means that a write has worked after the failure.
	graceRunning
)

// failed notes a request that has failed.
func (c *candidate) failed(now time.Time) {
	c.lastRequest = now
	c.lastFailed = true
	if c.grace == noGrace {
		c.grace = graceOwed
	}
}

// writesWork starts the grace period.
func (c *candidate) writesWork(now time.Time) {
	c.lastRequest = now
	c.grace = graceRunning
	c.graceLeft = c.seen.term
}

// read notes the Lease, and returns what the replica self does next.
func (c *candidate) read(r record, self string, now time.Time, t timing) move {
	c.observe(r, now, t)
	switch {
	case !r.exists: // nobody has a right to a missing Lease once the last term is over
	case r.holder == "":
		return take // its holder has stopped
	case r.holder == self:
		return take // a write that seemed to fail has taken effect
	case c.grace == graceOwed:
		return testWrites
	case c.grace == graceRunning && c.graceLeft > 0:
		return wait
	}
	if now.Before(c.termEnd) {
		return wait
	}
	return take
}

func (c *candidate) observe(r record, now time.Time, t timing) {
	switch {
	case !r.exists && c.seen.exists:
		c.termEnd = now.Add(c.seen.term) // its holder may have renewed it just before its deletion
	case !r.exists && c.lastFailed && c.termEnd.IsZero():
		c.termEnd = now.Add(t.term) // the API server may have been restored under a leader
	case r == c.seen:
		c.graceLeft -= now.Sub(c.lastRequest)
	case c.lastFailed:
		// The renewal may be from before the outage, so it does not show that writes work.
		c.termEnd = now.Add(r.term)
		c.grace = graceOwed
	default:
		c.termEnd = now.Add(r.term)
		c.grace = noGrace
	}
	c.seen = r
	c.lastRequest = now
	c.lastFailed = false
}
