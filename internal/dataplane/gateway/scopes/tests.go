package scopes

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// testInterval is the least time between two unsuccessful tests of a limit by path. It is also
	// the longest time between two unsuccessful tests of a limit by owner.
	testInterval = time.Minute
	// firstOwnerInterval is the wait after the first unsuccessful test of a limit by owner. The
	// wait then doubles with each such test. It starts short because several owners can have used
	// up their quotas, and must not keep the other owners from their tests. It grows because a
	// hundred owners must not each test a limit that is on the address.
	firstOwnerInterval = time.Second
)

// tests schedules the test requests of one dimension. A test request ignores the pause of an exit,
// to show which classes the limit covers.
type tests struct {
	next time.Time
	// unserved counts the test requests since a test request was last served.
	unserved int
}

// NextTest reports whether r may use its exit although the exit is held back, in order to show
// whether the limit is wider than the class that has met it. at is the time from which r may do so.
func (t *Tracker) NextTest(r *Request, by Dimension) (at time.Time, may bool) {
	if t.testedBy(r, by) == nil {
		return time.Time{}, false
	}
	return t.tests[by].next, true
}

// BeginTest reports whether the time that NextTest returns has come, and if so counts r as a test.
// The next test has to wait, unless TestServed is called.
func (t *Tracker) BeginTest(r *Request, by Dimension) bool {
	tested := t.testedBy(r, by)
	if tested == nil || r.Sent.Before(t.tests[by].next) {
		return false
	}

	const mostDoublings = 6
	own := &t.tests[by]
	own.next = policy.Later(r.Sent.Add(testInterval), tested.end)
	if by == ByOwner {
		own.next = r.Sent.Add(min(firstOwnerInterval<<min(own.unserved, mostDoublings), testInterval))
	}
	own.unserved++
	return true
}

// TestServed notes that a test request was served, which allows the next test at once.
func (t *Tracker) TestServed(by Dimension) { t.tests[by] = tests{} }

// testedBy returns the closure, which is the recorded rejection of an exit, that the request r
// would test. It returns nil if there is none.
func (t *Tracker) testedBy(r *Request, by Dimension) *closure {
	switch {
	case t == nil, t.limits[by] == 0:
		return nil
	case by == ByOwner:
		return t.closureOfOtherOwner(r)
	}
	return t.closureOfOtherPath(r)
}

func (t *Tracker) closureOfOtherPath(r *Request) (tested *closure) {
	for i := range t.classes {
		switch rec := &t.classes[i]; {
		case rec.class == r.Path && rec.static:
			// This path serves static files, so the response would show nothing about the limit.
			return nil
		case rec.limit == nil:
		case rec.class == r.Path && rec.limit.closureFor(r) != nil:
			// The request's own class has met the limit.
			return nil
		case rec.class.isBeside(r.Path) && rec.limit.phase == suspected:
			tested = cmp.Or(tested, rec.limit.closureFor(r))
		}
	}
	return tested
}

func (t *Tracker) closureOfOtherOwner(r *Request) *closure {
	for i := range t.classes {
		rec := &t.classes[i]
		if rec.limit == nil || rec.limit.phase != suspected || !rec.class.isBeside(r.Owner) {
			continue
		}
		if c := rec.limit.closureFor(r); c != nil && c.isWorthATest(r.Sent) && !t.hasMet(r, rec) {
			return c
		}
	}
	return nil
}

// hasMet reports whether the owner of r has been rejected with the same sign as the owner in the
// record other, and has had no page since.
func (t *Tracker) hasMet(r *Request, other *record) bool {
	class := r.Owner
	if other.class.isWide() {
		class = class.widened()
	}
	own := t.find(class)
	return own != nil && own.limit.sign.Name == other.limit.sign.Name && !own.limit.failingSince.IsZero()
}
