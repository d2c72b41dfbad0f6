package exits

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
)

const (
	// aheadLife is how long a connection that was opened ahead waits for its request. Common settings
	// of HAProxy close a silent connection after five seconds.
	aheadLife = 4 * time.Second
	// unconnectedLife is how long a next exit without a connection waits for its request.
	unconnectedLife = time.Minute
	// aheadTries is how many exits are tried, one after another, for one connection.
	aheadTries = 3
	// maxSkipped bounds the failing entries of a list that one pick skips.
	maxSkipped = 32
)

// aheadOpener opens connections before their requests arrive. In a long list, each page goes through
// a proxy without an idle connection, and would wait three round trips for a tunnel and TLS.
//
// A request that gets an unused connection shows that the next request will need one too. So the
// ordinary picker chooses one further exit, which connects in the background, and a later request
// takes that exit. The requests are spread over the exits as before. A request that finds no
// connection adds one to those under way, and an unused one expires, so their number follows the rate
// of the crawl. breadth.AheadBudget bounds it.
type aheadOpener struct {
	m       *Manager
	queues  aheadQueues
	stopped bool
	// connecting has the goroutines that open connections.
	connecting sync.WaitGroup
}

// aheadOrder asks for one connection, for a later request that is like an earlier one.
type aheadOrder struct {
	request request
	tier    policy.Tier
	// tries counts the exits that have been dialled.
	tries int
	// failedByChance has those of them that have failed, but had not failed the time before.
	failedByChance []*judgement.Subject
}

func (p *Page) server() transport.Server {
	return transport.Server{Address: p.Address, ServerName: p.ServerName}
}

// mayUseAhead reports whether the first try of the request may cause and use connections that are
// opened ahead. The request must be free to take any exit, and must survive a closed connection.
// A third-party resource is left out, because it passes a site's learned rate without being paced.
func (q *Query) mayUseAhead() bool {
	isBound := q.Client.Session != "" || q.Client.Pin != "" || q.Affinity != nil
	return q.Repeatable && q.Page.ServerName != "" && !q.Page.BestEffort && !isBound && !q.Client.Mirror
}

// beginAhead begins the request's first try through a next exit of the tier, or returns nil. It
// never waits for an exit that is still connecting.
func beginAhead(c *chooser, tier policy.Tier, isUsable proxyTest) *Try {
	if !c.search.usesAhead {
		return nil
	}
	e := c.m.ahead.queues.take(&c.candidates, tier, isUsable)
	if e == nil {
		return nil
	}

	t := c.begin(e.proxy, nil)
	t.next = e
	return t
}

// passOverAhead replaces p, which can be nil, with an equally good proxy if p has a connection to the host
// that was opened ahead. That connection would have to be closed, and a site that allows each address
// only one may see the new one first.
func (c *chooser) passOverAhead(p *inventory.Proxy, proxies *inventory.TierList, suits proxyTest) *inventory.Proxy {
	isOpened := func(p *inventory.Proxy) bool {
		e := c.m.ahead.queues.find(p, c.request.Host)
		return e != nil && e.hasConnection()
	}
	if p == nil || !isOpened(p) {
		return p
	}

	other := c.pickIn(p.Tier, proxies, func(other *inventory.Proxy) bool { return !isOpened(other) && suits(other) })
	if other == nil || other.Load() > p.Load() || !c.isOpen(anyExitOf(other), forFirstChoice) {
		return p
	}
	return other
}

// Connected must be called when t has its connection, before the request is sent.
// It may open a connection for a later request.
func (t *Try) Connected(a *transport.Attempt) {
	// An entry that leaves the queue is replaced even if it had an idle connection. In a list where
	// some exits have one, the queue would otherwise shrink until requests wait again.
	needsNext := a.IsFirstUse() && t.stock != nil || t.next != nil
	if !needsNext || !t.usesAhead || a.Mirrors {
		return
	}
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()

	if t.next != nil {
		m.ahead.queues.discard(t.next)
	}
	if now := m.o.Clock.Now(); m.ahead.mayOpen(t.request(), now) {
		m.ahead.open(&aheadOrder{request: *t.request(), tier: t.exit.Proxy.Tier}, now)
	}
}

