package exits

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// AcquireSecond begins a try beside those that are under way, or returns nil if there is no exit for it. It is queued at a paced site,
// and stays in their tier and namespace. It may be called while those tries run, but not at the same time as another method of s.
func (s *Search) AcquireSecond(ctx context.Context, beside []*Try) *Try {
	t, _ := s.fork(beside).Acquire(ctx, Need{Wait: NoWait, Responded: true})
	if t != nil {
		s.m.mu.Lock()
		defer s.m.mu.Unlock()
		t.request = &s.request
	}
	return t
}

// fork returns a search whose choices leave s as it is.
func (s *Search) fork(beside []*Try) *Search {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	first, second := beside[0], &Search{s.request}
	second.beside = beside
	second.floor = first.spec.Tier
	second.dearer = policy.Above(first.spec.Tier)
	second.loginTurn = blocks.Turn{}
	second.failed.suspects = nil
	second.passed.unproven = nil
	for k := range s.m.view.kinds(s.client) { // another namespace has other Sites
		if k.namespace != first.spec.Namespace {
			second.query.Barred = append(slices.Clip(second.query.Barred), k.namespace)
		}
	}
	return second
}

// sameExit chooses for a second try of a request that must keep its exit. A capped proxy would need another lease, which moves a session.
func (c *chooser) sameExit() choice {
	first := c.r.beside[0]
	if !c.v.sees(c.r.client, first.proxy) || !first.current() || !c.r.mayTake(first.exit, c.now) || !c.r.m.tries.has(first) {
		return rejectWith(because(NothingFree))
	}
	c.r.following = following{exit: first.exit}
	return useTry(c.r.begin(first.proxy, first.lease, c.now))
}

// SharesExit reports whether t and other go through the same exit.
func (t *Try) SharesExit(other *Try) bool { return t.exit == other.exit }

// Continue says that the request asks for the rest of the body that t has brought, or still brings. It must precede Acquire.
func (s *Search) Continue(t *Try) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if s.m.tries.has(t) { // the request is a second try
		s.dearer = policy.Above(t.spec.Tier)
	}
	s.addSetback(setback{try: t, step: quality.Receiving})
	if !s.keepsExit() {
		s.m.vendor.dropIfFree(t.vendor, s.m.o.Clock.Now())
	}
}

// AllowsSecondTry reports whether the request may be sent again beside a late try that has begun at that time, and charges its principal's budget.
func (p Performance) AllowsSecondTry(began time.Time) bool {
	m := p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	return p.site(now).AllowSecondTry(m.quality.Budget(p.t.client.Principal), began, now)
}

// RefundSecondTry undoes AllowsSecondTry for a try that has not been sent.
func (p Performance) RefundSecondTry() {
	m := p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.quality.Budget(p.t.client.Principal).Refund()
}

// SecondTryEnded notes whether this try, which has sent its request beside another, has won.
func (p Performance) SecondTryEnded(won bool) {
	m := p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if record := p.site(m.o.Clock.Now()); won {
		record.SecondTryWon()
	} else {
		record.SecondTryLost()
	}
}

// Lose is End for a try that was overtaken at a step, or has failed there while another goes on. That is no evidence about the site. But a
// firewall that drops an exit's packets would never be noticed, so it returns a check if the exit loses unusually often.
func (p Performance) Lose(step quality.Step) (checks []*Check) {
	t, m := p.t, p.t.m
	t.meter()
	m.mu.Lock()
	defer m.mu.Unlock()
	now, lost := m.o.Clock.Now(), setback{try: t, step: step}
	if t.purpose == forInspection {
		record := p.site(now)
		lost.ordinary = record.Failed(p.group(now), t.spec.ID, step)
		if t.WasCut() {
			p.addSpeed(record, quality.Timing{Wait: now.Sub(t.sent)}, now)
		}
	}
	t.request.addSetback(lost)
	switch {
	case t.vendor != nil && !t.request.keepsExit():
		m.vendor.dropIfFree(t.vendor, now)
	case t.vendor != nil, lost.ordinary, step == quality.Receiving:
	case t.purpose == forRelay: // the proxy may be frozen
		m.health.avoid(t.proxy, now)
	case t.site.MaxTries() > 1 && !t.request.query.Page.BestEffort && t.known().Overview().Reached:
		t.link.silenced.Store(true)
		checks = m.checkSilence(t, now)
	}
	m.end(t, now)
	return checks
}
