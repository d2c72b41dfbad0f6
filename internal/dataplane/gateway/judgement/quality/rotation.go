package quality

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// shortList is the length of the longest proxy list whose entries are tested for whether they
	// rotate their address, because a vendor that rotates needs only one entry.
	shortList = 5
	// tinyList is the length of the longest proxy list whose entries are tested for rotation after
	// a rate limit. It is lower than shortList, which applies after a refusal, because a rate limit
	// asks for fewer requests, and takes no proxy away for good.
	tinyList = 2

	// testsPerList is how many rotation tests may find no rotating proxy in a proxy list before
	// that list is not tested for a while.
	testsPerList = 2
	// longerSearch is how many extra connections a rotation test may open in search of a page, if
	// the proxy list has only one entry and the site has served nothing yet.
	longerSearch = 5
)

// Connection says which connection through a proxy a control request uses. A rotation test compares
// old and new connections, to find out whether each has its own address.
type Connection uint8

// These are the connections through a proxy that a control request can use.
const (
	// AnyConnection lets a control request use any connection. It is for a proxy that is taken to
	// have one address.
	AnyConnection Connection = iota
	// RejectedConnection is a connection on which the site has sent a rejection.
	RejectedConnection
	// ServedConnection is the last connection on which the site has sent no rejection, if there is one.
	ServedConnection
	NewConnection
)

// RotationResult says whether a RotationTest has found that a proxy gives each connection a new address.
type RotationResult uint8

// These are the results of a test of whether a proxy gives each connection a new address. A proxy
// with the result MayRotate is treated as rotating for as long as that helps, but users are not
// told that it rotates.
const (
	Testing RotationResult = iota
	Fixed
	MayRotate
	Rotates
)

// Reply says whether a request of a RotationTest was served, rejected or lost.
type Reply uint8

// These are the outcomes of a request in a rotation test. Lost means that the connection has
// failed, or was closed before the request was sent.
const (
	Lost Reply = iota
	Served
	Rejected
)

// testPhase is the state of a RotationTest.
//
//	searching ── served ──> comparing ── every reply is as expected ──> Rotates
//	    │                       │ any other reply
//	    │ none is served        v
//	    └──> Fixed <── rejected ── sampling ── every new connection is served ──> MayRotate
type testPhase uint8

const (
	searching testPhase = iota
	comparing
	sampling
)

var testSteps = [...][]Connection{
	// The search for a connection that the site serves tries several, because a site can refuse
	// many of a vendor's addresses from the start.
	searching: {NewConnection, ServedConnection, NewConnection},
	// A rate limit on one fixed address can let every second request pass, but it does not reject
	// two requests in a row and then serve two at the same pace.
	comparing: {RejectedConnection, RejectedConnection, ServedConnection, ServedConnection, RejectedConnection},
	// Sampling, which tries only new connections, is the fallback. Old and new connections cannot
	// be compared if the site closes a rejected connection, or if its limit per address is very
	// short or very low.
	sampling: {NewConnection, NewConnection},
}

// RotationTest finds out whether an entry of a proxy list gives each connection a new address. It
// tests whether new connections through the entry are served while an old connection is still
// rejected.
type RotationTest struct {
	// ListSize is the number of entries in the proxy list. The uncertain result MayRotate is only
	// useful for a list that has hardly any other entry.
	ListSize int
	// NeverServed says that the site has served no page yet, so that a proxy with a fixed address
	// has little to lose if the test opens more connections in search of a page.
	NeverServed bool

	phase    testPhase
	step     int
	searched int
}

// Next returns the connection that the test's next request must use.
func (t *RotationTest) Next() Connection { return testSteps[t.phase][t.step] }

// Take advances the test with the reply to the request on the connection that Next returned.
func (t *RotationTest) Take(reply Reply) RotationResult {
	expected := Served
	if t.Next() == RejectedConnection {
		expected = Rejected
	}

	switch {
	case t.phase == searching && reply == Served:
		return t.enter(comparing)
	case t.phase == searching && t.NeverServed && t.ListSize == 1 && t.searched < longerSearch:
		t.searched++
		return Testing
	case t.phase == searching:
		return t.advance(Fixed)
	case t.phase == comparing && reply == expected:
		return t.advance(Rotates)
	case t.phase == comparing && t.ListSize <= tinyList:
		return t.enter(sampling)
	case t.phase == sampling && reply != Rejected:
		return t.advance(MayRotate)
	}
	return Fixed
}

func (t *RotationTest) enter(phase testPhase) RotationResult {
	t.phase = phase
	t.step = 0
	return Testing
}

// advance moves the rotation test to the next request of its current phase. It returns atEnd after
// the phase's last request, and otherwise Testing.
func (t *RotationTest) advance(atEnd RotationResult) RotationResult {
	t.step++
	if t.step == len(testSteps[t.phase]) {
		return atEnd
	}
	return Testing
}

// Occasion is a kind of rejection that causes tests of whether a proxy rotates its address. Each
// occasion has its own budget of tests, so that random errors, or hosts that refuse everybody, do
// not use up the tests that are needed after a ban.
type Occasion struct {
	Outcome       site.Outcome
	SiteHasWorked bool
}

// LongestList returns the most entries that a proxy list may have for its entries to be tested for
// rotation after this kind of rejection.
func (o Occasion) LongestList() int {
	if o.Outcome == site.Refused {
		return shortList
	}
	return tinyList
}

// RotationBudget returns the budget for rotation tests that the group of proxies g has after the
// kind of rejection o.
func (g *Group) RotationBudget(o Occasion) *RotationBudget { return open(&g.rotationBudgets, o) }

// RotationBudget bounds the extra requests that rotation tests cost a list of fixed proxies.
type RotationBudget struct {
	spent    int
	refilled time.Time
}

// HasRoom reports whether another entry of the proxy list may be tested for rotation.
func (b *RotationBudget) HasRoom(now time.Time) bool {
	return b.spent < testsPerList || now.After(b.refilled)
}

// Spend counts a rotation test that begins against the budget.
func (b *RotationBudget) Spend(now time.Time) {
	if now.After(b.refilled) {
		b.spent = 0
		b.refilled = now.Add(memory)
	}
	b.spent++
}

// Refill restores the budget for rotation tests after a test has found a rotating proxy, because
// the other proxies of its list probably rotate too.
func (b *RotationBudget) Refill() { b.spent = 0 }
