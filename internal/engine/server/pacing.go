package server

import (
	"cmp"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxHostSections bounds the rate-limited sections (path prefixes) that are listed for one host. It
// also bounds the rate-limited hosting platforms that are listed under that host.
const maxHostSections = 16

// pacedSites has the rate-limited sites of the namespaces in which a principal sees a proxy. The
// zero value has no sites.
type pacedSites struct {
	// principal is the name of the principal who views the sites, or "" for an observer, who may
	// see the traffic of all principals.
	principal  string
	index      *site.Index
	statuses   map[pace.Key]pace.Status
	namespaces []string
	// sections has the rate-limited sections (path prefixes) of each host.
	sections map[string][]client.PacedTarget
	// owned has the rate limits that apply to a single principal or to one of its credentials, by
	// the key of their site.
	owned map[pace.Key][]pace.Status
	// platforms has the hosting platforms whose hosts share one rate limit, by the example host
	// under which each platform is shown.
	platforms map[string][]client.PacedTarget
}

func (s *trafficRoutes) pacedSitesOf(principal *Principal) pacedSites {
	all := s.o.Pace.Statuses(s.o.Clock.Now())
	if len(all) == 0 {
		return pacedSites{}
	}

	p := pacedSites{principal: principal.observed(), index: s.o.Sites.Index(), statuses: map[pace.Key]pace.Status{}}
	p.sections = map[string][]client.PacedTarget{}
	p.owned = map[pace.Key][]pace.Status{}
	byPlatform := map[platformID][]pace.Status{}
	visible, used := namespacesWith(s.o.Fleet, principal.sees), map[string]bool{}
	for _, status := range all {
		if !visible[status.Namespace] {
			continue
		}
		if host, section, ok := site.ParseSectionKey(status.Site); ok {
			p.addSection(host, section, status)
			continue
		}
		if name, ok := site.ParsePlatformKey(status.Site); ok {
			if p.principal == "" || status.Site == site.PlatformKey(name, p.principal) {
				id := platformID{status.Namespace, name}
				byPlatform[id] = append(byPlatform[id], status)
			}
			continue
		}

		if siteKey, ok := site.ParseOwnerKey(status.Site); ok {
			if !p.hasAskedFor(status) {
				continue
			}
			key := pace.Key{Namespace: status.Namespace, Site: siteKey}
			p.owned[key] = append(p.owned[key], status)
		}
		p.statuses[status.Key] = status
		used[status.Namespace] = true
	}

	p.namespaces = slices.Sorted(maps.Keys(used))
	p.addPlatforms(byPlatform, examplesOf(s.findings.current(s.o.Clock.Now()), p.principal))
	return p
}

// hasAskedFor reports whether the principal has recently queued a request under the rate limit that
// status describes. It is always true for an observer, who may see the traffic of all principals.
func (p *pacedSites) hasAskedFor(status pace.Status) bool {
	_, asked := status.Queues[p.principal]
	return asked || p.principal == ""
}

// addPlatforms lists the rate limit of each hosting platform under the example host that a
// gateway's finding names, or else under the host of one of the platform's latest requests.
func (p *pacedSites) addPlatforms(byPlatform map[platformID][]pace.Status, examples platformExamples) {
	p.platforms = map[string][]client.PacedTarget{}
	for id, statuses := range byPlatform {
		last := slices.MinFunc(statuses, func(a, b pace.Status) int { return cmp.Compare(a.Host, b.Host) })
		host := cmp.Or(examples[id], last.Host)
		if !hostlist.IsCanonical(host) || !platformName.MatchString(id.name) {
			continue
		}

		var sum usage.Pacing
		for _, status := range statuses {
			sum.Add(status, p.principal)
		}
		p.platforms[host] = append(p.platforms[host], client.PacedTarget{
			Namespace: id.namespace, Platform: id.name, LearnedPerExit: site.RateOf(sum.Learned).String(),
			Waiting: int64(sum.Waiting), WaitSeconds: sum.Wait.Seconds(),
		})
	}
}

// addSection lists a rate-limited section (path prefix) of host. It leaves out a section that the
// principal has not requested, because the section's name is a part of another principal's URLs.
func (p *pacedSites) addSection(host, section string, status pace.Status) {
	if !p.hasAskedFor(status) || !hostlist.IsCanonical(host) || !isSection(section) {
		return
	}

	var sum usage.Pacing
	sum.Add(status, p.principal)
	view := client.PacedTarget{
		Namespace: status.Namespace, Section: section, LearnedPerExit: site.RateOf(sum.Learned).String(),
		Waiting: int64(sum.Waiting), WaitSeconds: sum.Wait.Seconds(),
	}
	if spec := p.index.Find(status.Namespace, host).Spec; spec != nil {
		view.Site = spec.Name
	}
	p.sections[host] = append(p.sections[host], view)
}

// addTargets adds to sums the hosts whose requests are all still waiting, and which therefore have
// no totals yet. A pace.Status names the host of the last request, so that host is left out if the
// request may have been another principal's.
func (p *pacedSites) addTargets(sums map[string]usage.Totals) {
	for _, byHost := range []map[string][]client.PacedTarget{p.sections, p.platforms} {
		for host := range byHost {
			if _, listed := sums[host]; !listed {
				sums[host] = usage.Totals{}
			}
		}
	}

	for _, status := range p.statuses {
		_, listed := sums[status.Host]
		_, asked := status.Queues[p.principal]
		hasOneHost := status.Site == status.Host || status.Site == site.CrawlDelayKey(status.Host)
		if !listed && (p.principal == "" || asked && (len(status.Queues) == 1 || hasOneHost)) {
			sums[status.Host] = usage.Totals{}
		}
	}
}

// views returns the rate limits that apply to host. The limits of the whole site come first,
// followed by those of the hosting platforms and then those of the sections (path prefixes) of
// host, each with the longest queue first.
func (p *pacedSites) views(host string) []client.PacedTarget {
	var views []client.PacedTarget
	for _, namespace := range p.namespaces {
		governing := p.index.Find(namespace, host)
		status, paced := p.statuses[pace.Key{Namespace: namespace, Site: governing.Key}]
		delay, delayed := p.statuses[pace.Key{Namespace: namespace, Site: site.CrawlDelayKey(host)}]
		owned := p.owned[pace.Key{Namespace: namespace, Site: governing.Key}]
		if !paced && !delayed && len(owned) == 0 {
			continue
		}

		var sum usage.Pacing
		sum.Add(status, p.principal)
		sum.Add(delay, p.principal)
		for _, status := range owned {
			sum.Add(status, p.principal)
		}

		stated := governing.RateLimit()
		view := client.PacedTarget{
			Namespace: namespace, Total: stated.Total.String(), PerExit: stated.PerExit.String(),
			LearnedPerExit: site.RateOf(sum.Learned).String(),
			Waiting:        int64(sum.Waiting), WaitSeconds: sum.Wait.Seconds(),
		}
		if governing.ObeysRobots() {
			view.CrawlDelaySeconds = delay.RateLimit.Total.Interval().Seconds()
		}
		if governing.Spec != nil {
			view.Site = governing.Spec.Name
		}
		views = append(views, view)
	}
	return slices.Concat(views, longestQueues(p.platforms[host]), longestQueues(p.sections[host]))
}

func longestQueues(views []client.PacedTarget) []client.PacedTarget {
	sorted := slices.SortedFunc(slices.Values(views), func(a, b client.PacedTarget) int {
		return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Section, b.Section), cmp.Compare(a.Platform, b.Platform))
	})
	return firstOf(sorted, maxHostSections)
}

// namespacesWith returns the namespaces that have a proxy which keep selects.
func namespacesWith(proxies *fleet.Store, keep func(*fleet.Proxy) bool) map[string]bool {
	namespaces := map[string]bool{}
	for _, p := range proxies.Select("", nil) {
		if keep(p) {
			namespaces[p.Key.Namespace] = true
		}
	}
	return namespaces
}
