package exits

import (
	"context"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
)

// queue is one of those in which a try must get a turn.
type queue uint8

// The queues, in their order. A stated rate follows a section's learned one, and a Crawl-delay comes last, so that nothing moves two
// requests together again.
const (
	ofSection queue = iota
	ofSite
	ofCrawlDelay
	queues
)

// waitsIn reports whether t needs a turn in q. The queue calls back into the Manager, so its mutex must not be held.
func (t *Try) waitsIn(q queue) bool {
	switch inSection := t.scope.section != ""; q {
	case ofSection:
		return inSection && t.m.o.Pacing.Applies(t.scope.key, site.RateLimit{}, t.obeysLearnedRate())
	case ofSite:
		return t.m.o.Pacing.Applies(t.siteKey(), t.site.RateLimit(), t.obeysLearnedRate() && !inSection)
	default:
		return t.crawlDelay() > 0
	}
}

func (t *Try) obeysLearnedRate() bool {
	if t.unpaced || t.testsScope {
		return false
	}
	return t.purpose == forCheck || t.purpose == forInspection && !t.request.query.Page.BestEffort
}

// crawlDelay returns that of the host's robots.txt, or 0 if the Site's own total is stricter.
func (t *Try) crawlDelay() time.Duration {
	if !t.site.ObeysRobots() {
		return 0
	}
	if delay := t.m.o.CrawlDelay(t.spec.Namespace, t.host); delay > t.site.RateLimit().Total.Interval() {
		return delay
	}
	return 0
}

// ticket is the place in the queue for a try that has found its site paced.
type ticket struct {
	pacing.Request
	t *Try
	// keepsExit says that the try stays open while it waits. Otherwise it has ended, so that it does not count as load, and its request
	// gets the first exit that is free.
	keepsExit bool
}

