package server

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxPausedProxies bounds the total number of paused proxies in all rows of one activity response.
const maxPausedProxies = 10_000

// pausedProxies has the proxies that gateways have temporarily stopped using for a site, by their
// namespace and then by the key of the site.
type pausedProxies map[string]map[string][]string

// pausedProxiesOf returns the proxies that the principal may see, and that a gateway has stopped
// using for a site because the site rejected the principal's requests. An observer gets the pauses
// of all principals. The exits of rotating proxies are left out.
func (s *trafficRoutes) pausedProxiesOf(principal *Principal, now time.Time) pausedProxies {
	byExit := map[string][]gatewayapi.Pause{}
	for _, report := range s.findings.current(now) {
		for _, pause := range report.pauses {
			if isOwn(principal.observed(), pause.Principal) {
				byExit[pause.Exit] = append(byExit[pause.Exit], pause)
			}
		}
	}

	paused := pausedProxies{}
	if len(byExit) == 0 {
		return paused
	}

	for _, p := range s.o.Fleet.Select("", nil) {
		if p.Rotating == nil && principal.sees(p) {
			paused.add(p, byExit[p.LeaseKey().ID()])
		}
	}
	return paused
}

func (paused pausedProxies) add(p *fleet.Proxy, pauses []gatewayapi.Pause) {
	for _, pause := range pauses {
		if paused[pause.Namespace] == nil {
			paused[pause.Namespace] = map[string][]string{}
		}
		paused[pause.Namespace][pause.Site] = append(paused[pause.Namespace][pause.Site], p.Key.String())
	}
}

// describe adds to each row the proxies that are paused for the whole of its host. A proxy that is
// paused for only one path or login is still usable, and is left out.
func (paused pausedProxies) describe(rows []*client.ActivityRow, index *site.Index) {
	room := maxPausedProxies
	for _, row := range rows {
		var names []string
		for namespace, bySite := range paused {
			names = append(names, bySite[index.Find(namespace, row.Key).Key]...)
			names = append(names, bySite[site.SectionKey(row.Key, "/")]...)
		}
		slices.Sort(names)
		row.PausedProxies = firstOf(slices.Compact(names), room)
		room -= len(row.PausedProxies)
	}
}
