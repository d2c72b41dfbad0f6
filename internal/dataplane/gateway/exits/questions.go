package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// pendingVerdict is shared by all requests that a site has rejected through one exit while a control request is under way.
type pendingVerdict struct {
	// done is closed when the other fields are set, as in blocks.Outcome.
	done     chan struct{}
	verdict  blocks.Verdict
	unproven bool
}

type verdictKey struct {
	site blocks.Key
	exit exit
}

func decided(o blocks.Outcome) *pendingVerdict {
	p := &pendingVerdict{done: make(chan struct{})}
	p.decide(o)
	return p
}

func (p *pendingVerdict) decide(o blocks.Outcome) {
	p.verdict = o.Verdict
	p.unproven = o.Unproven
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

// controlFor returns the control for a and the exit of t.
func (ev *evidence) controlFor(t *Try, a blocks.Audience, now time.Time) blocks.Control {
	switch spec := t.site.Spec; {
	case t.site.MaxTries() == 1:
		return blocks.Control{}
	case spec != nil && spec.ControlPath != "":
		return blocks.Control{Path: spec.ControlPath, Source: blocks.Stated}
	}
	return ev.open(t, now).Control(a, ev.describe(t.exit), now)
}

// newCheck returns a check of the exit of from, whose first step is that. A control request that is sent at once is under l, unless
// that is nil.
func (m *Manager) newCheck(from *Try, l *lease, a blocks.Audience, control blocks.Control, first blocks.Step, now time.Time) *Check {
	c := &Check{m: m, audience: a, control: control, step: first}
	// A check can last for minutes, and must not keep the request in memory.
	c.origin = &Try{
		m: m, client: from.client, host: from.host, exit: from.exit, spec: from.spec, site: from.site, lease: l, purpose: forCheck,
		slowest: from.slowest, rejection: blocks.Rejection{Sign: from.rejection.Sign},
	}
	if first.Kind != blocks.SendControl {
		return c
	}
	c.try = c.origin
	if m.view.stopped || from.link.wasCut() && !from.WasSilenced() || c.try.overBudget(now) {
		c.try.link.cut()
	}
	m.register(c.try, now)
	return c
}

var sendAsFetched = blocks.Step{Kind: blocks.SendControl, AsFetched: true}

// followUp returns the check that the outcome of t calls for, or nil. t has not ended yet, so the check can share its lease.
func (m *Manager) followUp(t *Try, now time.Time) *Check {
	switch t.sequel {
	case testPage:
		return m.checkPage(t, now)
	case testFrontPage:
		return m.checkFrontPage(t, now)
	case verifyLimit:
		return m.checkLimit(t, now)
	case suspectExit:
		return m.suspect(t, now)
	case noSequel:
	}
	return nil
}

func (m *Manager) checkPage(from *Try, now time.Time) *Check {
	c := m.newCheck(from, from.lease, from.audience(), blocks.Control{Path: from.request.query.Page.Path}, sendAsFetched, now)
	c.weigh = func(f blocks.Finding, now time.Time) blocks.Outcome {
		if f.Normal() && f.Grade == site.Served {
			control := blocks.Control{Path: c.control.Path, Static: f.Static, Large: f.Large}
			m.evidence.open(c.origin, now).Learn(c.audience, m.evidence.describe(c.origin.exit), control, now)
		}
		return blocks.Outcome{}
	}
	return c
}

func (m *Manager) checkFrontPage(from *Try, now time.Time) *Check {
	c := m.newCheck(from, from.lease, from.audience(), blocks.FrontPageControl, blocks.Step{Kind: blocks.SendControl}, now)
	c.weigh = func(f blocks.Finding, now time.Time) blocks.Outcome {
		if f.Normal() {
			m.evidence.open(c.origin, now).FrontPageWorks(c.audience, now)
		}
		return blocks.Outcome{}
	}
	return c
}

// checkLimit ends all pauses that the request of from has caused if the response to a control request is normal.
func (m *Manager) checkLimit(from *Try, now time.Time) *Check {
	control := m.evidence.controlFor(from, from.audience(), now)
	if control.Source <= blocks.FrontPage { // limits often leave that out
		return nil
	}
	first := blocks.Step{Kind: blocks.SendControl, AsFetched: control.Source == blocks.Stated}
	c, met := m.newCheck(from, from.lease, from.audience(), control, first, now), &from.request.limits
	c.weigh = func(f blocks.Finding, now time.Time) blocks.Outcome {
		if !f.Normal() || f.Static {
			return blocks.Outcome{}
		}
		met.onlyURL = true
		for _, paused := range met.paused {
			m.evidence.open(c.origin, now).Resume(m.evidence.describe(paused))
		}
		return blocks.Outcome{Opened: true}
	}
	return c
}

// suspect takes the rejection of t, and sets its verdict.
func (m *Manager) suspect(t *Try, now time.Time) *Check {
	ev, r, e := m.evidence, t.rejection, m.evidence.describe(t.exit)
	t.met = &blocks.Met{Exit: e, Sign: r.Sign, Limit: blocks.Limit{At: now}, Posted: r.Body != 0}
	switch {
	case m.view.cooldowns.of(t.proxy, t.host, now).Banned, t.vendor != nil && t.vendor.state != usable: // the request was sent before the ban
		t.verdict = decided(blocks.Outcome{Verdict: blocks.Refused})
		return nil
	case r.Sign.Outcome != site.Refused && !ev.known.Get(t.siteKey()).Reached(): // broad crawls are full of dead hosts
		t.verdict = decided(blocks.Outcome{Verdict: blocks.Occasional})
		return nil
	}
	r.Control = ev.controlFor(t, t.audience(), now)
	if t.request.need.Extra.Has(t.spec.Tier) && r.Control.Source <= blocks.FrontPage {
		// The URL is forbidden in a lower tier, so the response is no evidence against this group.
		m.vendor.giveUp(t.vendor)
		t.verdict = decided(blocks.Outcome{Verdict: blocks.Unknown, Unproven: true})
		return nil
	}
	known := ev.open(t, now)
	outcome, d := known.Suspect(e, r, now)
	if outcome.Verdict == blocks.Presumed {
		t.met.Limit = known.Before(e, now)
	}
	ev.carryOut(t, &outcome, now)
	c := m.diagnose(t, t.lease, t.audience(), r.Control, d, outcome.Next, now)
	if t.verdict = ev.verdicts[verdictKey{t.siteKey(), t.exit}]; outcome.Verdict != blocks.Undecided || t.verdict == nil {
		outcome.Verdict = cmp.Or(outcome.Verdict, blocks.Unknown)
		t.verdict = decided(outcome)
	}
	return c
}

// reopen suspects the exit of the earlier try t again, because its request has since fetched a page through another exit.
func (m *Manager) reopen(t *Try, fetched blocks.Control, now time.Time) *Check {
	p, ev := t.proxy, m.evidence
	if p.removed || !p.spec.Available || m.view.cooldownFor(t.client, t.exit, t.host, now).Active() {
		return nil
	}
	if p.spec.Capped || t.request.query.Page.Use != AsSent { // the lease of a capped one has been given back
		fetched = blocks.Control{}
	}
	outcome, d := ev.open(t, now).Reopen(ev.describe(t.exit), fetched, now)
	ev.carryOut(t, &outcome, now)
	c := m.diagnose(t, nil, t.audience(), fetched, d, outcome.Next, now)
	if c != nil {
		c.asSent = true
	}
	return c
}

// conclude carries out what has followed from t, and returns the checks of the exits that were set aside.
func (m *Manager) conclude(t *Try, a blocks.Audience, o *blocks.Outcome, now time.Time) (checks []*Check) {
	ev := m.evidence
	for _, aside := range o.Retest {
		p := m.view.picker.proxies[aside.Name]
		if p == nil || p.spec.ID != aside.ID {
			continue
		}
		from := &Try{client: t.client, host: t.host, exit: exit{proxy: p}, spec: p.spec, site: t.site}
		control := ev.controlFor(from, a, now)
		if control.Source <= blocks.FrontPage { // nothing could show that the refusal has ended
			o.Bans = append(o.Bans, aside)
			continue
		}
		first, d := ev.open(t, now).Retest(aside, control, now)
		if c := m.diagnose(from, nil, a, control, d, first, now); c != nil {
			checks = append(checks, c)
		}
	}
	ev.carryOut(t, o, now)
	return checks
}

// diagnose returns the check that gives d its findings, or nil if it needs none.
func (m *Manager) diagnose(from *Try, l *lease, a blocks.Audience, control blocks.Control, d *blocks.Diagnosis, first blocks.Step, now time.Time) *Check {
	if d == nil || first.Kind == blocks.Stop {
		return nil
	}
	c := m.newCheck(from, l, a, control, first, now)
	c.weighFor(d, first.Kind == blocks.SendControl)
	return c
}

// weighFor passes the findings of c to d. awaited says that requests wait for its verdict.
func (c *Check) weighFor(d *blocks.Diagnosis, awaited bool) {
	m, t := c.m, c.origin
	ev, key := m.evidence, verdictKey{t.siteKey(), t.exit}
	var pending *pendingVerdict
	if awaited {
		pending = &pendingVerdict{done: make(chan struct{})}
		ev.verdicts[key] = pending
	}
	c.diagnosis = d
	c.weigh = func(f blocks.Finding, now time.Time) blocks.Outcome {
		known, e := ev.open(t, now), ev.describe(t.exit)
		if f.Normal() && !c.step.AsFetched && c.control.Source == blocks.Fetched {
			known.Verify(c.audience)
		}
		outcome := known.Weigh(e, d, f, now)
		if pending == nil || outcome.Verdict == blocks.Undecided {
			return outcome
		}
		known.End(e, now)
		if outcome.Verdict == blocks.Held && f.Outcome == site.Unreachable { // the proxy itself may be frozen
			m.health.failing[t.spec.Name] = struct{}{}
		}
		if ev.verdicts[key] == pending {
			delete(ev.verdicts, key)
		}
		pending.decide(outcome)
		pending = nil
		return outcome
	}
}

// Silent says that t has got no response for its Patience. A firewall that drops packets looks like a slow page, so it returns a check on
// a new connection, unless one is under way. t is cut only if that fails too.
func (t *Try) Silent() *Check {
	m, ev := t.m, t.m.evidence
	m.mu.Lock()
	defer m.mu.Unlock()
	now, key := m.o.Clock.Now(), verdictKey{t.siteKey(), t.exit}
	control := ev.controlFor(t, t.audience(), now)
	ev.silent[key] = append(ev.silent[key], t)
	if len(ev.silent[key]) > 1 {
		return nil
	}
	c, sent := m.newCheck(t, t.lease, t.audience(), control, blocks.Step{Kind: blocks.SendControl, AsFetched: control.Source == blocks.Stated}, now), t.sent
	c.fresh = true
	c.weigh = func(f blocks.Finding, now time.Time) blocks.Outcome {
		waiting := ev.silent[key]
		delete(ev.silent, key)
		if !f.Sent.IsZero() && f.Outcome != site.Unreachable {
			return blocks.Outcome{}
		}
		for _, silent := range waiting {
			if !silent.activity.responded() {
				silent.link.silenced.Store(true)
				silent.link.cut()
			}
		}
		known := ev.known.Get(key.site)
		if f.Sent.IsZero() || !known.Reached() {
			return blocks.Outcome{}
		}
		outcome, d := known.Silent(ev.describe(key.exit), control, sent, now)
		c.weighFor(d, false)
		return outcome
	}
	return c
}
