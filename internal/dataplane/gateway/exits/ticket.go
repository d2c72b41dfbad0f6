package exits

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

// ticket is the entry of a try in the queue of a rate-limited (paced) site.
type ticket struct {
	pacing.Request
	t *Try
	// candidates says which exits suit the request. It is nil for the first control request of a
	// Check, which must use the checked exit regardless of any evidence against that exit.
	candidates *candidates
	// keepsExit says that the try stays open while it waits. Otherwise the try has ended, so that
	// it does not count as load, and its request gets the first exit that is free.
	keepsExit bool
	// lacksExits says that the request may take any exit, and that more exits would shorten its
	// wait in the site's pacing queue.
	lacksExits bool
}

// newTicket returns the queue entry for t. The try keeps its exit while it waits if it has a lease, goes
// through a rotating proxy, is pinned or follows an Affinity. If keep is true, any try keeps its exit.
func (s *Search) newTicket(t *Try, keep bool) *ticket {
	c := s.lock()
	defer s.unlock()
	// A request that has waited would be served under any limit, so its success through a new exit
	// ID would show nothing.
	s.request.escapes = false

	s.turns.queued = cmp.Or(s.turns.queued, c.now)
	k := ticketFor(t, s.turns.queued, s.turns.queued.Add(c.client.Wait))
	k.candidates = &c.candidates
	k.Received = s.request.Received
	k.MayMoveUp = c.hasDearer(t.spec.Tier)
	if c.inspected() {
		k.Deadline = s.request.Page.Deadline
	}
	isBound := t.lease != nil || t.exit.Vendor != nil || c.client.Pin != "" || c.following.exit == t.exit
	if keep || isBound || t.admission.testsScope() {
		k.keepExit()
		return k
	}
	s.m.unregister(t, c.now)
	k.Line.Selector = c.client.Selector
	k.Line.Tier = t.spec.Tier
	k.Line.Without = c.obstaclesAsText(t.subject.Scope)
	switch {
	case c.need.LastResort:
		k.Line.Priority = pacing.LastResort
	case len(c.beside) > 0:
		k.Line.Priority = pacing.SecondTry
	case len(c.request.rejections) > 0:
		k.Line.Priority = pacing.Retry
	}
	return k
}

// obstaclesAsText returns a text that is equal for the requests of one client and tier for which
// the same exits are eligible.
func (c *candidates) obstaclesAsText(scope judgement.Scope) string {
	text := strings.Join(c.failedProxies(), " ")
	if c.inspected() {
		text += "," + strings.Join(c.passedProxies(), " ")
	}
	if len(c.request.Barred) > 0 {
		text += ";" + strings.Join(c.request.Barred, " ")
	}
	if asksForPerRequest(c) {
		text += "$"
	}
	if c.request.Proven != (Ref{}) {
		text += "?"
	}
	if c.request.AvoidsLimited {
		text += "~"
	}
	if scope.Separate != nil { // a section or owner with its own limit has its own paused exits
		text += "!" + scope.Key.Site
	}
	return text
}

func (t *Try) newControlTicket() *ticket {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()

	now := t.m.o.Clock.Now()
	k := ticketFor(t, now, now.Add(MaxWait))
	if t.search != nil {
		k.candidates = &t.search.chooser.candidates
	}
	k.keepExit()
	k.Line.Priority = pacing.Control
	return k
}

func ticketFor(t *Try, arrived, deadline time.Time) *ticket {
	k := &ticket{t: t}
	k.Request = pacing.Request{
		Site: t.subject.SiteKey(), Host: t.subject.Host,
		Principal: t.client.Principal, Arrived: arrived, Deadline: deadline,
		Line:  pacing.Line{Login: t.client.Password, Inspected: t.obeysLearnedRate(), Pinned: t.client.Pin != ""},
		Offer: func(most int) ([]pacing.Exit, bool) { return t.m.offer(k, most) },
	}
	return k
}

func (k *ticket) keepExit() {
	k.keepsExit = true
	k.Line.Exit = k.keptExit().ID()
	if k.t.exit.Vendor != nil {
		k.Line.Vendor = k.t.spec.ID
	}
}

// keptExit returns the exit against whose rate the ticket counts. A rate per exit that a Site
// states applies to the whole proxy, unless the user has declared the proxy as rotating.
func (k *ticket) keptExit() inventory.Exit {
	if k.t.spec.Rotating == nil && k.t.Site().RateLimit().PerExit != (site.Rate{}) {
		return anyExitOf(k.t.exit.Proxy)
	}
	return k.t.exit
}

// in points the ticket at the queue q, and returns the ticket. The queue for a Crawl-delay is for
// one host, and not for the whole Site.
func (k *ticket) in(q queue) *ticket {
	switch t := k.t; q {
	case ofPlatform:
		k.Site = t.platform
	case ofScope:
		k.Site = t.subject.Scope.Key
	case ofCrawlDelay:
		k.Site = blocks.Key{Namespace: t.spec.Namespace, Site: site.CrawlDelayKey(t.subject.Host)}
		k.Rate = site.RateOfDelay(t.crawlDelay())
		k.MayMoveUp = false
	default:
	}
	return k
}

