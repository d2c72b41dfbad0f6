package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// controlPeer stands in for the client connection in the searches that a Check makes. It never leaves.
var controlPeer absentPeer

type absentPeer struct{}

func (absentPeer) Left() bool { return false }

// Check finds out whether a site rejects an exit, by sending the control requests of a
// blocks.Check. They go to the server of the request that has caused the check. The receiver of a
// Check must call Next and Report alternately, until Next returns nil.
type Check struct {
	m     *Manager
	check *blocks.Check
	// origin is the try whose exit is checked.
	origin *Try
	// try carries the next control request. It is nil while the check waits between control
	// requests, so that the check holds no lease and does not delay the drain of a proxy.
	try *Try
	// slowest is about the longest time that the site's recent responses had taken when the check
	// began (quality.Site.Slowest).
	slowest time.Duration
	// forSilence says that tries which have got no response are waiting for the result of the
	// check's first control request.
	forSilence bool
	// rotation is nil unless the check also tests whether the proxy rotates its address.
	rotation *judgement.RotationCheck
	// over says that the check has ended early, because the proxy has been reclassified: it was
	// found to rotate its address, or to have a fixed address after all.
	over bool
	// sent is the last control request.
	sent blocks.Step
	// repeated counts how often in a row the last control request has failed through a flaky proxy.
	repeated int
}

// addOwnCheck appends a Check, which tests the exit of t with control requests, to checks if
// t.check calls for one. l is the lease for a control request that is sent at once, or nil.
func (m *Manager) addOwnCheck(checks []*Check, t *Try, l *inventory.Lease, now time.Time) []*Check {
	if t.check == nil {
		return checks
	}

	origin := t.forCheckOf(t.exit, t.spec)
	origin.lease = l
	if t.WasCut() && !t.WasSilenced() {
		origin.Cut()
	}

	var rotation *judgement.RotationCheck
	if t.suspicion != nil {
		rotation = t.suspicion.rotation
	}

	checks = append(checks, m.newCheck(t.check, origin, rotation, now))
	t.check = nil
	return checks
}

// forCheckOf returns a new Try that represents the exit e at the site of t, for use as the
// Check.origin of a check of e. A check can last for minutes, so the new Try must not keep the
// request of t in memory.
func (t *Try) forCheckOf(e inventory.Exit, spec *inventory.Spec) *Try {
	origin := t.m.newTry(t.client, t.subject.Host, e, spec)
	origin.purpose = forCheck
	origin.subject.Site = t.subject.Site
	origin.subject.Scope = t.subject.Scope
	origin.subject.Crawled = t.subject.Crawled
	return origin
}

// newCheck returns the Check that sends the control requests of check, which test the exit of the
// try origin. rotation can be nil.
func (m *Manager) newCheck(check *blocks.Check, origin *Try, rotation *judgement.RotationCheck, now time.Time) *Check {
	c := &Check{m: m, check: check, origin: origin, slowest: m.evidence.Performance.Slowest(&origin.subject)}
	if rotation != nil {
		c.rotation = new(*rotation)
	}

	if c.stepLocked(now).Kind != blocks.Urgent {
		c.rotation.StopTesting()
		return c
	}

	c.try = origin
	if m.view.IsStopped() || origin.overBudget(now) {
		origin.Cut()
	}
	m.register(origin, now)
	return c
}

// ControlRequest is one request of a Check, which the gateway sends itself to test whether a site
// rejects an exit.
type ControlRequest struct {
	Try *Try
	blocks.Step
	// Costly says that traffic through the proxy is paid for, that the page may be large, and that
	// a HEAD request would be enough.
	Costly bool
	// Slowest is about the longest time that the site's recent responses have taken.
	Slowest    time.Duration
	Connection quality.Connection
	// NeedsConnection says that the connection must be kept open, because the next control request
	// may have to use it.
	NeedsConnection bool
}

// ControlResult is the result of a control request, which the gateway sends itself to test an exit.
type ControlResult = judgement.ControlResult

