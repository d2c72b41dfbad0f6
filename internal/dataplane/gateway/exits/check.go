package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// nobody is the peer of the searches that a Check makes.
var nobody absentPeer

type absentPeer struct{}

func (absentPeer) Left() bool { return false }

// Check carries the control requests of a blocks.Check to the server of the request that has caused it. Its receiver must call Next and
// Report in turn, until Next returns nil.
type Check struct {
	m     *Manager
	check *blocks.Check
	// origin is the try whose exit is checked.
	origin *Try
	// try carries the next control request. It is nil during a pause, so that the check holds no lease and delays no drain.
	try *Try
	// forSilence says that silent tries wait for the first result.
	forSilence bool
	// rotation is nil unless the check also asks whether the proxy rotates. over says that it does, which ends the check.
	rotation *rotationCheck
	over     bool
	// sent is the last control request, and repeated counts how often in a row that has failed through a flaky proxy.
	sent     blocks.Step
	repeated int
}

// addOwnCheck appends the check for t.check, if there is one. A control request that is sent at once is under l, unless that is nil.
func (m *Manager) addOwnCheck(checks []*Check, t *Try, l *lease, now time.Time) []*Check {
	if t.check != nil {
		checks = append(checks, m.newCheck(t.check, t, l, now))
		t.check = nil
	}
	return checks
}

// newCheck returns the check for q, which is about the exit of from.
func (m *Manager) newCheck(q *blocks.Check, from *Try, l *lease, now time.Time) *Check {
	// A check can last for minutes, and must not keep the request in memory.
	origin := &Try{m: m, client: from.client, host: from.host, exit: from.exit, spec: from.spec, site: from.site, lease: l, purpose: forCheck, slowest: from.slowest}
	origin.crawled = from.crawled
	origin.scope = from.scope
	origin.generation = from.proxy.quality.Rotation.Generation
	c := &Check{m: m, check: q, origin: origin}
	if from.rotation != nil {
		c.rotation = new(*from.rotation)
	}
	if c.stepLocked(now).Kind == blocks.Urgent {
		c.try = origin

		if m.view.stopped || from.WasCut() && !from.WasSilenced() || origin.overBudget(now) {
			origin.Cut()
		}
		m.register(origin, now)
	} else {
		c.rotation.stopTesting()
	}
	return c
}

// ControlRequest is one request of a Check.
type ControlRequest struct {
	Try *Try
	blocks.Step
	// Costly says that traffic is paid for, that the page may be large, and that its head would be enough.
	Costly bool
	// Slowest is about the longest time that the site's recent responses have taken.
	Slowest    time.Duration
	Connection quality.Connection
	// NeedsConnection says that the next control request may have to use the same one.
	NeedsConnection bool
}

// ControlResult is what a control request has shown.
type ControlResult struct {
	site.Summary
	// Conclusive is false if the request has failed before it could show anything about the site. Reused is as in transport.Attempt.
	Conclusive, Reused bool
}

// Next blocks until the next control request is due, and returns nil if there is none. It returns soon after ctx ends.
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
	if c.repeated == 0 { // what other exits were doing counts from the turn of the first of the repetitions
		t.sent = time.Time{}
	}
	if t.exit != c.origin.exit {
		step = c.check.ThroughOtherExit(step)
	}
	c.sent = step
	metered := t.spec.PerGB > 0 || t.vendor != nil || t.proxy.coverage.Load() != nil
	return &ControlRequest{
		Try: t, Step: step, Slowest: c.origin.slowest, Costly: metered && c.check.Control.Large && !step.Full, Connection: c.rotation.connection(),
		NeedsConnection: c.rotation != nil && c.rotation.test != nil,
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
	if c.origin.proxy.removed && step.Kind == blocks.Test {
		step.At = now
	}
	step.Elsewhere = step.Elsewhere && c.isWanted(step)
	return step
}

// isWanted reports whether a test is worth sending. A broad crawl has usually left a small host by then.
func (c *Check) isWanted(step blocks.Step) bool {
	if step.IfWanted || c.origin.crawled.IsSmall(c.m.o.Clock.Now()) {
		return c.m.waiting.byHost.Held(c.origin.host) > 0
	}
	return true
}

// Report takes the result of the control request. It returns further checks.
func (c *Check) Report(got ControlResult) (further []*Check) {
	t, m := c.try, c.m
	t.meter()
	m.mu.Lock()
	defer m.mu.Unlock()
	now, found := m.o.Clock.Now(), quality.Fixed
	if c.mustRepeatLocked(got, now) {
		return nil
	}
	if c.forSilence {
		c.forSilence = false
		m.evidence.endSilence(t, !got.Conclusive || got.Outcome == site.Unreachable)
	}
	if c.rotation != nil {
		found = c.rotation.take(&got, now)
	}
	switch {
	case c.origin.isOutdated():
		c.over = true
	case found == quality.Testing:
	case !t.proxy.quality.Rotation.Accept(found, t.site.Key, now):
		further = c.observeLocked(got, now)
	default:
		c.over = true

		m.foundRotating(t, now)
	}
	if c.stepLocked(now).Kind != blocks.Urgent {
		m.end(t, now)
		c.try = nil
		c.rotation.stopTesting()
	}
	return further
}

