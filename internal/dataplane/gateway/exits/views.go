package exits

import (
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// maxViewChecks bounds how often one call of Standings reads the table.
const maxViewChecks = 100_000

// Standings responds to a query with Hosts from the table that the picker reads. requesters has, by host,
// principals that have recently asked for it. Standings holds the mutex for one host at a time, and
// changes no later choice.
func (m *Manager) Standings(q *gatewayapi.RecentQuery, requesters map[string][]string) map[string][]gatewayapi.Standing {
	byHost := map[string][]gatewayapi.Standing{}
	reader := standingReader{m: m, only: q.Principal, general: map[*inventory.Proxy]gatewayapi.SkipCause{}}
	for _, host := range q.Hosts {
		standings := reader.read(host, requesters[host])
		if reader.names > gatewayapi.MaxStandings {
			break
		}

		byHost[host] = standings
		if reader.checks >= maxViewChecks {
			break
		}
	}
	return byHost
}

// standingReader collects the standings for one query.
type standingReader struct {
	m *Manager
	// only is the principal that has asked, or empty for an observer.
	only string
	// general has the standings that hold for every host and principal, which are not repeated.
	general map[*inventory.Proxy]gatewayapi.SkipCause
	// names counts the proxies in the standings so far, and checks the readings of the table.
	names, checks int
}

// standingKey is equal for proxies that share a gatewayapi.Standing.
type standingKey struct {
	cause        gatewayapi.SkipCause
	left         gatewayapi.Millis
	budget       string
	principals   string
	openToOthers bool
}

func (r *standingReader) read(host string, requesters []string) (all []gatewayapi.Standing) {
	m := r.m
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	var crawls []*candidates
	for _, principal := range r.crawlersOf(host, requesters, now) {
		crawls = append(crawls, m.ordinaryRequest(principal, host, now))
	}
	r.checks += len(crawls) * m.view.Available()

	places := map[standingKey]int{}
	for p := range m.view.Proxies() {
		for _, s := range r.standingsOf(p, crawls) {
			if host != gatewayapi.EveryHost && r.general[p] == s.Cause {
				continue
			}
			if host == gatewayapi.EveryHost && !s.OpenToOthers {
				r.general[p] = s.Cause
			}

			key := standingKey{s.Cause, s.Left, s.Budget, strings.Join(s.Principals, "\n"), s.OpenToOthers}
			place, exists := places[key]
			if !exists {
				place, places[key], all = len(all), len(all), append(all, s)
			}
			all[place].Proxies = append(all[place].Proxies, p.Spec.Name)
			r.names++
		}
	}
	return all
}

// standingsOf returns one standing of p for each cause that some of the crawls meet. It leaves out the
// operator's cooldowns, which the operator knows better.
func (r *standingReader) standingsOf(p *inventory.Proxy, crawls []*candidates) (all []gatewayapi.Standing) {
	if !p.Spec.Available {
		return nil
	}

	isOpenToAny := false
	for _, c := range crawls {
		found := c.standing(anyExitOf(p), forViews, forTry)
		if found.shownAs == "" || found.obstacle == inCooldown {
			isOpenToAny = true
			continue
		}

		s := r.describe(found, c, p)
		if s.Budget != "" && len(s.Principals) == 0 { // The Budgets of single principals no longer matter.
			return []gatewayapi.Standing{s}
		}
		isSame := func(other gatewayapi.Standing) bool { return other.Cause == s.Cause && other.Budget == s.Budget }
		if i := slices.IndexFunc(all, isSame); i < 0 {
			all = append(all, s)
		} else if s.Budget == "" {
			all[i].Principals = append(all[i].Principals, s.Principals...)
		}
	}

	for i := range all {
		s := &all[i]
		s.OpenToOthers = isOpenToAny
		if s.Budget == "" && (len(s.Principals) == len(crawls) || slices.Contains(s.Principals, "")) {
			s.Principals = nil
		}
	}
	return all
}

func (r *standingReader) describe(found standing, c *candidates, p *inventory.Proxy) gatewayapi.Standing {
	s := gatewayapi.Standing{Access: found.access, Cause: found.shownAs, Principals: []string{c.client.Principal}}
	if found.isStated {
		s.Left = gatewayapi.MillisOf(found.until.Sub(c.now).Round(time.Second))
	}

	if account := p.ClosedBudget(c.client.Payer(), c.now); found.obstacle == unpaid && account != nil {
		spec := account.Status(c.now).Spec
		s.Budget = spec.Namespace + "/" + spec.Name
		// A principal is not told who shares its Budget.
		if r.only == "" || len(spec.Principals) == 0 {
			s.Principals = spec.Principals
		}
	}
	return s
}

// crawlersOf returns the principals whose requests to host are judged. They must be told apart because
// Budgets, the memory of earlier crawls, the limits of hosting platforms and some pauses apply to one
// principal. The empty name stands for a principal to which none of those applies.
func (r *standingReader) crawlersOf(host string, requesters []string, now time.Time) (crawlers []string) {
	m := r.m
	switch {
	case r.only != "":
		return []string{r.only}
	case host == gatewayapi.EveryHost:
		return append(m.o.Budgets.OnePrincipalOfEachClosed(now), "")
	}

	remembered := m.recall.Principals(func(namespace string) string { return m.view.SiteOf(namespace, host).Key })
	for _, login := range m.view.Settings().Logins {
		name := login.Principal.Name
		if m.evidence.Breadth.Find(name, host) != nil || slices.Contains(requesters, name) || remembered[name] {
			crawlers = append(crawlers, name)
		}
	}
	if len(crawlers) == 0 {
		return []string{""}
	}
	slices.Sort(crawlers)
	return slices.Compact(crawlers)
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