// Next blocks until the next control request is due, and returns nil if there is none. It returns
// soon after ctx ends.
func (c *Check) Next(ctx context.Context) *ControlRequest {
	if c.repeated > 0 {
		return c.request(c.sent)
	}

	for step := c.step(); step.Kind != blocks.Stop; step = c.step() {
		if timing.Wait(ctx, c.m.o.Clock, nil, step.At) {
			continue
		}
		if c.try == nil {
			c.try = c.beginTest(ctx, step)
		}
		if c.try != nil {
			return c.request(step)
		}
	}
	return nil
}

func (c *Check) request(step blocks.Step) *ControlRequest {
	t := c.try
	// A repeated control request keeps the send time of the first attempt, because the results of
	// other exits are compared from that time on.
	if c.repeated == 0 {
		t.sent = time.Time{}
	}
	if t.exit != c.origin.exit {
		step = c.check.ThroughOtherExit(step)
	}

	c.sent = step
	metered := t.spec.PerGB > 0 || t.exit.Vendor != nil || t.exit.Proxy.Coverage() != nil
	return &ControlRequest{
		Try: t, Step: step, Slowest: c.slowest, Costly: metered && c.check.Control.Large && !step.Full,
		Connection:      c.rotation.Connection(),
		NeedsConnection: c.rotation.IsTesting(),
	}
}

func (c *Check) step() blocks.Step {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	return c.stepLocked(c.m.o.Clock.Now())
}

func (c *Check) stepLocked(now time.Time) blocks.Step {
	if c.over {
		return blocks.Step{}
	}

	step := c.origin.known().NextStep(c.check, now)
	if c.origin.exit.Proxy.Removed {
		step.At = now
	}
	step.Elsewhere = step.Elsewhere && c.isWanted(step)
	return step
}

// isWanted reports whether it is worth sending a control request to test the paused or banned exit.
// By the time that the test is due, a crawl of many hosts has usually finished with a host that has
// few pages.
func (c *Check) isWanted(step blocks.Step) bool {
	crawled, now := c.origin.subject.Crawled, c.m.o.Clock.Now()
	if step.IfWanted || crawled.IsSmall(now) {
		return c.m.waiting.forHost(c.origin.subject.Host) > 0 || crawled.LacksExits(now)
	}
	return true
}

// Report records the result of the last control request. It returns any further checks that the
// result begins.
func (c *Check) Report(got ControlResult) (further []*Check) {
	t, m := c.try, c.m
	t.meter()
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	if c.mustRepeatLocked(got, now) {
		return nil
	}

	if c.forSilence {
		c.forSilence = false
		m.silent.end(t, &got)
	}

	switch found := c.rotation.Take(&got, now); {
	case c.origin.isOutdated():
		c.over = true
	case found == quality.Testing:
	case c.acceptRotationLocked(found, now):
		c.over = true
	default:
		further = c.recordLocked(got, now)
	}

	if c.stepLocked(now).Kind != blocks.Urgent {
		m.unregister(t, now)
		c.try = nil
		c.rotation.StopTesting()
	}
	return further
}

// mustRepeatLocked reports whether a control request has failed in a way in which its proxy often
// fails, so that the failure shows nothing yet and the request must be repeated.
func (c *Check) mustRepeatLocked(got ControlResult, now time.Time) bool {
	performance := &c.m.evidence.Performance
	if !got.Conclusive || got.Outcome != site.Unreachable {
		c.repeated = 0
		performance.ControlReached(&c.try.subject)
		return false
	}

	c.repeated++
	if performance.ControlFailed(&c.try.subject, got.Sign, c.repeated, now) {
		return true
	}
	c.repeated = 0
	return false
}

// acceptRotationLocked applies the result of a rotation test. It reports whether each connection of
// the proxy counts as a separate exit from now on.
func (c *Check) acceptRotationLocked(found quality.RotationResult, now time.Time) bool {
	t, m := c.try, c.m
	rotates, effects := m.evidence.AcceptRotation(&t.subject, found, now)
	if rotates {
		m.carryOut(t, effects, now)
		m.o.Transport.DropProxies(map[string]bool{t.spec.ID: true})
	}
	return rotates
}