// pace returns the try for the turn of the request, which has been given t. It returns nothing if the request must choose again.
func (s *Search) pace(ctx context.Context, t *Try) (*Try, *Refusal) {
	hasTurn := false
	for q := range queues {
		if isExempt := q == ofCrawlDelay && s.query.Undelayed; isExempt || !t.waitsIn(q) {
			continue
		}
		s.escapes = false // a request that has waited would be served under any limit
		granted, refusal := s.redeem(ctx, s.newTicket(t, hasTurn).in(q))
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

func (s *Search) redeem(ctx context.Context, k *ticket) (*Try, *Refusal) {
	k.GivesUp = func() bool { return s.m.delaysStop(s.query.Received) }
	turn := s.m.o.Pacing.Await(ctx, &k.Request, s.query.Peer.Left)
	granted := s.takeTurn(k, turn)
	s.turn = turn.Receipt
	switch turn.Result {
	case pacing.MoveUp:
		s.MoveUp(k.t)
	case pacing.TooLate:
		return nil, rateLimited(turn.RetryAfter)
	case pacing.Granted, pacing.Unsuited:
	}
	return granted, nil
}

// Turn returns the turn at a paced site whose response the request of t is waiting for or delivering, if any.
func (t *Try) Turn() pacing.Receipt { return t.request.turn }

// newTicket lets a try under a lease or through a rotating proxy, a pinned request and one with an Affinity keep their exit. With
// keep, any try does.
func (s *Search) newTicket(t *Try, keep bool) *ticket {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	now := s.m.o.Clock.Now()
	if s.queued.IsZero() {
		s.queued = now
	}
	k := ticketFor(t, s.queued, s.queued.Add(s.client.Wait))
	k.Received = s.query.Received
	k.MayMoveUp = s.hasDearer(t.spec.Tier, now)
	if s.inspected() {
		k.Deadline = s.query.Page.Deadline
	}
	if keep || t.testsScope || t.lease != nil || t.vendor != nil || s.client.Pin != "" || s.following.exit == t.exit {
		k.keepExit()
		return k
	}
	s.m.end(t, now)
	k.Line.Selector = s.client.Selector
	k.Line.Tier = t.spec.Tier
	k.Line.Without = strings.Join(s.failed.proxies, " ")
	if s.inspected() {
		k.Line.Without += "," + strings.Join(s.passed.proxies, " ")
	}
	if len(s.query.Barred) > 0 {
		k.Line.Without += ";" + strings.Join(s.query.Barred, " ")
	}
	if t.scope.section != "" { // it has its own paused exits
		k.Line.Without += "!" + t.scope.key.Site
	}
	if len(s.rejections) > 0 {
		k.Line.Priority = pacing.Retry
	}
	if len(s.beside) > 0 {
		k.Line.Priority = pacing.SecondTry
	}
	if s.inspected() && s.lastResort {
		k.Line.Priority = pacing.LastResort
	}
	return k
}

func ticketFor(t *Try, arrived, deadline time.Time) *ticket {
	k := &ticket{t: t}
	k.Request = pacing.Request{
		Site: t.siteKey(), Host: t.host, Principal: t.client.Principal, Arrived: arrived, Deadline: deadline,
		Line:  pacing.Line{Login: t.client.Password, Inspected: t.obeysLearnedRate(), Pinned: t.client.Pin != ""},
		Offer: func(most int) ([]pacing.Exit, bool) { return t.m.offer(k, most) },
	}
	return k
}

func (k *ticket) keepExit() {
	k.keepsExit = true
	k.Line.Exit = k.keptExit().id()
	if k.t.vendor != nil {
		k.Line.Vendor = k.t.spec.ID
	}
}

// keptExit returns the exit whose turns k takes. A stated rate per exit is for the whole proxy unless the user has declared it as rotating.
func (k *ticket) keptExit() exit {
	if k.t.spec.Rotating == nil && k.t.site.RateLimit().PerExit != (site.Rate{}) {
		return exit{proxy: k.t.proxy}
	}
	return k.t.exit
}

// in moves k to q. A Crawl-delay is for one host of the Site.
func (k *ticket) in(q queue) *ticket {
	switch t := k.t; q {
	case ofSection:
		k.Site = t.scope.key
	case ofCrawlDelay:
		k.Site = blocks.Key{Namespace: t.spec.Namespace, Site: site.CrawlDelayKey(t.host)}
		k.Rate = site.RateOfDelay(t.crawlDelay())
		k.MayMoveUp = false
	default:
	}
	return k
}

func (k *ticket) suits(p *proxy, now time.Time) bool {
	switch t, r := k.t, k.t.request; {
	case !k.keepsExit:
		return p.spec.Namespace == t.spec.Namespace && p.rotation() == nil && r.mayTake(exit{proxy: p}, now)
	case t.WasCut():
		return false
	case t.purpose == forCheck:
		return true
	case t.lease == nil:
		return r.mayTake(t.exit, now)
	default:
		return r.mayUse(t.lease, now) && r.isOpen(t.exit, now)
	}
}

func pacedExit(e exit) pacing.Exit {
	s := e.proxy.spec
	return pacing.Exit{ID: e.id(), Proxy: s.Name, ProxyID: s.ID, InPool: s.inPool()}
}

// offer is pacing.Request.Offer. Proxies that have failed recently or have stopped responding are a last choice.
func (m *Manager) offer(k *ticket, most int) (offered []pacing.Exit, more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, now := k.t, m.o.Clock.Now()
	switch {
	case m.view.loginOf(t.client) == nil, k.keepsExit && !k.suits(t.proxy, now):
		return nil, false
	case k.keepsExit:
		return []pacing.Exit{pacedExit(k.keptExit())}, false
	}
	var avoided []pacing.Exit
	var preferred []*proxy
	for p := range m.view.classOf(t.client).members(policy.Only(k.Line.Tier)) {
		switch {
		case !k.suits(p, now):
		case p.reputation.avoided(t.host, now), p.backlog.stalled(t.host, now), t.request.isSecondChoice(p, now):
			avoided = append(avoided, pacedExit(exit{proxy: p}))
		default:
			preferred = append(preferred, p)
		}
		if more = len(preferred) == most; more {
			break
		}
	}
	if len(preferred) == 0 {
		return avoided[:min(len(avoided), most)], more
	}
	for _, p := range preferred {
		p.addLoad(0) // the next offer begins with other proxies
		offered = append(offered, pacedExit(exit{proxy: p}))
	}
	return offered, more
}

// takeTurn returns the try for turn. It returns nil if none was granted, or its exit has become unusable.
func (s *Search) takeTurn(k *ticket, turn pacing.Turn) *Try {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	p, now := k.t.proxy, s.m.o.Clock.Now()
	if !k.keepsExit {
		p = s.m.view.picker.proxies[turn.Exit.Proxy]
	}
	granted := turn.Result == pacing.Granted && p != nil && p.spec.ID == turn.Exit.ProxyID
	switch suits := granted && k.suits(p, now) && s.m.view.sees(s.client, p) && s.m.view.fresh(now); {
	case suits && k.keepsExit:
		return k.t
	case suits:
		t := s.begin(p, nil, now)
		p.backlog.add(t, now)
		return t
	case k.keepsExit:
		s.m.end(k.t, now)
	}
	return nil
}

// TakeTurn must precede each request that is sent through t. The first request of a Search has had its turn already. Any other is a control
// request, for which TakeTurn blocks until the exit has a turn, if its site is paced. It reports false if there is none.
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
	for q := range queues {
		if t.waitsIn(q) && t.m.o.Pacing.Await(ctx, &t.newControlTicket().in(q).Request, nobody.Left).Result != pacing.Granted {
			return false
		}
	}
	return true
}

func (t *Try) newControlTicket() *ticket {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	now := t.m.o.Clock.Now()
	k := ticketFor(t, now, now.Add(MaxWait))
	k.keepExit()
	k.Line.Priority = pacing.Control
	return k
}
