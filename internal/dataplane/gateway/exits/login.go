package exits

import (
	"cmp"
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// wholeLogin is the placeholder exit in the pacing queue for a site's rate limit on one set of
// credentials, because that limit applies to all exits together.
var wholeLogin = []pacing.Exit{{ID: "login"}}

// loginAdmission says what a request must wait for because the site limits the rate of its credentials.
type loginAdmission struct {
	blocks.Turn
	queue blocks.Key
	// changed is closed when requests with the paused credentials may be allowed again.
	changed <-chan struct{}
}

// awaitLogin returns t if the site's rate limit on the request's credentials allows t to be sent
// now. Otherwise it ends t and waits, and the request must choose an exit again.
func (s *Search) awaitLogin(ctx context.Context, t *Try) (*Try, *Refusal) {
	a := s.admitLogin(t)
	mustQueue := a.Paced && !s.turns.hasLoginTurn && s.m.o.Pacing.Applies(a.queue, site.RateLimit{}, true)
	s.turns.hasLoginTurn = false
	if a.At.IsZero() && !mustQueue {
		return t, nil
	}
	next := s.choice(func() choice { return s.chooser.atLogin(t, &a) })
	if next.action == reject {
		return nil, next.refusal
	}
	defer s.stopWaiting()

	if mustQueue {
		return nil, s.awaitLoginTurn(ctx, t, a.queue)
	}

	next.until = timing.Earliest(a.At, next.until)
	s.await(ctx, &next)
	return nil, s.interruption(ctx, &next)
}

func (s *Search) admitLogin(t *Try) loginAdmission {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, described := m.o.Clock.Now(), t.described()
	turn := m.evidence.Sites.Open(&t.subject, now).AdmitLogin(&described, now)
	return loginAdmission{Turn: turn, queue: described.LoginKey(), changed: m.waiting.changed}
}

// atLogin ends t, and decides whether the request waits until the site allows its credentials again.
func (c *chooser) atLogin(t *Try, a *loginAdmission) choice {
	c.m.unregister(t, c.now)
	return hold{
		Reason: LoginLimited, RetryAfter: policy.Later(a.At, a.End).Sub(c.now),
		end: a.At, deadline: c.request.Page.Deadline, waitsOut: c.waitsOut(t.Site().Key, a.End),
	}.decide(a.changed, c.now)
}

// awaitLoginTurn makes the request wait in the pacing queue for the rate limit that the site was
// found to put on its credentials. t is the request's try, which has already ended.
func (s *Search) awaitLoginTurn(ctx context.Context, t *Try, queue blocks.Key) *Refusal {
	s.turns.queued = cmp.Or(s.turns.queued, s.m.o.Clock.Now())
	turn := s.awaitQueue(ctx, LoginLimited, &pacing.Request{
		Site: queue, Host: t.subject.Host, Principal: t.client.Principal,
		Line:    pacing.Line{Exit: wholeLogin[0].ID, Inspected: true},
		Arrived: s.turns.queued, Deadline: s.request.Page.Deadline, Received: s.request.Received,
		Offer: func(int) ([]pacing.Exit, bool) { return wholeLogin, false },
	})
	if turn.Result != pacing.Granted {
		return &Refusal{Reason: LoginLimited, RetryAfter: turn.RetryAfter}
	}

	s.turns.receipt = turn.Receipt
	s.turns.hasLoginTurn = true
	s.turns.rates.Login = turn.Learned
	return nil
}
