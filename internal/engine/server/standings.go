package server

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/standing"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxCountedSites bounds the sites of one response of /v1/standings.
const maxCountedSites = 10_000

func (s *trafficRoutes) listStandings(x *exchange, r *http.Request) {
	params, failure := parameters(r.URL.RawQuery, "", "site", "namespace")
	if host, given := params["site"]; given {
		failure = target("site", host)
	}
	if only, given := params["namespace"]; given && failure == nil {
		failure = namespace("namespace", only)
	}
	if failure != nil {
		x.fail(failure)
		return
	}

	all, ok := s.standingsFor(r.Context(), &x.principal, params["site"], params["namespace"])
	if !ok {
		failAsBusy(x)
		return
	}

	sites := bytes.NewBufferString(`"sites":`)
	encode(sites, all.Sites)
	s.lists.write(x, r, "standings", len(all.Proxies), func(i int) any { return &all.Proxies[i] }, "", sites.String())
}

// standingsFor returns the standings at the host only, or at all sites if that is empty. It returns false
// if too many other summaries are being computed.
func (s *trafficRoutes) standingsFor(
	ctx context.Context, principal *Principal, only, namespace string,
) (_ client.Standings, ok bool) {
	leave, ok := s.summaries.enter(ctx, principal.Name, listPatience)
	if !ok {
		return client.Standings{}, false
	}

	var asked []string
	// What a gateway holds against an exit shows the traffic of all principals, so a principal is told
	// that only about its own sites.
	switch {
	case only == "":
		asked = firstOf(s.crawledHosts(principal), maxLimit)
	case principal.observed() == "" || slices.Contains(s.crawledHosts(principal), only):
		asked = []string{only}
	}
	table := s.newStandingTable(principal, namespace)
	leave()

	s.askForStandings(ctx, principal, asked, table)
	hosts := []string{only}
	if only == "" {
		hosts = firstOf(withoutRepeats(slices.Concat(asked, table.CooldownTargets())), maxCountedSites)
	}
	return table.Describe(hosts), true
}

// crawledHosts returns the sites of the principal, beginning with those that have problems, because a
// gateway with a large fleet examines only the first.
func (s *trafficRoutes) crawledHosts(principal *Principal) []string {
	states := s.siteStatesOf(principal)
	hosts := slices.Sorted(maps.Keys(states.hosts("")))
	for _, remembered := range s.o.Memory.Sites(principal.observed(), time.Time{}) {
		if len(remembered.Refused) > 0 {
			hosts = append(hosts, remembered.Host)
		}
	}

	sums := s.o.Usage.Sum(usage.ByTarget, principal.observed(), usage.Retention)
	hosts = append(hosts, slices.SortedFunc(maps.Keys(sums), func(a, b string) int {
		return cmp.Or(cmp.Compare(sums[b].Connections, sums[a].Connections), cmp.Compare(a, b))
	})...)
	return withoutRepeats(hosts)
}

// withoutRepeats keeps the first of equal hosts, and drops the keys that stand for several.
func withoutRepeats(hosts []string) []string {
	seen := map[string]bool{gatewayapi.EveryHost: true, gatewayapi.Other: true}
	return slices.DeleteFunc(hosts, func(host string) (isRepeat bool) {
		isRepeat, seen[host] = seen[host], true
		return isRepeat
	})
}

// newStandingTable returns the available proxies that the principal may see, with their cooldowns.
func (s *trafficRoutes) newStandingTable(principal *Principal, namespace string) *standing.Table {
	keep := func(p *fleet.Proxy) bool {
		return p.Withheld() == fleet.WithheldNot && (namespace == "" || p.Key.Namespace == namespace) && principal.sees(p)
	}
	table := standing.NewTable(s.o.Clock.Now())
	for _, p := range s.o.Fleet.Select("", nil) {
		if keep(p) {
			table.AddProxy(p.Key.String(), addressOf(p), p.Exit())
		}
	}

	// Each page holds the ledger's mutex for a moment.
	for q, more := (lease.CooldownQuery{Keep: keep, Limit: maxLimit}), true; more; {
		var page []lease.ProxyCooldown
		page, more = s.o.Ledger.Cooldowns(q)
		for _, c := range page {
			table.AddCooldown(c.Proxy.Key.String(), c.Target)
			q.AfterProxy, q.AfterTarget = c.Proxy.Key, c.Target
		}
	}
	return table
}

// askForStandings adds to table what the gateways say of the hosts. It blocks until they have responded.
func (s *trafficRoutes) askForStandings(ctx context.Context, principal *Principal, hosts []string, table *standing.Table) {
	leave, ok := s.recent.running.enter(ctx, principal.Name, listPatience)
	if !ok {
		return
	}
	defer leave()

	query := gatewayapi.RecentQuery{Principal: principal.observed(), Hosts: append([]string{gatewayapi.EveryHost}, hosts...)}
	connected := s.recent.ask(ctx, query, recentCursor{}, func(reply *recentReply) {
		for _, host := range query.Hosts {
			if standings, isExamined := reply.Standings[host]; isExamined {
				table.AddGateway(host, standings)
			}
		}
	})
	if connected > 0 {
		return
	}

	// The next gateway begins with the memory, and with nothing else.
	table.ExpectNoGateway()
	for _, remembered := range s.o.Memory.Sites(principal.observed(), time.Time{}) {
		lastChoices := gatewayapi.Standing{Access: gatewayapi.LastChoice, Cause: gatewayapi.SkipsResting}
		for _, refusal := range viewOfMemory(s.o, &remembered, principal).Refused {
			lastChoices.Proxies = append(lastChoices.Proxies, refusal.Proxy)
		}
		table.AddGateway(remembered.Host, []gatewayapi.Standing{lastChoices})
	}
}
