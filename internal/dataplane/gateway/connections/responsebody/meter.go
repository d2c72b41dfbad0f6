package responsebody

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Meter measures how fast a body arrives. Time in which the body waits for its receiver does not
// count. It is not safe for concurrent use.
type Meter struct {
	done quality.Transfer
	// waitingSince is when the current wait for more content began. It is zero while the body waits
	// for its receiver instead.
	waitingSince time.Time
}

// NewMeter returns the meter for a body of that length, whose head has arrived at that time.
func NewMeter(length int64, began time.Time) Meter {
	return Meter{done: quality.Transfer{Length: length}, waitingSince: began}
}

// Arrived counts n bytes that have arrived, and stops measuring time until Await is called.
func (m *Meter) Arrived(n int, now time.Time) {
	m.done = m.Transfer(now)
	m.done.Size += int64(n)
	m.done.LongestGap = max(m.done.LongestGap, m.done.Quiet)
	m.done.Quiet = 0
	m.waitingSince = time.Time{}
}

// Await notes that the receiver is ready for more content, and resumes measuring time.
func (m *Meter) Await(now time.Time) { m.waitingSince = cmp.Or(m.waitingSince, now) }

// Transfer returns what has been measured so far.
func (m *Meter) Transfer(now time.Time) quality.Transfer {
	t := m.done
	if !m.waitingSince.IsZero() {
		t.Quiet = now.Sub(m.waitingSince)
		t.Elapsed += t.Quiet
	}
	return t
}