// suits reports whether the queued request of k could be sent through p. If the request keeps its
// exit while it waits, p is the proxy of that exit.
func (k *ticket) suits(p *inventory.Proxy) bool {
	switch t, c := k.t, k.candidates; {
	case !k.keepsExit:
		return p.Spec.Namespace == t.spec.Namespace && p.Rotation() == nil &&
			c.isOpen(anyExitOf(p), forUseWithoutLease)
	case t.WasCut():
		return false
	case c == nil:
		return true
	default:
		return c.mayKeepExit(t)
	}
}

// mayKeepExit reports whether the request would choose the exit of its open try t again. It must agree
// with the chooser, or the request would take and leave that exit for ever. t therefore does not count
// as load here, as it did not when the exit was chosen.
func (c *candidates) mayKeepExit(t *Try) bool {
	c.ownLoad = 1
	defer func() { c.ownLoad = 0 }()

	if t.lease == nil {
		return c.isOpen(t.exit, forUseWithoutLease)
	}
	return c.mayUseLease(t.lease) && c.isOpen(t.exit, heldBack)
}

func pacedExit(e inventory.Exit) pacing.Exit {
	s := e.Proxy.Spec
	return pacing.Exit{ID: e.ID(), Proxy: s.Name, ProxyID: s.ID, InPool: s.InPool()}
}

// offer returns up to most exits that the request of k could use. It implements pacing.Request.Offer.
func (m *Manager) offer(k *ticket, most int) (offered []pacing.Exit, more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if k.candidates != nil {
		k.candidates.at(m.o.Clock.Now())
	}
	switch {
	case m.view.LoginOf(k.t.client) == nil:
		return nil, false
	case !k.keepsExit && k.candidates.request.AvoidsLimited:
		return k.offerRested(most)
	case !k.keepsExit:
		return k.offerAny(most)
	case !k.suits(k.t.exit.Proxy):
		return nil, false
	}
	return []pacing.Exit{pacedExit(k.keptExit())}, false
}

// offerAny returns up to most exits for a ticket that is not tied to one exit.
func (k *ticket) offerAny(most int) (offered []pacing.Exit, more bool) {
	search := k.candidates.searchIn(k.Line.Tier, k.searchUse())
	var proxies []*inventory.Proxy
	if search.shortlist != nil {
		proxies = search.shortlist.Take(most, func(p *inventory.Proxy) bool {
			return k.suits(p) && k.prefers(p)
		}, search.isHeld)
	}
	arePreferred := len(proxies) > 0
	if !arePreferred {
		proxies, arePreferred = k.searchTier(&search, most)
	}

	for _, p := range proxies {
		offered = append(offered, pacedExit(anyExitOf(p)))
	}
	return offered, arePreferred && len(proxies) == most
}

// offerRested is offerAny, but offers only the half of a larger sample that has rested longest. A rate
// that has just been learned knows nothing of the requests before it.
func (k *ticket) offerRested(most int) (offered []pacing.Exit, more bool) {
	const oversampling = 4
	sample, more := k.offerAny(oversampling * most)
	known := k.candidates.known(k.t.spec.Namespace)
	slices.SortStableFunc(sample, func(a, b pacing.Exit) int {
		return known.LastServed(a.ProxyID).Compare(known.LastServed(b.ProxyID))
	})
	offered = sample[:min(most, (len(sample)+1)/2)]
	return offered, more || len(offered) < len(sample)
}

// searchTier returns up to most proxies of the tier that suit k. They are either all preferred, or
// all proxies that are used only because no preferred proxy is left.
func (k *ticket) searchTier(search *tierSearch, most int) (_ []*inventory.Proxy, arePreferred bool) {
	c := k.candidates
	var preferred, others []*inventory.Proxy
	seen := 0
	for p := range c.m.view.ClassOf(c.client).Members(policy.Only(k.Line.Tier)) {
		seen++
		switch {
		case !k.suits(p):
		case !k.prefers(p):
			others = append(others, p)
		default:
			preferred = append(preferred, p)
		}

		if len(preferred) == most {
			break
		}
	}
	if len(preferred) == 0 {
		return others[:min(len(others), most)], false
	}

	for _, p := range preferred {
		p.GiveWay() // the next call offers other proxies first
	}
	search.foundInTier(seen - len(preferred))
	return preferred, true
}

func (k *ticket) prefers(p *inventory.Proxy) bool {
	return k.candidates.firstRow(anyExitOf(p), forTurn, k.searchUse()).access == open
}

func (k *ticket) searchUse() searchUse {
	if k.lacksExits {
		return forQueueThatLacksExits
	}
	return forQueue
}
