package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// heldBack says that the gateways keep a proxy from a site because of what that site has done. Unlike a
// cooldown, that is known only to the gateways.
type heldBack struct {
	// Proxy is namespace/name.
	Proxy, Site string
	State       badge
}

var heldBackStates = map[gatewayapi.SkipCause]badge{
	gatewayapi.SkipsRefused: stateRefused, gatewayapi.SkipsPaused: statePaused, gatewayapi.SkipsResting: stateResting,
}

// heldBackAt returns the proxies that are held back at the site of row, sorted by name.
func (c *Console) heldBackAt(row *client.ActivityRow) (all []heldBack) {
	if row.Exits == nil {
		return nil
	}
	for _, proxy := range row.Exits.Unusable {
		if state, isHeld := heldBackStates[gatewayapi.SkipCause(row.Exits.Causes[proxy])]; isHeld && !c.hides(proxy) {
			all = append(all, heldBack{Proxy: proxy, Site: row.Key, State: state})
		}
	}
	return all
}

// heldBackByProxy returns where each proxy is held back, sorted by site.
func (c *Console) heldBackByProxy(sites []client.ActivityRow) map[string][]heldBack {
	byProxy := map[string][]heldBack{}
	for i := range sites {
		for _, held := range c.heldBackAt(&sites[i]) {
			byProxy[held.Proxy] = append(byProxy[held.Proxy], held)
		}
	}
	for _, all := range byProxy {
		slices.SortFunc(all, func(a, b heldBack) int { return strings.Compare(a.Site, b.Site) })
	}
	return byProxy
}

// Sites returns the sites for which the proxy is in cooldown or held back.
func (r *proxyRow) Sites() (sites []string) {
	for _, cd := range r.Cooldowns {
		sites = append(sites, cmp.Or(cd.Target, "All sites"))
	}
	for _, held := range r.HeldBack {
		sites = append(sites, held.Site)
	}
	return sites
}
