package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// standings is what the API says of each exit's standing with the sites. The pages derive none themselves.
type standings struct {
	diagnosis.Standings
	// heldBack has those that a user can lift, and heldBackOf the same by the proxy's namespace/name.
	heldBack   []heldBack
	heldBackOf map[string][]heldBack
	// stopOf has, by proxy, the Budget that stops it at every site for the most principals.
	stopOf map[string]*budgetStop
}

// heldBack says that the gateways keep a proxy from a site because of what their traffic has shown.
type heldBack struct{ client.ProxyStanding }

// State is the badge of the standing.
func (h heldBack) State() badge {
	if h.Standing == client.StandingLastChoice {
		return stateLastChoice
	}
	return stateCooldown
}

// budgetStop is a Budget that has stopped a proxy.
type budgetStop struct {
	State badge
	// Text can follow "is".
	Text string
}

// readStandings reads those at the host only, or at all sites if that is empty.
func (c *Console) readStandings(ctx context.Context, only string) (standings, error) {
	all, err := c.o.API.Standings(ctx, client.StandingsQuery{Site: only, Namespace: c.o.Namespace})
	if err != nil {
		return standings{}, err
	}

	s := standings{
		Standings:  diagnosis.NewStandings(all, withoutNamespace),
		heldBackOf: map[string][]heldBack{}, stopOf: map[string]*budgetStop{},
	}
	for _, p := range s.AfterBlocks() {
		s.heldBack = append(s.heldBack, heldBack{p})
		s.heldBackOf[p.Proxy] = append(s.heldBackOf[p.Proxy], heldBack{p})
	}
	for i := range all.Proxies {
		if p := &all.Proxies[i]; p.Budget != "" && p.Target == "" && s.stopOf[p.Proxy] == nil {
			s.stopOf[p.Proxy] = &budgetStop{stateBudgetSpent, diagnosis.BudgetStop(p, withoutNamespace)}
			if p.OpenToOthers {
				s.stopOf[p.Proxy].State.Tone = "warn"
			}
		}
	}
	return s, nil
}

// isInCooldown reports whether the gateways have the proxy with that namespace/name in cooldown.
func (s standings) isInCooldown(proxy string) bool {
	return slices.ContainsFunc(s.heldBackOf[proxy], func(h heldBack) bool {
		return h.Standing == client.StandingCooldown && !h.OpenToOthers
	})
}

// Sites returns the sites for which the proxy is in cooldown or a last choice.
func (r *proxyRow) Sites() (sites []string) {
	for _, cd := range r.Cooldowns {
		sites = append(sites, cmp.Or(cd.Target, "All sites"))
	}
	for _, held := range r.HeldBack {
		sites = append(sites, cmp.Or(held.Target, "All sites"))
	}
	return sites
}
