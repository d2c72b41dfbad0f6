package console

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func overviewPage(v *view) any {
	proxies, pools := fromAPI(v, v.c.feeds.proxies), poolRows(v)
	sites := readSites(v, proxies)
	// Counting takes time for each site, so only those with the most cooldowns are checked.
	worst := sites.countExits(sites.rows[:min(len(sites.rows), 25)])
	available, leases, open := 0, 0, 0
	for i := range proxies {
		if proxies[i].Unavailable == "" {
			available++
		}
		leases, open = leases+proxies[i].ActiveLeases, open+proxies[i].OpenConnections
	}
	attention := needsAttention(v, proxies, pools, worst)
	return map[string]any{
		"Empty": len(proxies)+len(pools) == 0, "Available": available, "Desired": desired(proxies, pools), "Leases": leases, "Open": open,
		"Cooldowns": len(sites.cooldowns), "Sites": worst[:min(len(worst), 6)], "Attention": pageOf(v, "attention", attention, 5),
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
		if p := &proxies[i]; !known[[2]string{p.Namespace, p.Attributes[v1alpha1.AttributePool]}] && p.Phase != string(v1alpha1.PhaseDeleting) {
			n++
		}
	}
	return n
}