// UsedAhead must be called with the result of a request that was sent on a connection that was opened
// ahead. fault is nil if there is a response.
func (t *Try) UsedAhead(fault *transport.Fault) {
	m, e := t.m, t.next
	m.mu.Lock()
	defer m.mu.Unlock()

	switch budget := &e.order.request.crawled.Ahead; {
	case fault == nil:
		budget.Refund()
		e.proxy.Record.Ahead.Worked(e.order.request.Host)
	case fault.Cause == transport.Closed && !t.WasCut():
		// This counts as a closed idle connection, but a firewall can close it in the same way.
		m.ahead.noteFailure(e)
	case fault.Progress >= transport.Sent:
		budget.Refund()
	}
}

// StopOpening closes the connections that were opened ahead, and allows no new one. It blocks until
// those that are still connecting have given up.
func (m *Manager) StopOpening() {
	m.mu.Lock()
	m.ahead.stop()
	m.mu.Unlock()
	m.ahead.connecting.Wait()
}

func (o *aheadOpener) stop() {
	o.stopped = true
	o.queues.discardIf(func(*nextExit) bool { return true })
}

// review discards the next exits whose proxies have changed. New settings discard them all, because
// a password, a host list or a proxy's address may no longer be allowed.
func (o *aheadOpener) review(hasNewSettings bool) {
	o.queues.discardIf(func(e *nextExit) bool { return hasNewSettings || e.proxy.OpenStock() != e.stock })
}

func (o *aheadOpener) mayOpen(r *request, now time.Time) bool {
	v := o.m.view
	if o.m.o.Opener == nil || o.stopped || !r.crawled.MayOpenAhead(now) || !o.queues.hasRoom(r.crawled) {
		return false
	}
	return v.IsFresh(now) && v.LoginOf(r.Client) != nil && !r.isRefusedBy(v.HostsOf(r.Client))
}

// open picks the next exit for the order, and connects through it. mayOpen must have allowed that.
func (o *aheadOpener) open(order *aheadOrder, now time.Time) {
	m, r := o.m, &order.request
	c := m.candidatesFor(r)
	p := o.pick(c.at(now), order.tier)
	if p == nil {
		return
	}

	e := &nextExit{order: order, proxy: p, stock: p.OpenStock()}
	t := m.newTry(r.Client, r.Host, anyExitOf(p), p.Spec)
	t.purpose = forInspection
	t.subject.Site = m.view.SiteOf(p.Spec.Namespace, r.Host)
	route, atSite := t.Route(), c.availability(t.exit)

	// OpenStock is nil if an unused connection could cost money or exceed a cap.
	isFree := e.stock != nil && p.Rotation() == nil
	needsTest := atSite.Test || atSite.Trial
	switch {
	case isFree && !needsTest && !route.Mirrors && m.o.Opener.WantsAhead(r.Page.server(), &route):
		p.GiveWay()
		// A connection that is late would not be ready in time, and only holds a part of the budget.
		o.dial(e, t, m.evidence.Performance.Expect(&t.subject, now).Connect)
	case o.queues.hasConnection(r.crawled):
		// The picker would otherwise return this proxy again, until the queue had run empty.
		p.GiveWay()
		o.offer(e, unconnectedLife)
	}
}

