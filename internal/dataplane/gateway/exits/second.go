package exits

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// AcquireSecond begins a second try in parallel with the tries in beside, or returns nil if there is no
// exit for it. The try is queued at a paced site, and stays in the namespace of the other tries.
// AcquireSecond may be called while those tries run, but not at the same time as another method of s.
func (s *Search) AcquireSecond(ctx context.Context, need *Need, beside []*Try) *Try {
	t, _ := s.searchBeside(beside).Acquire(ctx, need)
	if t != nil {
		s.m.mu.Lock()
		defer s.m.mu.Unlock()
		t.search = s
	}
	return t
}

// searchBeside returns a separate Search for a second try, because that try waits on a different
// goroutine from its request.
func (s *Search) searchBeside(beside []*Try) *Search {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()

	second := &Search{}
	second.begin(s.m, &s.request)
	second.chooser.beside = beside
	second.turns.queued = s.turns.queued

	for k := range s.m.view.Kinds(s.request.Client) { // stay in one namespace, because another has other Sites
		if k.Namespace != beside[0].spec.Namespace {
			second.request.Barred = append(slices.Clip(second.request.Barred), k.Namespace)
		}
	}
	return second
}

// sameExit chooses the first try's exit for a second try, for a request that must keep its exit. On
// a capped proxy, only the lease of a session has room for a second try.
func (c *chooser) sameExit() choice {
	first := c.beside[0]
	if !first.isOpen() || !first.exit.IsCurrent() || !c.mayJoin(first) {
		return refuse(NothingFree)
	}
	c.following = affinityResult{exit: first.exit}
	return useTry(c.begin(first.exit.Proxy, first.lease))
}

func (c *candidates) mayJoin(first *Try) bool {
	if first.session == nil {
		return c.isOpen(first.exit, forUseWithoutLease)
	}
	return c.mayUseLease(first.lease) && c.isOpen(first.exit, heldBack)
}

// SharesExit reports whether t and other go through the same exit.
func (t *Try) SharesExit(other *Try) bool { return t.exit == other.exit }

// SecondTries says when a try is late, and whether another try may be sent beside it. Any goroutine
// of the request may use it.
type SecondTries struct{ t *Try }

// SecondTries returns the value that decides whether a second try may be sent in parallel if t is late.
func (t *Try) SecondTries() SecondTries { return SecondTries{t} }

// Expectation says how long tries like this one usually take.
func (s SecondTries) Expectation() quality.Expectation {
	m := s.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.evidence.Performance.Expect(&s.t.subject, m.o.Clock.Now())
}

// Allow reports whether a second try may be sent in parallel with a late try that started at began.
// If so, it charges the principal's budget for second tries.
func (s SecondTries) Allow(began time.Time) bool {
	m := s.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, performance := m.o.Clock.Now(), &m.evidence.Performance
	return performance.Site(&s.t.subject, now).AllowSecondTry(performance.Budget(s.t.client.Principal), began, now)
}

// Refund undoes Allow for a try that has not been sent.
func (s SecondTries) Refund() {
	m := s.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evidence.Performance.Budget(s.t.client.Principal).Refund()
}

// Ended records whether this second try, which was sent in parallel with another try of its
// request, has won the race.
func (s SecondTries) Ended(won bool) {
	m := s.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if record := m.evidence.Performance.Site(&s.t.subject, m.o.Clock.Now()); won {
		record.SecondTryWon()
	} else {
		record.SecondTryLost()
	}
}
