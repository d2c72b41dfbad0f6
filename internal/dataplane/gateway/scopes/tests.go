package scopes

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// testInterval is the least time between two tests by path that are not served, and the longest
	// between two such tests by owner.
	testInterval = time.Minute
	// firstOwnerInterval follows the first test by owner that is not served, and then doubles.
	// Several owners can have used up their quotas, and must not keep the others from their tests.
	// But a hundred owners must not each test a limit on the address.
	firstOwnerInterval = time.Second
)

// tests spaces the requests that ignore a pause, in one dimension.
type tests struct {
	next time.Time
	// unserved counts the tests since one was last served.
	unserved int
}

// NextTest says whether r may use its exit although that is held back, to show whether the limit is
// wider than the class that has met it. The time is when it may do so.
func (t *Tracker) NextTest(r *Request, by Dimension) (at time.Time, may bool) {
	if t.testedBy(r, by) == nil {
		return time.Time{}, false
	}
	return t.tests[by].next, true
}

// BeginTest reports whether that time has come, and counts the test. Unless TestServed follows, the
// next one waits.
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

// TestServed allows the next test.
func (t *Tracker) TestServed(by Dimension) { t.tests[by] = tests{} }

// testedBy returns the closure that r would test, or nil.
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
			// The response would show nothing.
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

// hasMet reports whether the owner of r has been rejected like that of other, and has had no page since.
func (t *Tracker) hasMet(r *Request, other *record) bool {
	class := r.Owner
	if other.class.isWide() {
		class = class.widened()
	}
	own := t.find(class)
	return own != nil && own.limit.sign.Name == other.limit.sign.Name && !own.limit.failingSince.IsZero()
}
