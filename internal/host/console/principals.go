package console

import (
	"cmp"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

type principalRow struct {
	client.Usage
	Leases, Sessions, Proxies int
}

func principalsPage(v *view) any {
	rows := map[string]*principalRow{}
	for principal, u := range fromAPI(v, v.usage().byPrincipal) {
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
