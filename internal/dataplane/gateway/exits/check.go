package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// Check asks for a control request through the exit of Try. Its receiver must call Report until that returns false.
type Check struct {
	Try *Try
	// Path is on the server of the request that has caused the check.
	Path string
	// AsSent says that this is that request, which has no secrets, with all of its fields.
	AsSent bool

	// static says that the response to Path has been, as in site.Static.
	static bool
	// conclude takes a response under the mutex, and reports whether another control request must follow.
	conclude func(s site.Summary, now time.Time) (again bool)
}

// Report takes the response to the control request, which is zero if there was none. It reports whether another must follow.
func (c *Check) Report(s site.Summary) (again bool) {
	c.Try.meter()
	m := c.Try.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	if c.conclude(s, now) {
		return true
	}
	m.end(c.Try, now)
	return false
}

// finding says what the response to c shows.
func (c *Check) finding(s site.Summary) blocks.Finding {
	switch {
	case s.Result == site.Banned && c.static:
		return blocks.StaticControlBlocked
	case s.Result == site.Banned:
		return blocks.ControlBlocked
	case s.Result == site.OK && s.Grade != site.Failed && !s.Static:
		return blocks.ControlNormal
	}
	return blocks.Inconclusive
}

// pendingVerdict is shared by all requests that a site has blocked through one exit while a control request is under way.
type pendingVerdict struct {
	// done is closed when verdict is set.
	done    chan struct{}
	verdict blocks.Verdict
}

type verdictKey struct {
	site blocks.Key
	exit exit
}

func decided(v blocks.Verdict) *pendingVerdict {
	p := &pendingVerdict{done: make(chan struct{})}
	p.decide(v)
	return p
}

func (p *pendingVerdict) decide(v blocks.Verdict) {
	p.verdict = v
	close(p.done)
}

func (p *pendingVerdict) decided() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (t *Try) audience() blocks.Audience {
	page := &t.request.query.Page
	return blocks.Audience{Principal: t.client.Principal, Group: t.spec.Group, Address: page.Address, ServerName: page.ServerName, Host: page.Authority}
}

// controlFor returns the control for the request of t, if there is one.
func (ev *evidence) controlFor(t *Try, now time.Time) (blocks.Control, bool) {
	control, ok := ev.open(t, now).Control(t.audience(), now)
	if spec := t.site.Spec; spec != nil && spec.ControlPath != "" {
		control.Path = spec.ControlPath
		ok = true
	}
	return control, ok
}

// newCheck begins a try for control through the exit of from, under l if that is not nil.
func (m *Manager) newCheck(from *Try, l *lease, control blocks.Control, now time.Time) *Check {
	t := &Try{m: m, client: from.client, host: from.host, exit: from.exit, spec: from.spec, site: from.site, lease: l, purpose: forCheck}
	if m.view.stopped || from.link.wasCut() || t.overBudget(now) {
		t.link.cut()
	}
	m.register(t, now)
	return &Check{Try: t, Path: control.Path, static: control.Static}
}

// followUp returns the check that the response to t calls for, or nil. t has not ended yet, so the check can share its lease.
func (m *Manager) followUp(t *Try, now time.Time) *Check {
	switch t.sequel {
	case testPage:
		return m.checkPage(t, now)
	case verifyLimit:
		return m.checkLimit(t, now)
	case suspectExit:
		return m.suspect(t, now)
	case noSequel:
	}
	return nil
}

func (m *Manager) checkPage(from *Try, now time.Time) *Check {
	audience := from.audience()
	c := m.newCheck(from, from.lease, blocks.Control{Path: from.request.query.Page.Path}, now)
	c.conclude = func(s site.Summary, now time.Time) bool {
		if s.Result == site.OK && s.Grade == site.Served {
			m.evidence.open(c.Try, now).Learn(audience, blocks.Control{Path: c.Path, Static: s.Static}, now)
		}
		return false
	}
	return c
}

// checkLimit ends all pauses that the request of from has caused if the response to a control request is normal.
func (m *Manager) checkLimit(from *Try, now time.Time) *Check {
	control, ok := m.evidence.controlFor(from, now)
	if !ok {
		return nil
	}
	c, met := m.newCheck(from, from.lease, control, now), &from.request.limits
	c.conclude = func(s site.Summary, now time.Time) bool {
		if c.finding(s) == blocks.ControlNormal {
			met.onlyURL = true
			for _, paused := range met.paused {
				m.evidence.open(c.Try, now).Resume(m.evidence.describe(paused))
			}
			m.view.announce()
		}
		return false
	}
	return c
}

// suspect takes the blocked response to t, and sets its verdict.
func (m *Manager) suspect(t *Try, now time.Time) *Check {
	ev, r := m.evidence, t.request
	if m.view.cooldowns.of(t.proxy, t.host, now).Banned || t.vendor != nil && t.vendor.state != usable { // the request was sent before the ban
		t.verdict = decided(blocks.Refused)
		return nil
	}
	control, ok := ev.controlFor(t, now)
	if r.need.Extra.Has(t.spec.Tier) && !ok { // the URL is forbidden in a lower tier, so the response is no evidence against this group
		m.vendor.giveUp(t.vendor)
		t.verdict = decided(blocks.Unknown)
		return nil
	}
	outcome := ev.open(t, now).Suspect(ev.describe(t.exit), r.query.Page.Path, ok && t.site.MaxTries() > 1, now)
	if outcome.Verdict != blocks.Undecided {
		ev.carryOut(t, outcome, now)
		t.verdict = decided(outcome.Verdict)
		return nil
	}
	return m.checkExit(t, t.lease, control, now)
}

// reopen suspects the exit of the earlier try t again, because its request has since fetched a page through another exit.
func (m *Manager) reopen(t *Try, fetched blocks.Control, now time.Time) *Check {
	p, ev := t.proxy, m.evidence
	if p.removed || !p.spec.Available || m.view.cooldownFor(t.client, t.exit, t.host, now).Active() {
		return nil
	}
	known, e := ev.open(t, now), ev.describe(t.exit)
	proven := p.spec.Capped || known.Proven(e) // the lease of a capped one has been given back
	if !proven && t.request.query.Page.Use != AsSent || !known.Reopen(e, now) {
		return nil
	}
	if proven {
		ev.carryOut(t, known.Refuse(e, now), now)
		return nil
	}
	c := m.checkExit(t, nil, fetched, now)
	if c != nil {
		c.AsSent = true
	}
	return c
}

// checkExit makes suspect wait for the verdict about its exit. It returns nil if a control request for that is under way already.
func (m *Manager) checkExit(suspect *Try, l *lease, control blocks.Control, now time.Time) *Check {
	ev, key := m.evidence, verdictKey{suspect.siteKey(), suspect.exit}
	if suspect.verdict = ev.verdicts[key]; suspect.verdict != nil {
		return nil
	}
	pending := &pendingVerdict{done: make(chan struct{})}
	suspect.verdict = pending
	ev.verdicts[key] = pending
	c := m.newCheck(suspect, l, control, now)
	c.conclude = func(s site.Summary, now time.Time) bool {
		known, e := ev.open(c.Try, now), ev.describe(c.Try.exit)
		outcome := known.Weigh(e, c.finding(s), now)
		if outcome.Verdict == blocks.Undecided {
			return true
		}
		known.End(e, now)
		ev.carryOut(c.Try, outcome, now)
		delete(ev.verdicts, key)
		pending.decide(outcome.Verdict)
		return false
	}
	return c
}
