package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// fewestRefused keeps a single ban from needing attention in a small group.
const fewestRefused = 2

// exitGroup is a pool or a list. With an empty id, it has the other proxies of the namespace.
type exitGroup struct{ namespace, id string }

// fixedExits has the available proxies that a site can use up, which are those that do not rotate.
type fixedExits struct {
	// groupOf is keyed by namespace/name.
	groupOf map[string]exitGroup
	sizes   map[exitGroup]int
	// available counts the proxies of each namespace, including those that rotate.
	available map[string]int
}

func newFixedExits() fixedExits {
	return fixedExits{map[string]exitGroup{}, map[exitGroup]int{}, map[string]int{}}
}

func (e fixedExits) add(p client.Proxy) {
	if !Available(p) {
		return
	}

	e.available[p.Namespace]++
	if p.Rotating == nil {
		group := exitGroup{p.Namespace, p.Group}
		e.groupOf[p.Namespace+"/"+p.Name] = group
		e.sizes[group]++
	}
}

// problems names the first few sites that refuse at least half of a group. Retries hide that from
// the crawler until the last exit is gone. It leaves out the sites that one of the known items is about.
func (e fixedExits) problems(
	in *factory.Installation, refused map[string]sets.Set[string], known []attention.Item,
) (items []attention.Item) {
	for _, host := range slices.Sorted(maps.Keys(refused)) {
		group, count := e.worstGroup(refused[host])
		if count == 0 || slices.ContainsFunc(known, func(i attention.Item) bool { return i.Host() == host }) {
			continue
		}

		// The crawl has moved on to other proxies. If those get no pages either, it stands still, which is an item.
		if count == e.sizes[group] && e.available[group.namespace] > refused[host].Len() {
			continue
		}

		text := fmt.Sprintf("%s blocks %d of %d exits", host, count, e.sizes[group])
		if kind, name, ok := strings.Cut(group.id, "/"); ok {
			text += " of " + diagnosis.GroupInWords(kind, in.DisplayName(group.namespace, name))
		}
		text += "; slow the crawl down or add addresses before it loses the rest"
		items = append(items, minor(aboutObject(attention.Site, host, "the exits that "+host+" has blocked", text)))
		if len(items) == mostNamed {
			break
		}
	}
	return items
}

// worstGroup returns the group with the most refused exits among those that have lost at least
// half. count is 0 if there is none.
func (e fixedExits) worstGroup(refused sets.Set[string]) (worst exitGroup, count int) {
	counts := map[exitGroup]int{}
	for _, proxy := range sets.List(refused) {
		group, isAvailable := e.groupOf[proxy]
		if !isAvailable {
			continue
		}

		counts[group]++
		if n := counts[group]; n > count && n >= fewestRefused && 2*n >= e.sizes[group] {
			worst, count = group, n
		}
	}
	return worst, count
}

// addAvoided adds to refused the proxies that the gateways avoid at the sites that refuse exits. It
// leaves out a group that they avoid as a whole, because a block of it has its own item.
func (e fixedExits) addAvoided(standings diagnosis.Standings, sites TroubledSites, refused map[string]sets.Set[string]) {
	type groupAtSite struct {
		exitGroup
		host string
	}
	avoided := map[groupAtSite][]string{}
	for _, p := range standings.AfterBlocks() {
		if !p.OpenToOthers {
			at := groupAtSite{e.groupOf[p.Proxy], p.Target}
			avoided[at] = append(avoided[at], p.Proxy)
		}
	}

	for at, proxies := range avoided {
		refusesExits := slices.ContainsFunc(sites, func(s diagnosis.Site) bool { return s.Host == at.host && s.RefusesExits })
		if refusesExits && len(proxies) < e.sizes[at.exitGroup] {
			refused[at.host] = refused[at.host].Union(sets.New(proxies...))
		}
	}
}

// bannedProxies returns, for each host with recent traffic, the proxies in cooldown after its ban.
func bannedProxies(recent []client.Usage, cooldowns []client.Cooldown) map[string]sets.Set[string] {
	banned := map[string][]string{}
	for _, c := range cooldowns {
		if c.Result == client.ResultBanned {
			banned[c.Target] = append(banned[c.Target], c.Namespace+"/"+c.Name)
		}
	}

	refused := map[string]sets.Set[string]{}
	hopeless := diagnosis.HopelessHosts(slices.Values(recent))
	for _, u := range recent {
		// A ban also holds for the hosts below its target.
		for domain := u.Key; domain != "" && !hopeless[u.Key]; _, domain, _ = strings.Cut(domain, ".") {
			if proxies := banned[domain]; len(proxies) > 0 {
				refused[u.Key] = refused[u.Key].Union(sets.New(proxies...))
			}
		}
	}
	return refused
}
