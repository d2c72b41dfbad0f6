package exits

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// MaxWait bounds Client.Wait.
const MaxWait = 300 * time.Second

// maxJitter keeps the requests that have paused together from leaving together.
const maxJitter = 200 * time.Millisecond

// Query says what a Search is for.
type Query struct {
	Client *Client
	// Host is canonical.
	Host string
	// Page is zero unless the request is inspected.
	Page Page
	// Peer is asked, from any goroutine, whether the client is still there.
	Peer interface{ Left() bool }
	// Affinity is nil for most requests, and for all that have a session or are pinned.
	Affinity *Affinity
	// Barred has the namespaces whose exits must not be used. Undelayed says that no Crawl-delay applies.
	Barred    []string
	Undelayed bool
}

// Page is an inspected request.
type Page struct {
	// Address, ServerName and Authority say which server it is for.
	Address, ServerName, Authority string
	Path                           string
	Use                            blocks.PageUse
	// Login is as in blocks.Request.
	Login uint64
	// HasBody says that the URL does not tell the request from others.
	HasBody bool
	// BestEffort says that a page of another site waits for the request. It is not held for a pause, a learned rate or a new exit, and it
	// changes neither its tier nor the exit of its session.
	BestEffort bool
	// Decoration says that it is an image or the like, which a page does not need. It has an early Deadline, and a pause does not move it up a tier.
	Decoration bool
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

func (p *Page) staysInTier() bool { return p.BestEffort || p.Decoration }

// Need says what the next try of a request needs.
type Need struct {
	Wait Wait
	// Scout asks for another proxy than that of the session, to see whether the site is up. If that try opens its tunnel, the session moves there.
	Scout bool
	// Responded says that the site has responded to an earlier try.
	Responded bool
	// Extra has the tiers that get one try although a lower one has found the URL forbidden.
	Extra policy.Tiers
}

// Wait says whether a request waits for an exit. Each value allows more than those before it.
type Wait uint8

// The ways to wait.
const (
	// NoWait takes only an exit that is free.
	NoWait Wait = iota
	// WaitIfUntried waits if some proxy has not failed the request.
	WaitIfUntried
	WaitForAny
)

// Search finds the exits for one request. It is not safe for concurrent use, and must not be copied after Begin.
type Search struct{ r request }

// Begin prepares s for q.
func (s *Search) Begin(m *Manager, q Query) {
	s.r = request{m: m, query: q, lastResort: q.Client.Pin != ""}
}

// Acquire begins a try, which its caller must end. It blocks while it waits for an exit or for a turn at a paced site, but not once ctx has
// ended or the client has left.
func (s *Search) Acquire(ctx context.Context, need Need) (*Try, *Refusal) {
	s.r.aim(need)
	for {
		t, refusal := s.choose(ctx)
		if t != nil && t.loginLimited {
			t, refusal = s.awaitLogin(ctx, t)
		}
		if t != nil {
			t, refusal = s.pace(ctx, t)
		}
		if refusal != nil && s.r.need.Wait == NoWait && s.reconsider() {
			continue
		}
		if refusal != nil {
			return nil, refusal
		}
		if t != nil && (!t.isTest || t.beginTest()) {
			t.sent = s.r.m.o.Clock.Now()
			return t, nil
		}
	}
}

// reconsider lets the request wait for an exit after all, if one that has refused it for an unknown reason has since turned out to be the
// cause.
func (s *Search) reconsider() bool {
	r, m := &s.r, s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	suspected := slices.ContainsFunc(r.passed.unproven, func(t *Try) bool { return !r.isOpen(t.exit, now) })
	if r.floor > 0 || r.lastResort || !suspected && !r.passedExitAtFault(now) {
		return false
	}
	r.need.Wait = WaitForAny
	r.passed.proxies = nil
	return true
}

// choose begins a try without regard to pacing.
func (s *Search) choose(ctx context.Context) (*Try, *Refusal) {
	defer s.stopWaiting()
	clock := s.r.m.o.Clock
	deadline := s.waitsUntil(clock.Now())
	for asked := false; ; {
		c := s.decide(deadline, asked)
		if c.action == ask {
			asked = true
			c = s.ask(ctx, c.call, deadline)
		}
		if c.action == wait && timing.Wait(ctx, clock, c.changed, deadline.Add(c.overtime)) && !s.r.query.Peer.Left() {
			continue
		}
		if c.refusal != nil && c.refusal.Reason == NothingFree {
			return nil, s.explainShortage()
		}
		return c.try, c.refusal
	}
}

// Pause blocks until the request may be sent again at that time, but not once ctx has ended or the client has left.
func (s *Search) Pause(ctx context.Context, until time.Time) {
	clock := s.r.m.o.Clock
	if !until.After(clock.Now()) {
		return
	}
	until = until.Add(rand.N(maxJitter)) //nolint:gosec // it only keeps requests apart
	s.beginPause()
	defer s.stopWaiting()
	for !s.r.query.Peer.Left() && timing.Wait(ctx, clock, nil, until) {
	}
}

func (s *Search) beginPause() {
	m := s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiting.add(&s.r, gatewayapi.ForPause, m.o.Clock.Now())
}

func (s *Search) stopWaiting() {
	if s.r.waitsFor == "" {
		return
	}
	s.r.m.mu.Lock()
	defer s.r.m.mu.Unlock()
	s.r.m.waiting.remove(&s.r)
}

// waitsUntil returns until when the try that is being chosen may wait for an exit.
func (s *Search) waitsUntil(now time.Time) time.Time {
	switch r := &s.r; {
	case r.need.Wait == NoWait, r.need.Wait == WaitIfUntried && !s.hasUntried():
		return now
	case r.inspected():
		return policy.Later(r.query.Page.Deadline, now)
	default:
		return now.Add(r.client.Wait)
	}
}

func (s *Search) hasUntried() bool {
	s.r.m.mu.Lock()
	defer s.r.m.mu.Unlock()
	return s.r.hasUntried()
}

func (s *Search) decide(deadline time.Time, asked bool) choice {
	s.r.m.mu.Lock()
	defer s.r.m.mu.Unlock()
	s.r.forgetEarlyFailures()
	c := s.r.chooser(deadline)
	next := c.decide(asked)
	if next.action == wait || next.action == ask && next.call.request.Wait > 0 {
		s.r.m.waiting.add(&s.r, next.cause(), c.now)
	}
	return next
}

func (s *Search) explainShortage() *Refusal {
	s.r.m.mu.Lock()
	defer s.r.m.mu.Unlock()
	return s.r.explainShortage(s.r.m.o.Clock.Now())
}

// Rank says where a try stands among the tiers, and what is known about its site.
type Rank struct {
	// HasDearer says that a higher tier has an exit for the request. Unpromising is as in blocks.GroupStanding.
	HasDearer, Unpromising bool
	// Watched says that the site has worked, so that control requests can tell why it is unreachable. ResetLimits says that it is known
	// to limit requests by closing their connections.
	Watched, ResetLimits bool
}

// Rank returns that of t.
func (s *Search) Rank(t *Try) Rank {
	m := s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, known := m.o.Clock.Now(), m.evidence.known.Get(t.siteKey())
	return Rank{
		HasDearer: s.r.hasDearer(t.spec.Tier, now), Unpromising: known.Group(t.spec.Group).Unpromising,
		// The single exits of a vendor often fail, and a session finds a better one sooner by scouting.
		Watched: known.Overview().Reached && (t.vendor == nil || t.client.Session == ""), ResetLimits: known.LimitsWith(site.Reset, now),
	}
}

// HasPeer reports whether the tier of t has another available proxy that matches the request.
func (s *Search) HasPeer(t *Try) bool {
	return s.countPeers(t, func(kind) bool { return true }) > 1
}

// MayLackRoute reports whether t is the request's first try through IPv6, and its tier has an exit that is not known to use IPv6.
func (s *Search) MayLackRoute(t *Try) bool {
	return t.spec.ipv6 && s.r.misrouted == nil && s.countPeers(t, func(k kind) bool { return !k.ipv6 }) > 0
}

func (s *Search) countPeers(t *Try, matches func(kind) bool) int {
	m := s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	matching := m.view.classOf(s.r.client)
	if matching == nil {
		return 0
	}
	return matching.countIf(func(k kind) bool { return k.available && k.tier == t.spec.Tier && matches(k) })
}

// MoveUp keeps further tries above the tier of t.
func (s *Search) MoveUp(t *Try) { s.r.floor = t.spec.Tier + 1 }

// UseLastResort forgets the earlier tries, and lets the next use an exit of any standing. Nothing is concluded from its being blocked.
func (s *Search) UseLastResort() {
	s.r.lastResort = true
	s.r.floor = 0
	s.r.failed = failedTries{}
	s.r.passed = passedExits{unproven: s.r.passed.unproven}
}

// ForgetFailures lets the proxies that have failed the request be tried again.
func (s *Search) ForgetFailures() { s.r.failed.proxies = nil }

// IsLastResort reports whether tries ignore the standing of exits. Acquire begins to if the site refuses every group.
func (s *Search) IsLastResort() bool { return s.r.lastResort }
