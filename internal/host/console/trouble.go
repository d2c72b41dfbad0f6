package console

import (
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// siteTrouble is what a site in trouble does now.
type siteTrouble struct {
	diagnosis.Site
	// bannedGroups are those of which the site has banned every exit, as namespace/kind/name.
	bannedGroups       []string
	isRefusedByProxies bool
	Installation       diagnosis.Installation
}

// Tone says how bad it is.
func (t *siteTrouble) Tone() string {
	if t.Alert.Gravity == diagnosis.Critical || t.isRefusedByProxies {
		return "bad"
	}
	return "warn"
}

// troubledSites has the sites in trouble, and the line about the hosts that broad crawls have given up.
type troubledSites struct {
	byHost      map[string]*siteTrouble
	neverServed string
	// now has the current traffic of all sites, by host.
	now map[string]*client.ActivityRow
}

func (c *Console) listTroubledSites(ctx context.Context) (troubledSites, error) {
	const mostSites = 1000
	now, err := c.o.API.Activity(ctx, client.ActivityQuery{Limit: mostSites})
	if err != nil {
		return troubledSites{}, err
	}

	troubled := map[string]*siteTrouble{}
	byHost := map[string]*client.ActivityRow{}
	for _, row := range now.Rows {
		row = diagnosis.InNamespace(row, c.o.Namespace)
		byHost[row.Key] = &row
		if diagnosis.InTrouble(&row) {
			troubled[row.Key] = &siteTrouble{
				Site:         diagnosis.Describe(&row, withoutNamespace),
				bannedGroups: row.BannedGroups, Installation: c.o.Advice,
				isRefusedByProxies: diagnosis.IsRefusedByProxies(&row),
			}
		}
	}

	total := diagnosis.InNamespace(now.Total, c.o.Namespace)
	return troubledSites{byHost: troubled, neverServed: diagnosis.NeverServed(total.Findings), now: byHost}, nil
}

// poolFindings says why the pools that the site has used up do not replace their members. t can be nil.
func (t *siteTrouble) poolFindings(v *view) (found []finding) {
	if t == nil {
		return nil
	}

	pools := peek(v, v.c.feeds.pools).value
	for i := range pools {
		if p := &pools[i]; slices.Contains(t.bannedGroups, p.Namespace+"/pool/"+p.Name) {
			found = append(found, poolRow{ProxyPool: p}.findings()...)
		}
	}
	return found
}
