package server

import (
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

type pacingView struct {
	Namespace         string  `json:"namespace"`
	Site              string  `json:"site,omitzero"`
	Total             string  `json:"total,omitzero"`
	PerExit           string  `json:"perExit,omitzero"`
	LearnedPerExit    string  `json:"learnedPerExit,omitzero"`
	CrawlDelaySeconds float64 `json:"crawlDelaySeconds,omitzero"`
	Waiting           int     `json:"waiting"`
	WaitSeconds       float64 `json:"waitSeconds"`
}

// pacedSites are the paced sites of the namespaces in which a principal sees a proxy. The zero value has none.
type pacedSites struct {
	// principal is "" for an observer.
	principal  string
	index      *site.Index
	statuses   map[pace.Key]pace.Status
	namespaces []string
}

func (s *trafficRoutes) pacedSitesOf(principal *Principal) pacedSites {
	all := s.o.Pace.Statuses(s.o.Clock.Now())
	if len(all) == 0 {
		return pacedSites{}
	}
	p := pacedSites{principal: principal.observed(), index: s.o.Sites.Index(), statuses: map[pace.Key]pace.Status{}}
	visible, used := namespacesWith(s.o.Fleet, principal.sees), map[string]bool{}
	for _, status := range all {
		if visible[status.Namespace] {
			p.statuses[status.Key] = status
			used[status.Namespace] = true
		}
	}
	p.namespaces = slices.Sorted(maps.Keys(used))
	return p
}

// addTargets adds the hosts whose requests all still wait, and so have no totals yet. A status names the host of the last request, so it
// is left out if that may be another principal's.
func (p *pacedSites) addTargets(sums map[string]usage.Totals) {
	for _, status := range p.statuses {
		_, listed := sums[status.Host]
		_, asked := status.Queues[p.principal]
		hasOneHost := status.Site == status.Host || status.Site == site.CrawlDelayKey(status.Host)
		if !listed && (p.principal == "" || asked && (len(status.Queues) == 1 || hasOneHost)) {
			sums[status.Host] = usage.Totals{}
		}
	}
}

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
	return views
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
