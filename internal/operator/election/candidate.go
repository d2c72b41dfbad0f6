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
	// renewed is the time of the Lease's last renewal in microseconds. It comes from the leader's
	// clock, so other replicas must not compare it with their own time.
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
	// testWrites means that the standby writes to the Lease without taking it, to find out whether
	// the API server accepts writes.
	testWrites
	take
)

// candidate decides when a standby may take the Lease.
//
// An outage that has kept the standby from the API server has probably kept the holder from
// renewing too. The holder has the ledger of proxy leases, so it gets a grace period of one more
// term once writes work again. Only time with a working API server uses up that period, and further
// failures do not extend it, so that a dead holder is replaced even if the API server comes and
// goes.
type candidate struct {
	// seen is the Lease as it was last read.
	seen record
	// termEnd is when the term of the Lease's holder is certainly over.
	termEnd time.Time
	grace   grace
	// graceLeft is what remains of the extra time that the leader gets to renew the Lease after an
	// outage.
	graceLeft time.Duration
	// lastRequest is when the last request to the API server ended.
	lastRequest time.Time
	// lastFailed says whether the last request to the API server failed.
	lastFailed bool
}

// grace is the state of the grace period: the extra time that a standby gives the current leader to
// renew the Lease after an outage of the API server.
type grace int

const (
	// noGrace means that none of the standby's requests has failed since it last saw the leader
	// renew the Lease, so the leader gets no extra time to renew.
	noGrace grace = iota
	// graceOwed means that a request of the standby has failed, and no write has worked since. The
	// extra time that the leader gets to renew the Lease after an outage has yet to start.
	graceOwed
	// graceRunning means that a write of the standby has worked after a failed request. That has
	// started the extra time that the leader gets to renew the Lease after an outage.
	graceRunning
)

// failed records that a request to the API server has failed.
func (c *candidate) failed(now time.Time) {
	c.lastRequest = now
	c.lastFailed = true
	if c.grace == noGrace {
		c.grace = graceOwed
	}
}

// writesWork records that the standby's test write to the Lease has succeeded. That starts the
// grace period, in which the current leader may renew the Lease after an outage.
func (c *candidate) writesWork(now time.Time) {
	c.lastRequest = now
	c.grace = graceRunning
	c.graceLeft = c.seen.term
}

// read records the Lease that was just read, and returns what the standby with the identity self
// does next: wait, test whether writes work, or take the Lease.
func (c *candidate) read(r record, self string, now time.Time, t timing) move {
	c.observe(r, now, t)
	switch {
	// Any replica may take a missing Lease once the previous leader's term is over.
	case !r.exists:
	case r.holder == "":
		return take // The holder has stopped and released the Lease.
	case r.holder == self:
		return take // This replica's write seemed to fail, but has taken effect.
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
		// The leader may have renewed the Lease just before the Lease was deleted.
		c.termEnd = now.Add(c.seen.term)
	case !r.exists && c.lastFailed && c.termEnd.IsZero():
		// The API server may have been restored from a backup while another replica was leading.
		c.termEnd = now.Add(t.term)
	case r == c.seen:
		c.graceLeft -= now.Sub(c.lastRequest)
	case c.lastFailed:
		// The renewal that was just read may be from before the API server's outage, so it does not
		// show that the leader can write the Lease again.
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
