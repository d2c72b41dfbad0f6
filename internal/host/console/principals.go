package console

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

type principalRow struct {
	client.Usage
	Leases, Sessions, Proxies int
}

const day = 24 * time.Hour

// lastDay is the period of the longest window.
func lastDay() period {
	return period{since: func(now time.Time) time.Time { return now.Add(-day) }, pause: periods()[0].pause}
}

// trafficByPrincipal takes a whole day from the usage that Costs bills, which outlasts a restart.
// That has only whole hours, so it cannot serve the shorter windows.
func trafficByPrincipal(v *view) map[string]client.Usage {
	if v.Window.length < day {
		return fromAPI(v, v.usage().byPrincipal)
	}

	v.Covers = v.Window.covers(time.Time{})
	traffic := map[string]client.Usage{}
	for _, row := range fromAPI(v, v.c.feeds.principalsDay).rows {
		if row.Key != usage.Idle && row.Key != usage.Probes {
			traffic[row.Key] = row.Usage
		}
	}
	return traffic
}

func principalsPage(v *view) any {
	rows := map[string]*principalRow{}
	for principal, u := range trafficByPrincipal(v) {
		rows[principal] = &principalRow{Usage: u}
	}

	var holders []client.Holder
	only := v.Query.Get("principal")
	for _, h := range fromAPI(v, v.c.feeds.holders) {
		row := cmp.Or(rows[h.Principal], &principalRow{Key: h.Principal})
		row.Leases, row.Sessions, row.Proxies = row.Leases+h.Leases, row.Sessions+h.Sessions, row.Proxies+1
		if rows[h.Principal] = row; only == "" || only == h.Principal {
			holders = append(holders, h)
		}
	}

	principals := slices.SortedFunc(maps.Values(rows), func(a, b *principalRow) int {
		return cmp.Compare(a.Key, b.Key)
	})
	return map[string]any{"Principals": pageOf(v, "page", principals, 25), "Holders": pageOf(v, "holders", holders, 25)}
}
