package server

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// skipCauses says why gateways would skip proxies, by their names. A cause can be empty.
type skipCauses map[string]string

// withExits adds the usable exits to the rows of sites. It blocks until the gateways have
// responded. only is the host that the query has named, or empty.
func (s *trafficRoutes) withExits(
	ctx context.Context, principal *Principal, rows []*client.ActivityRow, only string,
) []*client.ActivityRow {
	// A gateway can avoid an exit for a site long after the last request. If the principal has sent
	// no traffic to the site, it is shown those exits only if it is an observer, who may see the
	// traffic of all principals.
	if len(rows) == 0 && only != "" && principal.observed() == "" {
		idle := []*client.ActivityRow{activityViewOf(&usage.ActivityRow{Key: only}, 0)}
		s.describeUsable(ctx, principal, idle)
		return slices.DeleteFunc(idle, func(row *client.ActivityRow) bool {
			return row.Exits == nil || len(row.Exits.Unusable) == 0
		})
	}

	s.describeUsable(ctx, principal, rows)
	return rows
}

// describeUsable adds to each row which exits the gateways can use for its site. It skips the rows
// about which no gateway has responded.
func (s *trafficRoutes) describeUsable(ctx context.Context, principal *Principal, rows []*client.ActivityRow) {
	unusable := s.askForUnusable(ctx, principal, troubledFirst(rows))
	if len(unusable) == 0 {
		return
	}

	available := map[string]bool{}
	for _, p := range s.o.Fleet.Select("", nil) {
		if p.Withheld() == fleet.WithheldNot && principal.sees(p) {
			available[p.Key.String()] = true
		}
	}

	for _, row := range rows {
		if causes, isKnown := unusable[row.Key]; isKnown {
			maps.DeleteFunc(causes, func(name, _ string) bool { return !available[name] })
			names := slices.Sorted(maps.Keys(causes))
			maps.DeleteFunc(causes, func(_, cause string) bool { return cause == "" })
			row.Exits = &client.SiteExits{Available: len(available), Usable: len(available) - len(names), Unusable: names, Causes: causes}
		}
	}
}

// troubledFirst returns the hosts of rows, beginning with the hosts that have problems. A gateway
// with a large fleet examines only the first hosts.
func troubledFirst(rows []*client.ActivityRow) (hosts []string) {
	var others []string
	for _, row := range rows {
		switch {
		case row.Key == gatewayapi.Other:
		case cmp.Or(len(row.Findings), len(row.Waiting), len(row.BlockedGroups), row.ExitsInCooldown) > 0:
			hosts = append(hosts, row.Key)
		default:
			others = append(others, row.Key)
		}
	}
	return append(hosts, others...)
}

// askForUnusable asks the gateways which proxies they would not pick for each host. It returns, by
// host, the proxies that any gateway has named.
func (s *trafficRoutes) askForUnusable(ctx context.Context, principal *Principal, hosts []string) map[string]skipCauses {
	if len(hosts) == 0 {
		return nil
	}
	leave, ok := s.recent.running.enter(ctx, principal.Name, listPatience)
	if !ok {
		return nil
	}
	defer leave()

	byHost := map[string]skipCauses{}
	query := gatewayapi.RecentQuery{Principal: principal.observed(), Hosts: hosts}
	s.recent.ask(ctx, query, recentCursor{}, func(reply *recentReply) {
		for host, names := range reply.Unusable {
			if byHost[host] == nil {
				byHost[host] = skipCauses{}
			}
			causes := make([]gatewayapi.SkipCause, len(names))
			copy(causes, reply.Causes[host]) // During an upgrade, a gateway may give none.
			for i, name := range names {
				byHost[host][name] = cmp.Or(byHost[host][name], string(causes[i]))
			}
		}
	})
	return byHost
}
