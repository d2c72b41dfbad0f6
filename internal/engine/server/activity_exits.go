package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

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
	if len(rows) == 0 {
		return
	}

	table := s.newStandingTable(principal, "")
	hosts := troubledFirst(rows)
	s.askForStandings(ctx, principal, hosts, table)

	// What holds for every site is repeated in each row, so the rows need a bound of their own.
	byHost, names := map[string]*client.SiteExits{}, 0
	for _, host := range hosts {
		if !table.HasGatewaysView(host) {
			continue
		}
		exits := table.Exits(host)
		if names += len(exits.Unusable); names > gatewayapi.MaxStandings {
			break
		}
		byHost[host] = exits
	}
	for _, row := range rows {
		row.Exits = byHost[row.Key]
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
