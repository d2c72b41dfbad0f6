package exits

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/sections"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxJitter keeps the requests that have paused together from leaving together.
const maxJitter = 200 * time.Millisecond

// Search finds the exits for one request. It is not safe for concurrent use, and must not be copied after Begin.
type Search struct{ request }

// Begin prepares s for q.
func (s *Search) Begin(m *Manager, q Query) {
	s.request = request{m: m, query: q, lastResort: q.Client.Pin != ""}
	if q.Page.Address != "" {
		s.class = sections.ClassOf(q.Host, q.Page.Path)
	}
}

// Acquire begins a try, which its caller must end. It blocks while it waits for an exit or for a turn at a paced site, but not once ctx has
// ended or the client has left.
func (s *Search) Acquire(ctx context.Context, need Need) (*Try, *Refusal) {
	s.aim(need)
	for !s.dismissed {
		t, refusal := s.choose(ctx)
		if t != nil && t.loginLimited {
			t, refusal = s.awaitLogin(ctx, t)
		}
		if t != nil {
			t, refusal = s.pace(ctx, t)
		}
		switch {
		case refusal != nil && (s.need.Wait != NoWait || !s.reconsider()):
			return nil, refusal
		case t != nil && (!t.isTest || t.beginTest()):
			t.sent = s.m.o.Clock.Now()
			t.hasTurn = true
			return t, nil
		case len(s.beside) > 0: // its race asks again if it still needs a second try
			return nil, because(NothingFree)
		}
	}
	return nil, because(NothingFree)
}

// reconsider lets the request wait for an exit after all, if one that has refused it for an unknown reason has since turned out to be the
// cause.
func (s *Search) reconsider() bool {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	now := s.m.o.Clock.Now()
	suspected := slices.ContainsFunc(s.passed.unproven, func(t *Try) bool { return !s.isOpen(t.exit, now) })
	if s.floor > 0 || s.lastResort || !suspected && !s.passedExitAtFault(now) {
		return false
	}
	s.need.Wait = WaitForAny
	s.passed.proxies = nil
	return true
}

// choose begins a try without regard to pacing.
func (s *Search) choose(ctx context.Context) (*Try, *Refusal) {
	defer s.stopWaiting()
	c := chooser{r: &s.request, v: s.m.view}
	for {
		next := s.decide(&c)
		if next.action == ask {
			next = s.ask(ctx, &c, next.call)
		}
		if next.action == wait && timing.Wait(ctx, s.m.o.Clock, next.changed, c.deadline.Add(next.overtime)) && s.keepsWaiting() {
			continue
		}
		if next.refusal != nil && next.refusal.Reason == NothingFree {
			return nil, s.explainShortage()
		}
		return next.try, next.refusal
	}
}

func (s *Search) decide(c *chooser) choice {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	c.now = s.m.o.Clock.Now()
	if c.deadline.IsZero() {
		c.deadline = s.waitsUntil(c.now)
	}
	s.countURL(c.now)
	s.forgetEarlyFailures()
	next := c.decide()
	if next.action == wait || next.action == ask && next.call.request.Wait > 0 {
		s.m.waiting.add(&s.request, next.cause(), c.now)
	}
	return next
}

// waitsUntil returns until when the try that is being chosen may wait for an exit.
func (r *request) waitsUntil(now time.Time) time.Time {
	switch {
	case r.need.Wait == NoWait, r.need.Wait == WaitIfUntried && !r.hasUntried():
		return now
	case r.inspected():
		return policy.Later(r.query.Page.Deadline, now)
	}
	return now.Add(r.client.Wait)
}

// Pause blocks until the request may be sent again at that time, but not once ctx has ended or the client has left.
func (s *Search) Pause(ctx context.Context, until time.Time) {
	s.turn = pacing.Receipt{} // its try has given no page
	if !until.After(s.m.o.Clock.Now()) {
		return
	}
	until = until.Add(rand.N(maxJitter)) //nolint:gosec // it only keeps requests apart
	s.beginPause()
	defer s.stopWaiting()
	for s.keepsWaiting() && timing.Wait(ctx, s.m.o.Clock, nil, until) {
	}
}

