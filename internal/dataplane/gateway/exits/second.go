package exits

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// AcquireSecond begins a try beside those that are under way, or returns nil if there is no exit for it.
// The try is queued at a paced site, and stays in the namespace of the others. AcquireSecond may be
// called while those tries run, but not at the same time as another method of s.
func (s *Search) AcquireSecond(ctx context.Context, need *Need, beside []*Try) *Try {
	t, _ := s.searchBeside(beside).Acquire(ctx, need)
	if t != nil {
		s.m.mu.Lock()
		defer s.m.mu.Unlock()
		t.search = s
	}
	return t
}

// searchBeside returns a search of its own for a second try, which waits on another goroutine than
// its request.
func (s *Search) searchBeside(beside []*Try) *Search {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()

	second := &Search{}
	second.begin(s.m, &s.request)
	second.chooser.beside = beside
	second.turns.queued = s.turns.queued

	for k := range s.m.view.Kinds(s.request.Client) { // another namespace has other Sites
		if k.Namespace != beside[0].spec.Namespace {
			second.request.Barred = append(slices.Clip(second.request.Barred), k.Namespace)
		}
	}
	return second
}

// sameExit chooses for a second try of a request that must keep its exit. On a capped proxy, only
// the lease of a session has room for it.
func (c *chooser) sameExit() choice {
	first := c.beside[0]
	if !c.m.tries.has(first) || !first.exit.IsCurrent() || !c.mayJoin(first) {
		return rejectWith(because(NothingFree))
	}
	c.following = following{exit: first.exit}
	return useTry(c.begin(first.exit.Proxy, first.lease))
}

func (c *candidates) mayJoin(first *Try) bool {
	if first.session == nil {
		return c.isEligible(first.exit, forUseWithoutLease)
	}
	return c.mayUseLease(first.lease) && c.isEligible(first.exit, heldBack)
}

// SharesExit reports whether t and other go through the same exit.
func (t *Try) SharesExit(other *Try) bool { return t.exit == other.exit }

// SecondTries says when a try is late, and whether another try may be sent beside it. Any goroutine
// of the request may use it.
type SecondTries struct{ t *Try }

// SecondTries returns the SecondTries for t.
func (t *Try) SecondTries() SecondTries { return SecondTries{t} }

// Expectation says how long tries like this one usually take.
func (s SecondTries) Expectation() quality.Expectation {
	m := s.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.evidence.Performance.Expect(&s.t.subject, m.o.Clock.Now())
}

// Allow reports whether the request may be sent again beside a late try that has begun at that
// time, and charges its principal's budget.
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

// Ended notes whether this try, which has sent its request beside another try, has won.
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