// pick returns the proxy of the tier that the request of c would get now, unless that is a last
// choice or is in use for the host. It skips the entries of a list that keep failing.
func (o *aheadOpener) pick(c *candidates, tier policy.Tier) *inventory.Proxy {
	isUsable := func(p *inventory.Proxy) bool { return c.isOpen(anyExitOf(p), forRequest|heldBack) }
	for _, proxies := range c.m.view.ClassOf(c.client).ByTier(policy.Only(tier)) {
		for range maxSkipped {
			p := c.pickIn(tier, proxies, isUsable)
			if p == nil || !c.isOpen(anyExitOf(p), forFirstChoice) || o.isInUse(p, c.request.Host) {
				return nil
			}
			if !p.Spec.InList() || !p.Record.Ahead.SkipsRound(c.request.Host) {
				return p
			}
			p.GiveWay()
		}
	}
	return nil
}

// isInUse reports whether p is a next exit for host already, or has a try there. A further connection
// would exceed the limit of a site that allows each address only one.
func (o *aheadOpener) isInUse(p *inventory.Proxy, host string) bool {
	isThere := func(t *Try) bool { return t.exit.Proxy == p && t.subject.Host == host }
	return o.queues.find(p, host) != nil || p.Load() > 0 && slices.ContainsFunc(o.m.tries, isThere)
}

// dial connects e in the background, along the route of t, which is never under way.
func (o *aheadOpener) dial(e *nextExit, t *Try, timeout time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	e.cancel = cancel
	e.order.tries++
	e.order.request.crawled.Ahead.Spend()
	o.queues.add(e)

	m, route, began := o.m, t.Route(), o.m.o.Clock.Now()
	late := m.o.Clock.AfterFunc(timeout, cancel)
	o.connecting.Go(func() {
		conn, fault := m.o.Opener.OpenAhead(ctx, e.order.request.Page.server(), &route)
		late.Stop()
		cancel()

		m.mu.Lock()
		defer m.mu.Unlock()
		isWanted := o.queues.remove(e)
		e.cancel = nil
		e.conn = conn
		switch now := m.o.Clock.Now(); {
		case isWanted && fault == nil:
			m.evidence.Performance.OpenedAhead(&t.subject, now.Sub(began), e.order.failedByChance, now)
			o.offer(e, aheadLife)
		case isWanted:
			o.dialFailed(e, t, fault, now)
		case fault == nil:
			conn.Discard()
		}
	})
}

// offer lets a request take e within the time life.
func (o *aheadOpener) offer(e *nextExit, life time.Duration) {
	m := o.m
	expire := func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		o.queues.discard(e)
	}
	// Use a new goroutine, because a fake clock holds its own lock during the callback.
	e.expiry = m.o.Clock.AfterFunc(life, func() { go expire() })
	o.queues.add(e)
}

// dialFailed asks for a probe of the proxy, and tries another exit. The failure is no evidence about
// the site, because no request was there to be judged by its further tries.
func (o *aheadOpener) dialFailed(e *nextExit, t *Try, fault *transport.Fault, now time.Time) {
	order := e.order
	if !fault.IsInHandshake() {
		order.request.crawled.Ahead.Refund()
	}
	if fault.IsBeforeProxy() {
		return
	}

	o.m.evidence.Health.Doubt(&t.subject)
	if isFirst := o.noteFailure(e); isFirst {
		order.failedByChance = append(order.failedByChance, &t.subject)
	}
	if order.tries < aheadTries && o.mayOpen(&order.request, now) {
		o.open(order, now)
	}
}

// noteFailure makes later rounds skip an entry of a list. Any other proxy goes to a request, which
// connects as usual. A pool needs the evidence from that request to replace a member that the site
// has shut out. noteFailure reports whether this is the proxy's first failure in a row.
func (o *aheadOpener) noteFailure(e *nextExit) (isFirst bool) {
	r := &e.order.request
	if !e.proxy.Spec.InList() && !o.stopped && o.queues.hasRoom(r.crawled) {
		o.offer(&nextExit{order: e.order, proxy: e.proxy, stock: e.stock}, unconnectedLife)
	}
	return e.proxy.Record.Ahead.Failed(r.Host)
}