// mustRepeatLocked reports whether a control request has failed in a way in which its proxy often fails, so that it shows nothing yet.
func (c *Check) mustRepeatLocked(got ControlResult, now time.Time) bool {
	p, host := c.try.proxy, c.try.host
	if !got.Conclusive || got.Outcome != site.Unreachable {
		c.repeated = 0
		p.quality.Reached(host)
		return false
	}
	c.repeated++
	if !p.quality.IsShutOut(host) && c.mayBeChance(got.Sign, now) {
		return true
	}
	if c.repeated > 1 {
		p.quality.ShutOut(host)
	}
	c.repeated = 0
	return false
}

func (c *Check) mayBeChance(sign site.Sign, now time.Time) bool {
	const maxResets = 2 // those requests may have reached the site
	return c.try.Performance().group(now).MayFailInARow(c.repeated) && (sign != site.Reset || c.repeated <= maxResets)
}

func (c *Check) observeLocked(got ControlResult, now time.Time) []*Check {
	t, m := c.try, c.m
	result := blocks.ControlResult{Check: c.check, Exit: m.evidence.describe(t.exit), Summary: got.Summary}
	result.Exit.Flaky = t.Performance().group(now).IsFlaky()
	if got.Conclusive {
		result.Sent = t.sent
		m.observeControl(t, c.sent.Path, &got.Summary, now)
	}

	return m.observe(t, result, now)
}

// beginTest returns the try for a test that is due, or nil if the step has changed instead.
func (c *Check) beginTest(ctx context.Context, step blocks.Step) *Try {
	client, now := *c.origin.client, c.m.o.Clock.Now()
	client.Session = ""
	if step.Elsewhere && ctx.Err() == nil {
		if t := c.acquire(ctx, &client, now); t != nil {
			return t
		}
	}
	if !c.claim(ctx) {
		return nil
	}
	client.Pin = c.origin.spec.Name
	t := c.acquire(ctx, &client, now.Add(MaxWait))
	if t != nil && t.exit == c.origin.exit {
		return t
	}
	if t != nil { // the proxy has been replaced
		t.End()
	}
	c.origin.report(blocks.TestSkipped{Check: c.check})
	return nil
}

// acquire returns the try of a test, through the pinned proxy or else through a working one of the same tier or a lower one.
func (c *Check) acquire(ctx context.Context, client *Client, deadline time.Time) *Try {
	s := &Search{}
	s.Begin(c.m, Query{Client: client, Host: c.origin.host, Peer: nobody, Page: Page{Address: c.check.Origin.Address, Path: c.check.Control.Path, Deadline: deadline}})
	s.dearer = policy.Above(c.origin.spec.Tier)
	t, _ := s.Acquire(ctx, Need{Responded: true})
	if t != nil {
		t.crawled = c.origin.crawled
		if t.siteKey() == c.origin.siteKey() { // the control may belong to another section
			t.scope = c.origin.scope
		}
	}
	return t
}

// claim reports whether the test is still due and should be sent, and then counts it. If it is not wanted, it is skipped.
func (c *Check) claim(ctx context.Context) bool {
	m, o := c.m, c.origin
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	step := c.stepLocked(now)
	hasOwnCooldown := o.site.Spec != nil && o.site.Spec.Cooldown() > 0
	switch {
	case ctx.Err() != nil, o.proxy.removed, step.AfterBan && (hasOwnCooldown || !m.view.cooldowns.of(o.proxy, o.host, now).Active()):
		m.observe(o, blocks.TestSkipped{Check: c.check}, now)
	case step.Kind != blocks.Test || step.At.After(now): // another exit of the group has been quicker
	case !c.isWanted(step):
		m.observe(o, blocks.TestSkipped{Check: c.check, Later: true}, now)
	default:
		m.observe(o, blocks.Sending{Exit: m.evidence.describe(o.exit)}, now)
		return true
	}
	return false
}

type silenceKey struct {
	site blocks.Key
	exit exit
}

// Silent says that t has got no response for its Patience. A firewall that drops packets looks like a slow page, so it returns a check on
// a new connection, unless one is under way. t is cut only if that fails too.
func (t *Try) Silent() []*Check {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.m.checkSilence(t, t.m.o.Clock.Now())
}

func (m *Manager) checkSilence(t *Try, now time.Time) []*Check {
	ev, key := m.evidence, silenceKey{t.siteKey(), t.exit}
	ev.silent[key] = append(ev.silent[key], t)
	if len(ev.silent[key]) > 1 {
		return nil
	}
	m.observe(t, blocks.Silence{Request: t.described()}, now)
	checks := m.addOwnCheck(nil, t, t.lease, now)
	checks[0].forSilence = true
	return checks
}

// endSilence follows the control request of t. If that has failed too, it cuts the tries that are still silent.
func (ev *evidence) endSilence(t *Try, failed bool) {
	key := silenceKey{t.siteKey(), t.exit}
	for _, silent := range ev.silent[key] {
		if failed && !silent.activity.responded() {
			silent.link.silenced.Store(true)
			silent.Cut()
		}
	}
	delete(ev.silent, key)
}
