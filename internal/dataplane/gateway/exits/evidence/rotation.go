package evidence

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// ControlResult is what a control request has shown.
type ControlResult struct {
	site.Summary
	// Conclusive is false if the request has failed before it could show anything about the site.
	Conclusive bool
	// Reused says that the request was sent over an existing connection, as in transport.Attempt.
	Reused bool
	// ProxyIsDown says that the proxy has accepted no connection.
	ProxyIsDown bool
}

func (r *ControlResult) reply() quality.Reply {
	switch {
	case !r.Conclusive:
	case r.Outcome == site.Normal:
		return quality.Served
	case mayDependOnAddress(r.Sign):
		return quality.Rejected
	}
	return quality.Lost
}

// RotationCheck is the part of a check that tests whether a rejected proxy from a list rotates its
// address. The control request goes over the connection that the site has rejected. If the control
// request is rejected too, a quality.RotationTest repeats it before package blocks gets the result, so
// the proxy stays out of use meanwhile. Whatever the result, no client gets a rejected connection again.
type RotationCheck struct {
	budget      *quality.RotationBudget
	listSize    int
	neverServed bool
	// outcome is the outcome of the rejection.
	outcome site.Outcome
	// mayTest says that the budget allows a test, and that requests still wait for the verdict.
	mayTest bool
	// test is nil unless a rotation test is under way.
	test *quality.RotationTest
	// first is the result of the control request that has begun the test.
	first ControlResult
}

// NewRotationCheck returns nil unless a rejection of sub with that sign is a reason to test whether
// its proxy rotates. The proxy must be an entry of a list with listSize entries, and must count as
// fixed so far.
func (s *Store) NewRotationCheck(sub *Subject, sign site.Sign, listSize int, now time.Time) *RotationCheck {
	occasion := quality.Occasion{Outcome: sign.Outcome, SiteHasWorked: s.Assess(sub).Reached}
	if listSize > occasion.LongestList() || sub.Site.MaxTries() == 1 || !mayDependOnAddress(sign) {
		return nil
	}

	budget := s.Performance.Group(sub, now).RotationBudget(occasion)
	return &RotationCheck{
		budget: budget, listSize: listSize, outcome: sign.Outcome, mayTest: budget.HasRoom(now),
		neverServed: !occasion.SiteHasWorked && sign.Outcome == site.Refused,
	}
}

// MayTest reports whether a rotation test can follow the first control request. c can be nil.
func (c *RotationCheck) MayTest() bool { return c != nil && c.mayTest }

// IsTesting reports whether a rotation test is under way. c can be nil.
func (c *RotationCheck) IsTesting() bool { return c != nil && c.test != nil }

// IsOnlyEntry reports whether the proxy is the only entry of its list. c can be nil.
func (c *RotationCheck) IsOnlyEntry() bool { return c != nil && c.listSize == 1 }

// Connection returns the connection for the next control request. c can be nil.
func (c *RotationCheck) Connection() quality.Connection {
	switch {
	case c == nil:
		return quality.AnyConnection
	case c.test != nil:
		return c.test.Next()
	case c.mayTest:
		return quality.RejectedConnection
	}
	return quality.ServedConnection
}

// Take records the result of a control request. Once the rotation test is over, it replaces got
// with the result that has begun the test. c can be nil.
func (c *RotationCheck) Take(got *ControlResult, now time.Time) quality.RotationResult {
	if c == nil {
		return quality.Fixed
	}

	reply := got.reply()
	if c.test == nil {
		return c.begin(got, reply, now)
	}
	if c.test.Next() == quality.RejectedConnection && !got.Reused {
		reply = quality.Lost
	}

	result := c.test.Take(reply)
	if result == quality.Rotates {
		c.budget.Refill()
	}

	if result != quality.Testing {
		c.test = nil
		*got = c.first
	}
	return result
}

func (c *RotationCheck) begin(got *ControlResult, reply quality.Reply, now time.Time) quality.RotationResult {
	c.mayTest = c.mayTest && c.budget.HasRoom(now)
	// A limit per address can be over by the time of the control request, but a ban cannot.
	isForbiddenURL := c.outcome == site.Refused && reply != quality.Rejected
	if !c.mayTest || isForbiddenURL {
		return quality.Fixed
	}

	c.budget.Spend(now)
	c.first = *got
	c.test = &quality.RotationTest{ListSize: c.listSize, NeverServed: c.neverServed}
	return quality.Testing
}

// StopTesting ends the rotation test, so that the results of later control requests go straight to
// package blocks. c can be nil.
func (c *RotationCheck) StopTesting() {
	if c != nil {
		c.mayTest = false
		c.test = nil
	}
}

// AcceptRotation applies the result of a RotationCheck of sub, and reports whether each connection
// of its proxy counts as a separate exit from now on. If so, it forgets the evidence against the
// proxy as a whole.
func (s *Store) AcceptRotation(sub *Subject, result quality.RotationResult, now time.Time) (rotates bool, _ Effects) {
	if !sub.Proxy.quality.Rotation.Accept(result, sub.Site.Key, now) {
		return false, Effects{}
	}

	s.Performance.notice(sub)
	for _, known := range s.Sites.known.All() {
		known.Observe(blocks.Rotation{ID: sub.Spec.ID}, now)
	}

	var effects Effects
	if s.Assess(sub).Group.Blocked {
		effects = s.Record(sub,
			blocks.Unban{Exits: map[string]bool{sub.Spec.ID: true}, Groups: map[string]bool{sub.Spec.Group: true}},
			now)
	}
	effects.Wake = true
	return true, effects
}

// doubtRotation is called after a rejection of sub. earlier counts the earlier responses on its
// connection. While it is only assumed that the proxy rotates, the next try takes a new connection
// to see whether that helps. That costs the site less than control requests on each connection.
func doubtRotation(sub *Subject, earlier, load int, now time.Time) (Renewal, Effects) {
	switch rotation := &sub.Proxy.quality.Rotation; {
	case earlier == 0:
		rotation.RejectedNew(sub.Site.Key, now)
		return Renewal{RejectedNew: true}, Effects{MayBeFixed: true}
	case rotation.Unproven():
		rotation.RejectedOld(load)
		return Renewal{Escapes: true}, Effects{RenewID: true}
	}
	return Renewal{}, Effects{}
}

// learnRate adds a learned rate to effects, so that the site of sub is paced. The exception is a
// connection that is only assumed to have an address of its own. A rate per exit would then be far
// too low, so the assumption is dropped instead, unless new connections get past the limit.
func (s *Store) learnRate(sub *Subject, e *blocks.LearnRate, effects *Effects, now time.Time) {
	rotation := &sub.Proxy.quality.Rotation
	isProven := rotation.Found() && !rotation.Unproven()
	switch {
	case e.Login != blocks.Key{}:
		effects.Rates = append(effects.Rates, Rate{Key: e.Login, Limit: e.Limit})
	case sub.VendorID == nil, sub.Spec.Rotating != nil, isProven:
		effects.Rates = append(effects.Rates, Rate{Key: sub.Scope.Key, Limit: e.Limit})
	case rotation.Unproven() && !s.Performance.Site(sub, now).AddressLimit.Holds():
		rotation.Disprove(now)
		effects.MayBeFixed = true
	}
}
