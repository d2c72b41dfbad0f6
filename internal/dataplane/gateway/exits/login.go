package exits

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// awaitLogin returns t if the limit on its login lets it go. Otherwise it ends t and waits, and the request must choose again.
func (s *Search) awaitLogin(ctx context.Context, t *Try) (*Try, *Refusal) {
	changed, refusal := s.admitLogin(t)
	turn := s.turns.login
	switch {
	case refusal != nil:
		return nil, refusal
	case turn.At.IsZero():
		return t, nil
	}
	defer s.stopWaiting()
	until := timing.Earliest(turn.At, s.request.Page.Deadline)
	for timing.Wait(ctx, s.m.o.Clock, changed, until) && turn.Booked && s.keepsWaiting() {
	}
	if ctx.Err() != nil || !s.keepsWaiting() {
		return nil, because(NothingFree)
	}
	return nil, nil
}

// admitLogin sets the request's turn, and ends t unless that turn is now. The channel is closed if the turn may have changed.
func (s *Search) admitLogin(t *Try) (<-chan struct{}, *Refusal) {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, deadline, described := m.o.Clock.Now(), s.request.Page.Deadline, t.described()
	turn := m.evidence.Sites.Open(&t.subject, now).Logins.Admit(&described, s.turns.login, deadline, now)
	s.turns.login = turn
	if turn.At.IsZero() {
		return nil, nil
	}
	m.unregister(t, now)
	waitsOut := now.Before(deadline) && s.chooser.at(now).waitsOut(t.Site().Key, turn.End)
	if turn.At.After(deadline) && !waitsOut {
		return nil, rateLimited(policy.Later(turn.At, turn.End).Sub(now))
	}
	m.waiting.add(s, gatewayapi.ForPause, now)
	if turn.Booked {
		return nil, nil
	}
	return m.waiting.changed, nil
}
