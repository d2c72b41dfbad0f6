package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// MaxWait bounds Client.Wait.
const MaxWait = 300 * time.Second

// Query says what a Search is for.
type Query struct {
	Client *Client
	// Host is canonical.
	Host string
	// Page is zero unless the request is inspected.
	Page Page
	// Peer is asked, from any goroutine, whether the client is still there.
	Peer interface{ Left() bool }
}

// Page is an inspected request.
type Page struct {
	// Address, ServerName and Authority say which server it is for.
	Address, ServerName, Authority string
	Path                           string
	Use                            PageUse
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

// PageUse says whether a page that has worked may be fetched again as a control.
type PageUse uint8

// The uses.
const (
	// NeverAgain is for any request but a GET.
	NeverAgain PageUse = iota
	// WithoutSecrets is for one that says who the client is. The page may be tested without that.
	WithoutSecrets
	AsSent
)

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
		if refusal != nil || !t.paced() {
			return t, refusal
		}
		if t, refusal = s.awaitTurn(ctx, t); t != nil || refusal != nil {
			return t, refusal
		}
	}
}

// choose begins a try without regard to pacing.
func (s *Search) choose(ctx context.Context) (*Try, *Refusal) {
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
	c := s.r.chooser(deadline)
	return c.decide(asked)
}

func (s *Search) explainShortage() *Refusal {
	s.r.m.mu.Lock()
	defer s.r.m.mu.Unlock()
	return s.r.explainShortage(s.r.m.o.Clock.Now())
}

// Rank says where a try stands among the tiers.
type Rank struct {
	// HasDearer says that a higher tier has an exit for the request. Unpromising is blocks.Site.Unpromising for the group of the try.
	HasDearer, Unpromising bool
}

// Rank returns that of t.
func (s *Search) Rank(t *Try) Rank {
	m := s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return Rank{HasDearer: s.r.hasDearer(t.spec.Tier, m.o.Clock.Now()), Unpromising: m.evidence.known.Get(t.siteKey()).Unpromising(t.spec.Group)}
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

// IsLastResort reports whether tries ignore the standing of exits. Acquire begins to if the site refuses every group.
func (s *Search) IsLastResort() bool { return s.r.lastResort }
