package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// countURL tells package breadth of a client's inspected request, once.
func (r *request) countURL(now time.Time) {
	isCrawled := r.inspected() && r.query.Peer != nobody && r.client.Pin == "" && !r.query.Page.BestEffort
	if isCrawled && r.crawled == nil {
		r.crawled = r.m.breadth.Request(r.client.Principal, r.query.Host, now)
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
	siteHasServed := governing.Spec != nil && r.m.evidence.about(namespace, r.query.Host).Overview().Reached
	if governing.StatesMaxTries() || siteHasServed {
		return breadth.Full
	}
	return effort
}

// canExplore reports whether the tier of t has an exit that the site has not seen yet, although it has served none of the group. A forbidden
// robots.txt is too common to be worth that.
func (r *request) canExplore(t *Try, now time.Time) bool {
	group := t.known().Group(t.spec.Group)
	if t.rejection == nil || !group.Unexplored || t.site.StatesMaxTries() || blocks.IsRobots(r.query.Page.Path) {
		return false
	}
	for p := range r.m.view.classOf(r.client).members(policy.Only(t.spec.Tier)) {
		standing := r.standing(exit{proxy: p}, now)
		isFree := standing.Access == blocks.Open && !r.hasTried(p) && r.affords(p, now)
		if isFree && !standing.OnlyRejected && !r.m.view.cooldowns.of(p, r.query.Host, now).Active() {
			return true
		}
	}
	return false
}

// Pass keeps further tries from the exit of t, which has ended with a rejection that nothing is concluded from.
func (s *Search) Pass(t *Try) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if t.vendor != nil {
		s.passed.vendorExits = append(s.passed.vendorExits, t.vendor)
		return
	}
	s.passed.proxies = append(s.passed.proxies, t.spec.Name)
}

// GiveUpHost says that a brief effort has ended without a page, with t. Many hosts refuse only their robots.txt.
func (s *Search) GiveUpHost(t *Try) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !blocks.IsRobots(s.query.Page.Path) {
		s.crawled.GiveUp(t.spec.Namespace)
	}
}

// isStillCrawled reports whether a new exit would be of use for the host of t.
func (m *Manager) isStillCrawled(t *Try, now time.Time) bool {
	return t.crawled.IsStillCrawled(m.waiting.byHost.Held(t.host), now)
}
