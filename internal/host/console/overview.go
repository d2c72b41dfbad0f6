package console

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func overviewPage(v *view) any {
	proxies, pools := fromAPI(v, v.c.feeds.proxies), poolRows(v)
	sites := readSites(v, fromAPI(v, v.c.feeds.standings))
	rows := sites.sorted()
	var queued int64
	for _, row := range rows {
		queued += row.Queued()
	}

	available, leases, open := 0, 0, 0
	for i := range proxies {
		if proxies[i].Unavailable == "" {
			available++
		}
		open += proxies[i].OpenConnections
	}
	for _, h := range fromAPI(v, v.c.feeds.holders) { // Only an observer gets those of other principals.
		leases += h.Leases
	}
	attention := readAttention(v)
	// The Budget of a few principals says little about the whole day's cost. It needs attention
	// once it is nearly spent.
	budgets := slices.DeleteFunc(slices.Clone(peek(v, v.c.feeds.budgets).value), func(b budgetRow) bool {
		return len(b.Spec.Principals) > 0
	})
	return map[string]any{
		"Empty": len(proxies)+len(pools) == 0, "Available": available,
		"Desired": desired(proxies, pools), "Leases": leases, "Open": open,
		"Queued": queued, "Sites": notable(rows, 6),
		"Cooldowns":   len(sites.cooldowns) + sites.standings.Count(client.StandingCooldown),
		"LastChoices": sites.standings.Count(client.StandingLastChoice),
		// The gateways count connections by proxy, so they include those of other principals.
		"SeesAll":        fromAPI(v, v.c.feeds.access).Observer,
		"Findings":       diagnosis.Proxies(peek(v, v.c.feeds.proxyFindings).value, withoutNamespace),
		"Attention":      pageOf(v, "attention", attention.Rows, 5),
		"AttentionKnown": attention.Known,
		"Today":          today(v, client.UsageBySite), "Budgets": budgets[:min(len(budgets), 1)],
		"Timeline": newTimeline(readAPI(v, v.usage().history), v.Window.length, v.Window.step),
	}
}

// desired counts what the pools want, and every other proxy that is not being deleted.
func desired(proxies []client.Proxy, pools []poolRow) (n int) {
	known := map[[2]string]bool{}
	for _, p := range pools {
		n += int(p.Status.DesiredReplicas)
		known[[2]string{p.Namespace, p.Name}] = true
	}

	for i := range proxies {
		if p := &proxies[i]; !known[[2]string{p.Namespace, p.Attributes[v1alpha1.AttributePool]}] &&
			p.Phase != string(v1alpha1.PhaseDeleting) {
			n++
		}
	}
	return n
}
