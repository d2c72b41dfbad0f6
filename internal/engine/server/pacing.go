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
)

// maxHostSections bounds the sections that are listed for one host.
const maxHostSections = 16

type pacingView struct {
	Namespace         string  `json:"namespace"`
	Site              string  `json:"site,omitzero"`
	Total             string  `json:"total,omitzero"`
	PerExit           string  `json:"perExit,omitzero"`
	LearnedPerExit    string  `json:"learnedPerExit,omitzero"`
	CrawlDelaySeconds float64 `json:"crawlDelaySeconds,omitzero"`
	Waiting           int     `json:"waiting"`
	WaitSeconds       float64 `json:"waitSeconds"`
	Section           string  `json:"section,omitzero"`
}

// pacedSites are the paced sites of the namespaces in which a principal sees a proxy. The zero value has none.
type pacedSites struct {
	// principal is "" for an observer.
	principal  string
	index      *site.Index
	statuses   map[pace.Key]pace.Status
	namespaces []string
	// sections has the paced sections of each host.
	sections map[string][]pacingView
}

func (s *trafficRoutes) pacedSitesOf(principal *Principal) pacedSites {
	all := s.o.Pace.Statuses(s.o.Clock.Now())
	if len(all) == 0 {
		return pacedSites{}
	}
	p := pacedSites{principal: principal.observed(), index: s.o.Sites.Index(), statuses: map[pace.Key]pace.Status{}}
	p.sections = map[string][]pacingView{}
	visible, used := namespacesWith(s.o.Fleet, principal.sees), map[string]bool{}
	for _, status := range all {
		if !visible[status.Namespace] {
			continue
		}
		if host, section, ok := site.ParseSectionKey(status.Site); ok {
			p.addSection(host, section, status)
			continue
		}
		p.statuses[status.Key] = status
		used[status.Namespace] = true
	}
	p.namespaces = slices.Sorted(maps.Keys(used))
	return p
}

// addSection leaves out a section that the principal has not asked for, because its name is a part of another principal's URLs.
func (p *pacedSites) addSection(host, section string, status pace.Status) {
	if _, asked := status.Queues[p.principal]; p.principal != "" && !asked {
		return
	}
	if !hostlist.IsCanonical(host) || !isSection(section) {
		return
	}
	var sum usage.Pacing
	sum.Add(status, p.principal)
	view := pacingView{
		Namespace: status.Namespace, Section: section, LearnedPerExit: site.RateOf(sum.Learned).String(),
		Waiting: sum.Waiting, WaitSeconds: sum.Wait.Seconds(),
	}
	if spec := p.index.Find(status.Namespace, host).Spec; spec != nil {
		view.Site = spec.Name
	}
	p.sections[host] = append(p.sections[host], view)
}

// addTargets adds the hosts whose requests all still wait, and so have no totals yet. A status names the host of the last request, so it
// is left out if that may be another principal's.
func (p *pacedSites) addTargets(sums map[string]usage.Totals) {
	for host := range p.sections {
		if _, listed := sums[host]; !listed {
			sums[host] = usage.Totals{}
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

// views returns the entries for the whole site, and then the sections of host with the longest queue first.
func (p *pacedSites) views(host string) []pacingView {
	var views []pacingView
	for _, namespace := range p.namespaces {
		governing := p.index.Find(namespace, host)
		status, paced := p.statuses[pace.Key{Namespace: namespace, Site: governing.Key}]
		delay, delayed := p.statuses[pace.Key{Namespace: namespace, Site: site.CrawlDelayKey(host)}]
		if !paced && !delayed {
			continue
		}
		var sum usage.Pacing
		sum.Add(status, p.principal)
		sum.Add(delay, p.principal)
		stated := governing.RateLimit()
		view := pacingView{
			Namespace: namespace, Total: stated.Total.String(), PerExit: stated.PerExit.String(), LearnedPerExit: site.RateOf(sum.Learned).String(),
			Waiting: sum.Waiting, WaitSeconds: sum.Wait.Seconds(),
		}
		if governing.ObeysRobots() {
			view.CrawlDelaySeconds = delay.RateLimit.Total.Interval().Seconds()
		}
		if governing.Spec != nil {
			view.Site = governing.Spec.Name
		}
		views = append(views, view)
	}
	sections := slices.SortedFunc(slices.Values(p.sections[host]), func(a, b pacingView) int {
		return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Section, b.Section))
	})
	return append(views, firstOf(sections, maxHostSections)...)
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