func (c *Check) recordLocked(got ControlResult, now time.Time) []*Check {
	t, m := c.try, c.m
	result := blocks.ControlResult{Check: c.check, Exit: m.view.Describe(t.exit), Summary: got.Summary}
	result.Exit.Flaky = m.evidence.Performance.Group(&t.subject, now).IsFlaky()
	if got.Conclusive {
		result.Sent = t.sent
		c.recordClassLocked(&got.Summary, now)
	}
	return m.record(t, result, now)
}

// recordClassLocked passes the response to a control request to package scopes, which finds the sections
// of a site that have a limit of their own. It does so only if the class of the request's path is known
// already, because a page that no client wants is no reason to treat a section separately.
func (c *Check) recordClassLocked(s *site.Summary, now time.Time) {
	t, sites := c.try, c.m.evidence.Sites
	control := scopes.Request{
		Path: scopes.ClassOf(t.subject.Host, c.sent.Path),
		Exit: t.subject.ExitID,
		Sent: t.sent,
	}
	if sites.Scopes(t.subject.SiteKey()).Knows(control.Path) {
		response := judgement.ClassResponse{Request: control, URL: c.sent.Path, Summary: s}
		c.m.carryOut(t, sites.RecordClass(&t.subject, &response, now), now)
	}
}

// beginTest returns the try for a scheduled control request, which tests whether the site accepts
// requests again. It returns nil if the check's next step has changed instead.
func (c *Check) beginTest(ctx context.Context, step blocks.Step) *Try {
	client, now := *c.origin.client, c.m.o.Clock.Now()
	client.Session = ""
	if step.Elsewhere && ctx.Err() == nil {
		if t := c.acquire(ctx, &client, now); t != nil {
			return t
		}
	}

	if !c.claimTest(ctx) {
		return nil
	}

	client.Pin = c.origin.spec.Name
	t := c.acquire(ctx, &client, now.Add(MaxWait))
	if t != nil && t.exit == c.origin.exit {
		return t
	}
	if t != nil { // the proxy has been replaced
		t.End(Conclusion{})
	}

	c.skipTest()
	return nil
}

func (c *Check) skipTest() {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	c.m.record(c.origin, blocks.TestSkipped{Check: c.check}, c.m.o.Clock.Now())
}

// acquire returns the try for a control request of the check, or nil. The try goes through the proxy to
// which client is pinned, or else through a working proxy of the checked exit's tier or a lower tier.
func (c *Check) acquire(ctx context.Context, client *Client, deadline time.Time) *Try {
	s, origin := &Search{}, &c.origin.subject
	s.Begin(c.m, Query{
		Client: client,
		Host:   origin.Host,
		Peer:   controlPeer,
		Page:   Page{Address: c.check.Origin.Address, Path: c.check.Control.Path, Deadline: deadline},
	})

	t, _ := s.Acquire(ctx, &Need{
		Responded:  true,
		LastResort: client.Pin != "",
		Tiers:      Tiers{Dearer: policy.Above(origin.Spec.Tier)},
	})
	if t == nil {
		return nil
	}

	t.subject.Crawled = origin.Crawled
	if t.subject.SiteKey() == origin.SiteKey() {
		// The control request may belong to another section or owner than the checked request.
		t.subject.Scope = origin.Scope
	}
	return t
}

// claimTest reports whether the scheduled control request through the checked exit is still due and
// should be sent, and if so records that it is being sent. A control request that is not worth
// sending is recorded as skipped.
func (c *Check) claimTest(ctx context.Context) bool {
	m, o := c.m, c.origin
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	step := c.stepLocked(now)
	hasOwnCooldown := o.Site().Spec != nil && o.Site().Spec.Cooldown() > 0
	mayLiftBan := !hasOwnCooldown && m.view.CooldownOf(o.exit.Proxy, o.subject.Host, now).Active()
	switch {
	case ctx.Err() != nil, o.exit.Proxy.Removed, step.AfterBan && !mayLiftBan:
		m.record(o, blocks.TestSkipped{Check: c.check}, now)
	case step.Kind != blocks.Test || step.At.After(now): // another exit of the group has had its control request first
	case !c.isWanted(step):
		m.record(o, blocks.TestSkipped{Check: c.check, Later: true}, now)
	default:
		m.record(o, blocks.Sending{Exit: m.view.Describe(o.exit)}, now)
		return true
	}
	return false
}
