package quality

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// shortList is the longest list whose entries are tested, because a vendor that rotates needs
	// only one line. A limit asks for fewer requests, and takes no entry away for good, so only a
	// tinyList is tested for it.
	shortList, tinyList = 5, 2

	// testsPerList is after how many tests without a rotating entry a list is not tested for a while.
	testsPerList = 2
	// longerSearch is how many more connections look for a first page through a list's only entry.
	longerSearch = 5
)

// Connection says which connection through an entry a control request uses.
type Connection uint8

// The connections.
const (
	// AnyConnection is for a proxy that is taken to have one address.
	AnyConnection Connection = iota
	// RejectedConnection has got a rejection, and ServedConnection is the last one that has not, if
	// there is one.
	RejectedConnection
	ServedConnection
	NewConnection
)

// RotationResult is what a RotationTest has found.
type RotationResult uint8

// The results. An entry that MayRotate is treated like one that does for as long as that helps, but
// users are not told.
const (
	Testing RotationResult = iota
	Fixed
	MayRotate
	Rotates
)

// Reply is what a request of a RotationTest has got.
type Reply uint8

// The replies. Lost means that the connection has failed, or was closed before the request.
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
	// A site can refuse many of a vendor's addresses from the start.
	searching: {NewConnection, ServedConnection, NewConnection},
	// A limit on one fixed address can serve every second request, but it does not reject two in a
	// row and then serve two at the same pace.
	comparing: {RejectedConnection, RejectedConnection, ServedConnection, ServedConnection, RejectedConnection},
	// Nothing can be compared if the site closes a rejected connection, or if its limit per address
	// is very short or very low.
	sampling: {NewConnection, NewConnection},
}

// RotationTest asks whether new connections through an entry are served while an old one is still
// rejected.
type RotationTest struct {
	// ListSize counts the entries. Only a list with hardly another entry needs one that MayRotate.
	ListSize int
	// NeverServed says that the site has served nothing yet, so that a fixed proxy has little to
	// lose by a longer search.
	NeverServed bool

	phase          testPhase
	step, searched int
}

// Next returns the connection for the next request.
func (t *RotationTest) Next() Connection { return testSteps[t.phase][t.step] }

// Take moves the test on by the reply to that request.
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

// advance returns atEnd after the last step of the phase.
func (t *RotationTest) advance(atEnd RotationResult) RotationResult {
	t.step++
	if t.step == len(testSteps[t.phase]) {
		return atEnd
	}
	return Testing
}

// Occasion is a kind of rejection that causes tests. Each has its own budget, so that random
// errors, or hosts that refuse everybody, do not use up the tests that a ban needs.
type Occasion struct {
	Outcome       site.Outcome
	SiteHasWorked bool
}

// LongestList returns how many entries a list may have to be tested on this occasion.
func (o Occasion) LongestList() int {
	if o.Outcome == site.Refused {
		return shortList
	}
	return tinyList
}

// RotationBudget returns the budget of g for an occasion.
func (g *Group) RotationBudget(o Occasion) *RotationBudget { return open(&g.rotationBudgets, o) }

// RotationBudget bounds the extra requests that the tests cost a list of fixed proxies.
type RotationBudget struct {
	spent    int
	refilled time.Time
}

// HasRoom reports whether the list may have another test.
func (b *RotationBudget) HasRoom(now time.Time) bool {
	return b.spent < testsPerList || now.After(b.refilled)
}

// Spend counts a test that begins.
func (b *RotationBudget) Spend(now time.Time) {
	if now.After(b.refilled) {
		b.spent = 0
		b.refilled = now.Add(memory)
	}
	b.spent++
}

// Refill follows a test that has found a rotating entry, because the other entries probably rotate too.
func (b *RotationBudget) Refill() { b.spent = 0 }
