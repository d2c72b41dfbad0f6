package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// maxViewChecks bounds the pairs of a host and a proxy that one call of Unusable looks at.
const maxViewChecks = 100_000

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
		isOpen := func(c *candidates) bool { return c.isOpen(anyExitOf(p), forViews) }
		if p.Spec.Available && !slices.ContainsFunc(crawls, isOpen) {
			names = append(names, p.Spec.Name)
			causes = append(causes, crawls[0].firstRow(anyExitOf(p), forViews, forTry).shownAs)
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
