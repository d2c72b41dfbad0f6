package exits

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// nobody is the peer of the searches that a Check makes.
var nobody absentPeer

type absentPeer struct{}

func (absentPeer) Left() bool { return false }

// Check asks for control requests to the server of the request that has caused it. Its receiver must call Next and Report in turn, until
// Next returns nil.
type Check struct {
	m *Manager
	// origin is the try whose exit is checked.
	origin   *Try
	audience blocks.Audience
	control  blocks.Control
	// asSent says that the control is the request that has caused the check.
	asSent bool
	// fresh asks for a new connection.
	fresh bool

	step blocks.Step
	// try carries the next control request. It is nil during a pause, so that the check holds no lease and delays no drain.
	try *Try
	// diagnosis is nil for a check that asks a single question.
	diagnosis *blocks.Diagnosis
	// weigh takes a finding under the mutex.
	weigh func(f blocks.Finding, now time.Time) blocks.Outcome
}

// ControlRequest is one request of a Check.
type ControlRequest struct {
	Try  *Try
	Path string
	// Random asks for a random parameter, with which caches pass the request on.
	Random bool
	// AsSent says that this is the request that has caused the check, which has no secrets, with all of its fields.
	AsSent bool
	// Fresh asks for a new connection. Costly says that traffic is paid for, that the page may be large, and that its head
	// would be enough.
	Fresh, Costly bool
	// Slowest is about the longest time that the site's recent responses have taken.
	Slowest time.Duration
}

// Next blocks until the next control request may be sent, and returns nil if there is none. It returns soon after ctx ends.
func (c *Check) Next(ctx context.Context) *ControlRequest {
	for c.step.Kind != blocks.Stop {
		switch {
		case c.try == nil:
			c.try = c.beginTest(ctx)
		case c.step.Kind == blocks.SendControl && timing.Wait(ctx, c.m.o.Clock, nil, c.step.At):
			continue
		case !c.awaitTurn(ctx):
			c.Report(site.Summary{}, false)
			continue
		}
		if t := c.try; t != nil {
			t.sent = c.m.o.Clock.Now()
			metered := t.spec.PerGB > 0 || t.vendor != nil || t.proxy.coverage.Load() != nil
			return &ControlRequest{
				Try: t, Path: cmp.Or(c.step.Path, c.control.Path), Random: !c.step.AsFetched, AsSent: c.asSent, Fresh: c.fresh, Slowest: c.origin.slowest,
				Costly: metered && c.control.Large && !c.origin.rejection.Sign.Final && c.step.Path == "",
			}
		}
	}
	return nil
}

// Report takes what the control request has shown. conclusive is false if it has failed before it could show anything about the site. It
// returns further checks.
func (c *Check) Report(s site.Summary, conclusive bool) []*Check {
	t, m := c.try, c.m
	t.meter()
	m.mu.Lock()
	defer m.mu.Unlock()
	now, finding := m.o.Clock.Now(), blocks.Finding{Summary: s}
	if conclusive {
		finding.Sent = t.sent
	}
	var outcome blocks.Outcome
	if t.exit == c.origin.exit {
		outcome = c.weigh(finding, now)
		c.step = outcome.Next
	} else if finding.Normal() { // another exit reaches the site
		outcome = m.evidence.open(t, now).Normal(m.evidence.describe(t.exit), blocks.Response{Static: s.Static, Sent: t.sent}, now)
	}
	further := m.conclude(t, c.audience, &outcome, now)
	if c.step.Kind != blocks.SendControl {
		m.end(t, now)
		c.try = nil
	}
	return further
}

// beginTest waits until the next test is due, and returns its try. It returns nil if the step has changed instead.
func (c *Check) beginTest(ctx context.Context) *Try {
	client := *c.origin.client
	client.Session = ""
	if c.step.Elsewhere {
		c.step.Elsewhere = false
		return c.acquire(ctx, &client, c.m.o.Clock.Now())
	}
	for due := c.due(); timing.Wait(ctx, c.m.o.Clock, nil, due); due = c.due() {
	}
	if !c.stillWanted(ctx) {
		return nil
	}
	client.Pin = c.origin.spec.Name
	t := c.acquire(ctx, &client, c.m.o.Clock.Now().Add(MaxWait))
	if t != nil && t.exit != c.origin.exit { // the proxy has been replaced
		t.End()
		t = nil
	}
	if t == nil {
		c.abandon()
	}
	return t
}

func (c *Check) acquire(ctx context.Context, client *Client, deadline time.Time) *Try {
	s := &Search{}
	s.Begin(c.m, Query{Client: client, Host: c.origin.host, Peer: nobody, Page: Page{Address: c.audience.Address, Deadline: deadline}})
	t, _ := s.Acquire(ctx, Need{Responded: true})
	return t
}

// due returns when the next test is, or zero if there is none.
func (c *Check) due() time.Time {
	m, o := c.m, c.origin
	m.mu.Lock()
	defer m.mu.Unlock()
	if o.proxy.removed {
		return time.Time{}
	}
	if c.step.Kind == blocks.TestAfterBan {
		return c.step.At
	}
	at, _ := m.evidence.known.Get(o.siteKey()).Due(m.evidence.describe(o.exit), c.diagnosis)
	return at
}

// stillWanted reports whether the test that is due should be sent. Otherwise it changes the step.
func (c *Check) stillWanted(ctx context.Context) bool {
	m, o := c.m, c.origin
	m.mu.Lock()
	defer m.mu.Unlock()
	now, known, e := m.o.Clock.Now(), m.evidence.known.Get(o.siteKey()), m.evidence.describe(o.exit)
	_, running := known.Due(e, c.diagnosis)
	wanted := m.waiting.byHost[o.host] > 0
	switch kind := c.step.Kind; {
	case ctx.Err() != nil, o.proxy.removed:
	case kind != blocks.TestAfterBan:
		if running && (wanted || kind == blocks.Test) {
			return true
		}
	case !m.view.cooldowns.of(o.proxy, o.host, now).Active(), o.site.Spec != nil && o.site.Spec.Cooldown() > 0: // a Site's own is kept
	case wanted:
		return true
	default:
		c.step = c.diagnosis.Postpone(now)
		return false
	}
	c.abandonLocked()
	return false
}

func (c *Check) abandon() {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	c.abandonLocked()
}

func (c *Check) abandonLocked() {
	ev := c.m.evidence
	ev.known.Get(c.origin.siteKey()).Abandon(ev.describe(c.origin.exit), c.diagnosis)
	ev.view.announce()
	c.step = blocks.Step{}
}
