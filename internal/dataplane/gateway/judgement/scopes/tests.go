package scopes

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// testInterval spaces the requests that test a rate limit through a paused or blocked exit and
	// are not served. It is the least time between two such tests of a limit on a path, and the
	// longest time between two such tests of a limit on an owner (a principal or its key).
	testInterval = time.Minute
	// firstOwnerInterval is the wait after the first rejected request that has tested whether a
	// rate limit covers only one owner (a principal or its key). The wait then doubles with each
	// such test. It starts short because several owners can have used up their quotas, and must not
	// keep the other owners from their tests. It grows because a hundred owners must not each test
	// a limit that is on the address.
	firstOwnerInterval = time.Second
)

// tests schedules the test requests of one dimension (paths or owners). A test request uses an exit
// that is paused after a rate limit, to show whether the limit also covers other paths or owners.
type tests struct {
	next time.Time
	// unserved counts the requests that have tested a rate limit through a paused or blocked exit
	// since the site last served such a request.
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

// BeginTest reports whether r may now use its paused or blocked exit to test which requests a rate
// limit covers (see NextTest), and if so counts r as such a test. The next test has to wait, unless
// TestServed is called.
func (t *Tracker) BeginTest(r *Request, by Dimension) bool {
	tested := t.testedBy(r, by)
	if tested == nil || r.Sent.Before(t.tests[by].next) {
		return false
	}

	own := &t.tests[by]
	own.next = policy.Later(r.Sent.Add(testInterval), tested.end)
	if by == ByOwner {
		own.next = r.Sent.Add(backoff.Doubling{First: firstOwnerInterval, Limit: testInterval}.After(own.unserved))
	}
	own.unserved++
	return true
}

// TestServed notes that the site has served a request that ignored the pause of its exit to test a
// rate limit. The next such test is then allowed at once.
func (t *Tracker) TestServed(by Dimension) { t.tests[by] = tests{} }

// testedBy returns the recorded rejection (a closure) through the exit of r, if sending r would
// show whether that rate limit also covers other paths or owners. It returns nil if there is none.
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
			// This path serves static files, which most rate limits do not count, so the response
			// would show nothing about the limit.
			return nil
		case rec.limit == nil:
		case rec.class == r.Path && rec.limit.closureFor(r) != nil:
			// The request's own path has been rejected through this exit, so the request would test
			// nothing.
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

// hasMet reports whether the owner of r (its principal or key) has been rejected in the same way as
// the owner in the record other, and has had no page since.
func (t *Tracker) hasMet(r *Request, other *record) bool {
	class := r.Owner
	if other.class.isWide() {
		class = class.widened()
	}
	own := t.find(class)
	return own != nil && own.limit.sign.Name == other.limit.sign.Name && !own.limit.failingSince.IsZero()
}
