package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// longOutage is after how long a site that is down gets one request at a time. Until then, the
	// requests may go through a list in search of exits that the site still serves.
	longOutage = 150 * time.Second
	// outageTestInterval is the time without requests that follows each request in a long outage.
	// Even with the two control requests that a test can cause, the site then gets at most ten
	// requests in any minute.
	outageTestInterval = 8 * time.Second
	// longestOutageTestInterval bounds that time, so that a crawl resumes within half a minute.
	longestOutageTestInterval = 3 * outageTestInterval
	// groupTestMemory is for how long after its test a group lets other groups go first. The
	// cheapest group would otherwise get every test, although the site may serve only another.
	groupTestMemory = 20 * time.Second
	// headStart is how much sooner than others an exit that goes first may take the next test. It is
	// long enough for the waiting requests to choose again.
	headStart = 4 * timing.Recheck
)

// outageTests spaces the requests to a site that has long been down. Pauses alone would let through
// more requests the more exits there are. The zero value holds nothing back.
type outageTests struct {
	// next is when the next request may be sent.
	next time.Time
}

func (t *outageTests) haveBegun() bool { return !t.next.IsZero() }

// begin follows a rejection that shows the outage to be long.
func (t *outageTests) begin(now time.Time) {
	if !t.haveBegun() {
		t.next = now.Add(outageTestInterval)
	}
}

// count puts the next request off because of one that is sent now.
func (t *outageTests) count(now time.Time) {
	if t.haveBegun() {
		next := policy.Later(t.next, now).Add(outageTestInterval)
		t.next = timing.Earliest(next, now.Add(longestOutageTestInterval))
	}
}

// nextOutageTest returns when a request may go through e, whose records are x and g, to test a site
// that has long been down. It is zero if no such outage holds e back.
func (s *Site) nextOutageTest(x *exit, g *group, e Exit) time.Time {
	outage := &s.history.suspectedOutage
	switch {
	case !outage.tests.haveBegun(), !outage.looksDown():
		return time.Time{}
	case !g.wasPaused:
		// The site may be turning away only other groups.
		return time.Time{}
	case x.phase == working && e.ID == s.history.lastExit:
		// The site does not count as down until this exit has failed too.
		return time.Time{}
	case x.phase == untried && e.Replaceable && e.Joined.After(outage.since):
		// The pool may have bought the exit to see whether a new address helps, so it goes first.
		return outage.tests.next.Add(-headStart)
	case outage.tests.next.Sub(g.tested) < groupTestMemory:
		return outage.tests.next.Add(headStart)
	}
	return outage.tests.next
}
