package exits

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

// turnState is the state of one request in the pacing queues that enforce its site's rate limits.
type turnState struct {
	// queued is when the request first waited in a pacing queue, or zero.
	queued time.Time
	// receipt identifies the turn that the pacing queue has granted to the current try.
	receipt pacing.Receipt
	// hasLoginTurn says that the request has just waited in the pacing queue for the rate limit on
	// its credentials, so that its next try is not queued there again.
	hasLoginTurn bool
	// rates has the learned rate limits that applied when the pacing queues last let the request
	// through.
	rates blocks.LearnedRates
}

// queue names one of the pacing queues in which a try may have to wait for its turn.
type queue uint8

// The pacing queues, in the order in which a try passes through them. The rate that a Site resource
// states comes after the learned rates of a hosting platform, and of a section or owner that the
// site limits separately. A Crawl-delay comes last, so that no later wait can bring two requests
// closer together again.
const (
	ofPlatform queue = iota
	ofScope
	ofSite
	ofCrawlDelay
	queues
)

// waitsIn reports whether t must wait in the pacing queue q before it is sent. The queue calls back
// into the Manager, so the Manager's mutex must not be held.
func (t *Try) waitsIn(q queue) bool {
	switch isSeparate := t.subject.Scope.Separate != nil; q {
	case ofPlatform:
		return t.platform != blocks.Key{} && t.m.o.Pacing.Applies(t.platform, site.RateLimit{}, t.obeysLearnedRate())
	case ofScope:
		return isSeparate && t.m.o.Pacing.Applies(t.subject.Scope.Key, site.RateLimit{}, t.obeysLearnedRate())
	case ofSite:
		return t.m.o.Pacing.Applies(t.subject.SiteKey(), t.Site().RateLimit(), t.obeysLearnedRate() && !isSeparate)
	default:
		return t.crawlDelay() > 0
	}
}

func (t *Try) obeysLearnedRate() bool {
	if t.admission.unpaced || t.admission.testsScope() || !t.Site().Learns() {
		return false
	}
	return t.purpose == forCheck || t.purpose == forInspection && !t.request().Page.BestEffort
}

// crawlDelay returns the Crawl-delay of the host's robots.txt, or 0 if the Site's own total rate
// limit is stricter.
func (t *Try) crawlDelay() time.Duration {
	if !t.Site().ObeysRobots() {
		return 0
	}
	if delay := t.m.o.CrawlDelay(t.spec.Namespace, t.subject.Host); delay > t.Site().RateLimit().Total.Interval() {
		return delay
	}
	return 0
}

// pace waits in each pacing queue that applies to t, and returns the try to send, which can differ
// from t. It returns neither a try nor a refusal if the request must choose an exit again.
func (s *Search) pace(ctx context.Context, t *Try) (*Try, *Refusal) {
	hasTurn := false
	s.turns.rates.Site = 0
	for q := range queues {
		if isExempt := q == ofCrawlDelay && s.request.Undelayed; isExempt || !t.waitsIn(q) {
			continue
		}

		granted, refusal := s.awaitTurn(ctx, s.newTicket(t, hasTurn).in(q))
		if refusal != nil && q == ofCrawlDelay {
			refusal.CrawlDelay = t.crawlDelay()
		}
		if granted == nil {
			return nil, refusal
		}
		t = granted
		hasTurn = true
	}
	return t, nil
}

// awaitQueue waits in a pacing queue, and notes the reason unless the turn comes at once.
func (s *Search) awaitQueue(ctx context.Context, reason Reason, r *pacing.Request) pacing.Turn {
	r.GivesUp = func() bool { return s.m.delaysStop(s.request.Received) }
	r.Causes = s.causesToGiveUp()
	began := s.m.o.Clock.Now()
	turn := s.m.o.Pacing.Await(ctx, r, s.request.Peer.Left)
	s.noteWait(reason, began)
	return turn
}

func (s *Search) awaitTurn(ctx context.Context, k *ticket) (*Try, *Refusal) {
	k.lacksExits = !k.keepsExit && !s.request.isControl() && s.m.o.Pacing.LacksExits(k.Site)
	turn := s.awaitQueue(ctx, RateLimited, &k.Request)
	granted := s.takeTurn(k, turn)
	s.turns.receipt = turn.Receipt
	s.turns.rates.Site = cmp.Or(turn.Learned, s.turns.rates.Site)

	switch turn.Result {
	case pacing.MoveUp:
		return nil, &Refusal{Reason: RateLimited, Advice: HigherTier, Tier: k.t.spec.Tier}
	case pacing.TooLate:
		return nil, &Refusal{Reason: RateLimited, RetryAfter: turn.RetryAfter}
	default:
		return granted, nil
	}
}

// takeTurn returns the try to send once the pacing queue has answered the ticket k with turn. It
// returns nil if the queue has granted no turn to send, or if the turn's exit has become unusable.
func (s *Search) takeTurn(k *ticket, turn pacing.Turn) *Try {
	m, c := s.m, s.lock()
	defer s.unlock()
	if k.lacksExits {
		s.request.crawled.NoteLackOfExits(c.now)
	}

	p := k.t.exit.Proxy
	if !k.keepsExit {
		p = m.view.Proxy(turn.Exit.Proxy)
	}
	granted := turn.Result == pacing.Granted && p != nil && p.Spec.ID == turn.Exit.ProxyID
	switch usable := granted && m.view.IsFresh(c.now) && k.suits(p); {
	case usable && k.keepsExit:
		return k.t
	case usable:
		t := c.begin(p, nil)
		if slowest := m.evidence.Performance.Slowest(&t.subject); slowest > 0 && t.purpose == forInspection {
			p.Record.Backlog.Add(&t.activity, t.subject.Host, c.now.Add(2*slowest))
		}
		return t
	case k.keepsExit:
		m.unregister(k.t, c.now)
	}
	return nil
}

// Turn returns the receipt with which the pacing queue of a rate-limited site has let the request
// of t be sent. The request is waiting for or delivering the response. The result is zero if there
// is no such receipt.
func (t *Try) Turn() pacing.Receipt { return t.search.turns.receipt }

// TakeTurn must be called before each request that is sent through t, to obey the site's rate
// limits. The first request of a Search has already waited in the pacing queues. Any other request
// is a control request, for which TakeTurn blocks until the queues let it through the exit. It
// reports false if they do not.
func (t *Try) TakeTurn(ctx context.Context) bool {
	if t.hasTurn {
		t.hasTurn = false
	} else if !t.awaitControlTurn(ctx) {
		return false
	}

	if t.sent.IsZero() {
		t.sent = t.m.o.Clock.Now()
	}
	return true
}

func (t *Try) awaitControlTurn(ctx context.Context) bool {
	t.m.queueControl(t)
	defer t.m.dequeueControl(t)

	for q := range queues {
		if t.waitsIn(q) &&
			t.m.o.Pacing.Await(ctx, &t.newControlTicket().in(q).Request, controlPeer.Left).Result != pacing.Granted {
			return false
		}
	}
	return true
}
