package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// countURL tells package breadth of a client's inspected request, once.
func (r *request) countURL(now time.Time) {
	isCrawled := r.inspected() && r.query.Peer != nobody && r.client.Pin == "" && !r.query.Page.BestEffort
	if isCrawled && r.crawled == nil {
		r.crawled = r.m.breadth.Request(r.client.Principal, r.query.Host, now)
		r.isFirstURL = r.crawled.IsNew()
	}
}

// effort returns how hard r is tried through the exits of a namespace.
func (r *request) effort(namespace string, now time.Time) breadth.Effort {
	effort := r.crawled.Effort(now)
	if effort == breadth.Full {
		return effort
	}
	governing := r.m.view.siteOf(namespace, r.query.Host)
	// The hosts of a Site share their limits and bans, so a page from one of them counts for all.
	siteHasServed := governing.Key != r.query.Host && r.m.evidence.about(namespace, r.query.Host).Overview().Reached
	if governing.StatesMaxTries() || siteHasServed {
		return breadth.Full
	}
	return effort
}

// canExplore reports whether the tier of t has an exit that the site has not seen yet, although it has served none of the group. A forbidden
// robots.txt is too common to be worth that.
func (r *request) canExplore(t *Try, now time.Time) bool {
	unexplored := t.known().Group(t.spec.Group).Unexplored
	if t.rejection == nil { // no record is kept of failed connections to such a site, so only one request may go through the exits
		unexplored = r.isFirstURL && t.vendor == nil && !t.known().Overview().Reached
	}
	if !unexplored || t.site.StatesMaxTries() || blocks.IsRobots(r.query.Page.Path) {
		return false
	}
	return r.hasBetterExit(t, now)
}

// hasBetterExit reports whether the tier of t has another free exit that the site has served, or has not seen yet.
func (r *request) hasBetterExit(t *Try, now time.Time) bool {
	for p := range r.m.view.classOf(r.client).members(policy.Only(t.spec.Tier)) {
		standing := r.standing(exit{proxy: p}, now)
		isFree := standing.Access == blocks.Open && !r.hasTried(p) && r.affords(p, now)
		isOther := p != t.proxy || t.vendor != nil
		if isFree && isOther && !standing.OnlyRejected && !r.m.view.cooldowns.of(p, r.query.Host, now).Active() {
			return true
		}
	}
	return false
}

// mayMoveSession reports whether the session of t has nothing to lose by a move, because neither it nor the site has got anything through its
// exit so far.
func (t *Try) mayMoveSession() bool {
	if t.client.Session == "" || t.client.Strict || t.lease == nil || t.lease.served || t.vendor != nil || t.site.StatesMaxTries() {
		return false
	}
	return !t.known().HasServed(t.exit.id())
}

// movesSession reports whether the session leaves the exit of t although that is not known to be the cause, because another may do better.
func (r *request) movesSession(t *Try, now time.Time) bool {
	return t.mayMoveSession() && r.hasBetterExit(t, now)
}

// Pass keeps further tries from the exit of t, which has ended with a rejection that nothing is concluded from.
func (s *Search) Pass(t *Try) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !blocks.IsRobots(s.query.Page.Path) {
		s.crawled.Rejected++
	}
	switch {
	case t.vendor != nil:
		s.passed.vendorExits = append(s.passed.vendorExits, t.vendor)
	case s.client.Session != "":
		s.failed.leave(t)
	default:
		s.passed.proxies = append(s.passed.proxies, t.spec.Name)
	}
}

// firstPageWait bounds how long a brief effort waits for the other tries at its host.
const firstPageWait = 3 * time.Second

// AwaitFirstPage blocks while other tries at a host that has never served are under way, because the rejections of a limit on connections
// arrive sooner than the pages. It does so once for each request. If a page has come, the exits that the request has met are not to blame.
func (s *Search) AwaitFirstPage(ctx context.Context) {
	if s.awaitedFirstPage {
		return
	}
	s.awaitedFirstPage = true
	defer s.stopWaiting()
	until := timing.Earliest(s.m.o.Clock.Now().Add(firstPageWait), s.query.Page.Deadline)
	changed := s.pendingTries()
	for changed != nil && timing.Wait(ctx, s.m.o.Clock, changed, until) {
		changed = s.pendingTries()
	}
}

// pendingTries returns nil if there is nothing to wait for, and otherwise a channel that is closed when that may have changed.
func (s *Search) pendingTries() <-chan struct{} {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	now := s.m.o.Clock.Now()
	if s.crawled.Effort(now) == breadth.Full {
		s.passed = passedExits{}
		s.failed.proxies = nil
		return nil
	}
	if s.crawled.Pending == 0 {
		return nil
	}
	s.m.waiting.add(&s.request, gatewayapi.ForPause, now)
	return s.m.view.changed
}

func (m *Manager) endBriefTry(t *Try) {
	if t.Effort != breadth.Brief {
		return
	}
	t.crawled.Pending--
	if m.waiting.byHost.Held(t.host) > 0 {
		m.view.announce()
	}
}

// GiveUpHost says that a brief effort has ended without a page, with t. Many hosts refuse only their robots.txt.
func (s *Search) GiveUpHost(t *Try, reach breadth.Reach) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !blocks.IsRobots(s.query.Page.Path) {
		s.crawled.GiveUp(t.spec.Namespace, reach)
	}
}

// isStillCrawled reports whether a new exit would be of use for the host of t.
func (m *Manager) isStillCrawled(t *Try, now time.Time) bool {
	return t.crawled.IsStillCrawled(m.waiting.byHost.Held(t.host), now)
}