func (s *Search) beginPause() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.waiting.add(&s.request, gatewayapi.ForPause, s.m.o.Clock.Now())
}

func (s *Search) stopWaiting() {
	if s.waitsFor == "" {
		return
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.waiting.remove(&s.request)
}

// Rank says where a try stands among the tiers, and what is known about its site.
type Rank struct {
	// HasDearer says that a higher tier has an exit for the request. Unpromising is as in blocks.GroupStanding.
	HasDearer, Unpromising bool
	// Watched says that the site has worked, so that control requests can tell why it is unreachable.
	Watched bool
	// CanExplore says that the site has served no exit of the group, and that the tier has one that it has not rejected yet.
	CanExplore bool
	// MovesSession says that the request's session has got nothing through its exit, and goes on to another.
	MovesSession bool
	Effort       breadth.Effort
	// HostRejections counts the earlier rejections of all brief efforts at the host.
	HostRejections int
	// SessionMayMoveUp says that the request's session has got nothing yet, and that a higher tier has an exit for it.
	SessionMayMoveUp bool
	// Unexplained counts the request's judged rejections whose exits have not been shown to be the cause.
	Unexplained int
	// Flaky says that connections through the try's group often fail by chance.
	Flaky bool
}

// Rank returns that of t.
func (s *Search) Rank(t *Try) Rank {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	// The single exits of a vendor often fail, and a session finds a better one sooner by a tunnel test.
	watched := t.known().Overview().Reached && (t.vendor == nil || t.client.Session == "")
	now := s.m.o.Clock.Now()
	rank := Rank{
		HasDearer: s.hasDearer(t.spec.Tier, now), Unpromising: t.known().Group(t.spec.Group).Unpromising, Watched: watched,
		CanExplore: s.canExplore(t, now), MovesSession: s.movesSession(t, now), Effort: s.effort(t.spec.Namespace, now),
		Flaky: t.Performance().group(now).IsFlaky(),
	}
	if rank.Effort == breadth.Brief {
		rank.HostRejections = s.crawled.Rejected
	}
	for _, rejection := range s.rejections {
		if !rejection.IsExplained() {
			rank.Unexplained++
		}
	}
	rank.SessionMayMoveUp = rank.Effort != breadth.Single && t.mayMoveSession() && s.hasExitAbove(t.spec.Tier, now)
	return rank
}

// HasPeer reports whether the tier of t has another available proxy that matches the request.
func (s *Search) HasPeer(t *Try) bool {
	return s.countPeers(t, func(kind) bool { return true }) > 1
}

// MayLackRoute reports whether t is the request's first try through IPv6, and its tier has an exit that is not known to use IPv6.
func (s *Search) MayLackRoute(t *Try) bool {
	return t.spec.ipv6 && s.misrouted == nil && s.countPeers(t, func(k kind) bool { return !k.ipv6 }) > 0
}

func (s *Search) countPeers(t *Try, matches func(kind) bool) int {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.m.view.classOf(s.client).countIf(func(k kind) bool { return k.available && k.tier == t.spec.Tier && matches(k) })
}

// MoveUp keeps further tries above the tier of t.
func (s *Search) MoveUp(t *Try) {
	s.movedUpFrom = t.spec.Tier
	s.floor = t.spec.Tier + 1
}

// MoveDown undoes MoveUp, and keeps further tries out of the higher tiers.
func (s *Search) MoveDown() {
	s.floor = 0
	s.dearer = policy.Above(s.movedUpFrom)
}

// UseLastResort forgets the earlier tries, and lets the next use an exit of any standing. Nothing is concluded from its being blocked.
func (s *Search) UseLastResort() {
	s.lastResort = true
	s.floor = 0
	s.failed = failedTries{}
	s.passed = passedExits{unproven: s.passed.unproven}
}

// ForgetFailures lets the proxies that have failed the request be tried again.
func (s *Search) ForgetFailures() { s.failed.proxies = nil }

// IsLastResort reports whether tries ignore the standing of exits. Acquire begins to if the site refuses every group.
func (s *Search) IsLastResort() bool { return s.lastResort }
