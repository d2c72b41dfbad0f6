package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

const (
	// forViews is the set of obstacles that Unusable checks: all but those that depend on one client or
	// request. It is written as a complement, so that it includes each obstacle that is added later.
	forViews = ^(unseen | unwanted | needsLease | tooCostly)
	// maxViewChecks bounds the pairs of a host and a proxy that one call of Unusable looks at.
	maxViewChecks = 100_000
)

// Unusable returns, for each host, the available proxies that a request would not use, with their
// causes. An empty principal stands for all principals. Unusable holds the mutex for one host at a
// time, and changes no later choice.
func (m *Manager) Unusable(principal string, hosts []string) *gatewayapi.RecentResponse {
	found := &gatewayapi.RecentResponse{Unusable: map[string][]string{}, Causes: map[string][]gatewayapi.SkipCause{}}
	names, checks := 0, 0
	for _, host := range hosts {
		unusable, causes, checked := m.unusableFor(principal, host)
		names += len(unusable)
		if names > gatewayapi.MaxUnusable {
			break
		}

		found.Unusable[host], found.Causes[host] = unusable, causes
		checks += checked
		if checks >= maxViewChecks {
			break
		}
	}
	return found
}

// unusableFor returns the available proxies that requests of principal to host would not use, their
// causes, and how many proxies it has checked. If principal is empty, it returns those that no
// principal that crawls host would use.
func (m *Manager) unusableFor(principal, host string) (names []string, causes []gatewayapi.SkipCause, checked int) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	var crawls []*candidates
	for _, crawler := range m.crawlersOf(principal, host) {
		crawls = append(crawls, m.ordinaryRequest(crawler, host, now))
	}

	for p := range m.view.Proxies() {
		if p.Spec.Available && !slices.ContainsFunc(crawls, func(c *candidates) bool { return c.skips(p) == "" }) {
			names, causes = append(names, p.Spec.Name), append(causes, crawls[0].skips(p))
		}
	}
	return names, causes, len(crawls) * m.view.Available()
}

// crawlersOf returns principal or, if that is empty, the principals that have recently crawled
// host. They must be told apart because Budgets, the limits of hosting platforms and some pauses
// apply to one principal.
func (m *Manager) crawlersOf(principal, host string) (crawlers []string) {
	if principal != "" {
		return []string{principal}
	}

	for _, login := range m.view.Settings().Logins {
		name := login.Principal.Name
		if m.evidence.Breadth.Find(name, host) != nil && !slices.Contains(crawlers, name) {
			crawlers = append(crawlers, name)
		}
	}
	if len(crawlers) == 0 {
		return []string{""}
	}
	return crawlers
}

// ordinaryRequest returns the candidates for the first try of an inspected request without a
// session. Its path is the front page, so a pause for one section leaves an exit usable.
func (m *Manager) ordinaryRequest(principal, host string, now time.Time) *candidates {
	s := &Search{}
	s.Begin(m, Query{Client: &Client{Principal: principal}, Host: host, Page: Page{Address: host, Path: "/"}})
	s.request.crawled = m.evidence.Breadth.Find(principal, host)
	s.request.isHypothetical = true
	return s.chooser.at(now)
}

// skips says why p gets no share of the requests that reach its tier, or returns "". A proxy gets none
// if it is used only when no other is left, or if the site has blocked its group of proxies and it may
// only carry the trial request that tests the block.
func (c *candidates) skips(p *inventory.Proxy) gatewayapi.SkipCause {
	found, standing := c.eligible(anyExitOf(p), forViews), c.standing(anyExitOf(p))
	switch {
	case found == wrongTier:
		return gatewayapi.SkipsForTier
	case found == unpaid:
		return gatewayapi.SkipsForBudget
	case found == inCooldown:
		return gatewayapi.SkipsForCooldown
	case isRefused(standing), standing.Trial:
		return gatewayapi.SkipsRefused
	case found == heldBack, isPausedByVendor(c, p):
		return gatewayapi.SkipsPaused
	case standing.Rests:
		return gatewayapi.SkipsResting
	case found != noObstacle, c.isSecondChoice(p), c.isAvoided(p):
		return gatewayapi.SkipsFailing
	}
	return ""
}
