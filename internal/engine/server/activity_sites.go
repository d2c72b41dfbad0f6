package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// siteStates is what one principal may know about sites, apart from their traffic and cooldowns.
type siteStates struct {
	paced    pacedSites
	blocks   []client.BlockedGroup
	findings []client.SiteFinding
	waiting  []client.WaitingRequests
	pages    func(host string) usage.SitePages
	crawls   func() *crawls
	now      time.Time
	// aboutCrawls has the findings that are about a whole crawl, and so belong to no single site.
	aboutCrawls []client.SiteFinding
}

// siteStatesOf returns what principal may know about sites, apart from their traffic and cooldowns.
// It leaves the field paced, which has the rate limits, for the caller to set.
func (s *trafficRoutes) siteStatesOf(principal *Principal) siteStates {
	now := s.o.Clock.Now()
	visible := func() map[string]bool { return namespacesWith(s.o.Fleet, principal.sees) }
	states := siteStates{waiting: s.findings.waiting(principal.observed(), now), now: now}
	states.pages = func(host string) usage.SitePages { return s.o.Activity.Pages(principal.observed(), host) }
	lastPage := func(host string) time.Time { return states.pages(host).Last }
	states.crawls = sync.OnceValue(func() *crawls { return s.crawlsOf(principal, now) })

	for _, f := range correctDown(s.findings.findings(principal.observed(), visible, now), lastPage, now) {
		if isAboutCrawl(gatewayapi.Conclusion(f.Conclusion)) {
			states.aboutCrawls = append(states.aboutCrawls, f)
			continue
		}

		// If the Site covers every host that no other Site names (site.AnyHost), the response names
		// it in a separate field. A rule that the user added to such a Site would apply to all of
		// these hosts, not only to the host of this finding.
		switch spec := s.o.Sites.Index().Find(f.Namespace, f.Target).Spec; {
		case spec == nil:
		case slices.Contains(spec.Hosts, site.AnyHost):
			f.AnyHostSite = spec.Name
		case f.Platform == "":
			f.Site = spec.Name
		}
		states.findings = append(states.findings, f)
	}

	for _, b := range s.o.Ledger.Blocks(principal.observed(), principal.sees) {
		view := client.BlockedGroup{
			Namespace:   b.Group.Namespace,
			Group:       b.Group.ID(),
			Target:      b.Host,
			NextTrialAt: now.Add(b.NextTrial),
			ByVendor:    b.ByVendor,
		}
		view.NeverServed = states.crawls().neverServed(b.Host, lastPage(b.Host))
		states.blocks = append(states.blocks, view)
	}
	return states
}

// hosts returns the hosts that must be listed even without traffic, each with its number of waiting
// requests. If only is not empty, all other hosts are left out.
func (h *siteStates) hosts(only string) map[string]int {
	waiting := map[string]int{}
	add := func(host string, requests int) {
		if only == "" || host == only {
			waiting[host] += requests
		}
	}

	paced := map[string]usage.Totals{}
	h.paced.addTargets(paced)
	for host := range paced {
		for _, view := range h.paced.views(host) {
			if view.Waiting > 0 {
				add(host, int(view.Waiting))
			}
		}
	}

	for _, w := range h.waiting {
		add(w.Target, int(w.Requests))
	}
	for _, b := range h.blocks {
		add(b.Target, 0)
	}

	for _, f := range h.findings {
		add(f.Target, 0)
	}
	return waiting
}

// platformHosts returns the hosts that gateways have named as the example of a hosting platform,
// whose hosts share one rate limit. If only is not empty, all other hosts are left out.
func (h *siteStates) platformHosts(only string) (hosts []string) {
	for _, f := range h.findings {
		if wanted := only == "" || f.Target == only; wanted && f.Platform != "" {
			hosts = append(hosts, f.Target)
		}
	}
	return hosts
}

// describe adds pacing, blocks, findings, waiting requests and cooldowns to the rows of sites.
// cooldowns has an entry for each row.
func (h *siteStates) describe(rows []*client.ActivityRow, index *site.Index, cooldowns []lease.HostCooldowns) {
	blocks := bySite(index, h.blocks, func(b client.BlockedGroup) (string, string) { return b.Namespace, b.Target })
	findings := bySite(index, h.findings, func(f client.SiteFinding) (string, string) { return f.Namespace, f.Target })
	waiting := map[string][]client.WaitingRequests{}
	for _, w := range h.waiting {
		waiting[w.Target] = append(waiting[w.Target], w)
	}

	for i, row := range rows {
		row.Pacing = h.paced.views(row.Key)
		row.BlockedGroups = firstOf(blocks(row.Key), maxRowGroups)
		pages := h.pages(row.Key)
		row.LastPageAt = pages.Last.UTC()
		row.PagesPerBan = pages.PerBan
		if group := pages.Through.Group; group != "" && group != gatewayapi.Other {
			row.LastPages = new(groupViewOf(pages.Through))
		}

		// A finding, such as that a site is down, holds for all hosts of its Site. This row's host
		// may serve pages while the host that the finding names does not, so the time of this
		// host's last page is used.
		lastPage := func(string) time.Time { return pages.Last }
		own := slices.DeleteFunc(findings(row.Key), func(f client.SiteFinding) bool {
			return f.Target != row.Key && isAboutOneHost(&f)
		})
		row.Findings = firstOf(correctDown(own, lastPage, h.now), maxRowFindings)
		row.Waiting = firstOf(waiting[row.Key], maxRowFindings)
		if row.PerSecond == 0 {
			row.NeverServed = h.crawls().neverServed(row.Key, pages.Last)
			row.OthersServe = h.crawls().othersServe(row.Key)
		}

		row.ExitsInCooldown = cooldowns[i].Proxies
		for _, group := range firstOf(cooldowns[i].BannedGroups, maxRowGroups) {
			row.BannedGroups = append(row.BannedGroups, group.Namespace+"/"+group.ID())
		}
	}
}

// isAboutOneHost reports whether the finding f says nothing about the other hosts of the Site to
// which its host belongs.
func isAboutOneHost(f *client.SiteFinding) bool {
	c := gatewayapi.Conclusion(f.Conclusion)
	return f.Section != "" || f.Platform != "" || c.IsAboutPrincipal()
}

// bySite returns a function that finds the entries for a host. An entry names one host, and holds
// for all hosts of its Site.
func bySite[T any](index *site.Index, entries []T, about func(T) (namespace, host string)) func(host string) []T {
	byNamespace := map[string]map[string][]T{}
	for _, entry := range entries {
		namespace, host := about(entry)
		if byNamespace[namespace] == nil {
			byNamespace[namespace] = map[string][]T{}
		}
		key := index.Find(namespace, host).Key
		byNamespace[namespace][key] = append(byNamespace[namespace][key], entry)
	}

	namespaces := slices.Sorted(maps.Keys(byNamespace))
	return func(host string) (found []T) {
		for _, namespace := range namespaces {
			found = append(found, byNamespace[namespace][index.Find(namespace, host).Key]...)
		}
		return found
	}
}

func firstOf[T any](all []T, n int) []T { return all[:min(len(all), n)] }
