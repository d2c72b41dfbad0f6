package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// ControlResult is the result of a control request, which the gateway sends itself to test an exit.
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
	// outcome classifies the site's rejection that has started the check, for example as a refusal
	// or a rate limit.
	outcome site.Outcome
	// mayTest says that the budget for rotation tests allows another test, and that requests still
	// wait for the verdict on the rejection.
	mayTest bool
	// test is nil unless a rotation test is under way.
	test *quality.RotationTest
	// first is the result of the control request that has begun the rotation test.
	first ControlResult
}

// NewRotationCheck returns a test of whether the proxy of sub rotates its address. It returns nil
// unless the kind of rejection (sign) is a reason for such a test. The proxy must come from a proxy
// list with listSize entries, and must count as having a fixed address so far.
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

// IsOnlyEntry reports whether the tested proxy is the only entry of the proxy list that it comes
// from. c can be nil.
func (c *RotationCheck) IsOnlyEntry() bool { return c != nil && c.listSize == 1 }

// Connection says which kind of connection the next control request must use, such as the
// connection that the site has rejected. c can be nil.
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

// Take records the result of a control request. Once the rotation test is over, it overwrites got
// with the result of the first control request, which began the test. c can be nil.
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
	// A rate limit per address can be over by the time of the control request, but a ban cannot. So if
	// the site has refused a request but does not reject the control request, the URL was the cause.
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

// doubtRotation is called after the site has rejected the try sub. earlier counts the earlier
// responses on its connection. While it is only assumed that the proxy rotates its address, the
// next try takes a new connection to see whether that helps. That costs the site less than control
// requests on each connection.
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

// learnRate adds a learned rate to effects, so that requests to the site of sub are paced. It adds
// none if the gateway only assumes that each connection through the proxy has an address of its
// own, because a rate per exit would then be far too low. That assumption is dropped instead,
// unless new connections get past the limit.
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
