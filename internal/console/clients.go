package console

import (
	"cmp"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

type clientRow struct {
	client.Usage
	Leases, Sessions, Proxies int
}

func clientsPage(v *view) any {
	rows := map[string]*clientRow{}
	for principal, u := range fromAPI(v, v.usage().byPrincipal) {
		rows[principal] = &clientRow{Usage: u}
	}
	var holders []client.Holder
	only := v.Query.Get("principal")
	for _, h := range fromAPI(v, v.c.feeds.holders) {
		row := cmp.Or(rows[h.Principal], &clientRow{Usage: client.Usage{Key: h.Principal}})
		row.Leases, row.Sessions, row.Proxies = row.Leases+h.Leases, row.Sessions+h.Sessions, row.Proxies+1
		if rows[h.Principal] = row; only == "" || only == h.Principal {
			holders = append(holders, h)
		}
	}
	clients := slices.SortedFunc(maps.Values(rows), func(a, b *clientRow) int { return cmp.Compare(a.Key, b.Key) })
	return map[string]any{"Clients": pageOf(v, "page", clients, 25), "Holders": pageOf(v, "holders", holders, 25)}
}
