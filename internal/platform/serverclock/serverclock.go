// Package serverclock tells how old the timestamps of the Kubernetes API server are, also if this
// host's clock differs from the server's. The Date field of each response gives the server's time.
package serverclock

import (
	"net/http"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

const (
	// Tolerance is the largest difference between the clocks that is not reported.
	Tolerance = 30 * time.Second
	// slowResponse is the time after which a response says too little about the server's clock.
	slowResponse = 5 * time.Second
	// minStep is how far the wall clock must move against the monotonic clock to count as set.
	minStep = 2 * time.Second
)

// Clock follows the API server's clock. Its methods are safe for concurrent use and do not block.
type Clock struct {
	wall clock.PassiveClock
	// monotonic is used only to measure durations. A real clock can be both.
	monotonic clock.PassiveClock

	mu sync.Mutex
	// lead is how far this host's clock was ahead of the server's at measuredAt.
	lead       time.Duration
	measuredAt reading
	untrusted  firstSightings
}

// reading is one moment on both clocks of this host.
type reading struct{ wall, monotonic time.Time }

// setSince reports whether the wall clock has been set since earlier.
func (r reading) setSince(earlier reading) bool {
	return (r.wall.Sub(earlier.wall) - r.monotonic.Sub(earlier.monotonic)).Abs() >= minStep
}

// New returns a Clock that assumes no difference until it has seen a response.
func New(wall, monotonic clock.PassiveClock) *Clock {
	c := &Clock{wall: wall, monotonic: monotonic}
	c.measuredAt = c.read()
	return c
}

func (c *Clock) read() reading {
	return reading{wall: c.wall.Now().Round(0), monotonic: c.monotonic.Now()}
}

// Lead returns how far this host's clock is ahead of the API server's. It is negative if this host
// is behind. known is false if this host's clock has been set since the last response.
func (c *Clock) Lead() (lead time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lead, !c.read().setSince(c.measuredAt)
}

// ExcessiveLead returns the lead in whole seconds if it is known to exceed Tolerance, and else 0.
func (c *Clock) ExcessiveLead() time.Duration {
	if lead, known := c.Lead(); known && lead.Abs() > Tolerance {
		return lead.Round(time.Second)
	}
	return 0
}

// Local converts a timestamp of the API server to this host's clock, which reads now. The result is
// never after now. uid is that of the object with the timestamp.
//
// A timestamp can lie in the server's own future, after the server's clock has been set back. It
// then counts from the first call, and so does any timestamp while the lead is unknown.
//
// A nil Clock returns the timestamp unchanged.
func (c *Clock) Local(uid string, stamp, now time.Time) time.Time {
	if c == nil {
		return stamp
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	at, key := c.read(), timestamp{uid, stamp.UnixMicro()}
	age := at.wall.Add(-c.lead).Sub(stamp)
	if age < 0 || at.setSince(c.measuredAt) {
		age = 0
		c.untrusted.add(key, at.monotonic)
	}
	return now.Add(-max(age, c.untrusted.since(key, at.monotonic)))
}

// observe measures the lead from the Date of a response to a request that began at sent.
func (c *Clock) observe(sent reading, date time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	received := c.read()
	if received.monotonic.Sub(sent.monotonic) > slowResponse || received.setSince(sent) {
		return
	}

	// The server read its clock during the request, and rounded it down to a second. Take the
	// smallest lead that explains this, so that clocks which agree have a lead of exactly zero.
	lowest, highest := sent.wall.Sub(date.Add(time.Second)), received.wall.Sub(date)
	c.lead, c.measuredAt = min(max(0, lowest), highest), received
}

// Transport wraps the transport to the API server, so that c sees the Date of each response.
func (c *Clock) Transport(next http.RoundTripper) http.RoundTripper { return transport{c, next} }

type transport struct {
	clock *Clock
	next  http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	sent := t.clock.read()
	resp, err := t.next.RoundTrip(r)

	// An error can come from a load balancer, which has a clock of its own.
	if err == nil && resp.StatusCode < http.StatusMultipleChoices {
		if date, invalid := http.ParseTime(resp.Header.Get("Date")); invalid == nil {
			t.clock.observe(sent, date)
		}
	}
	return resp, err
}

// WrappedRoundTripper returns the wrapped transport, so that client-go can reach its connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }
