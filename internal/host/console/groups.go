package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// groupRow is a pool, an imported source, or a proxy that belongs to neither.
type groupRow struct {
	fleet.Group
	// Key is namespace/kind/name, as in the usage.
	Key string
	// First is the member of the lowest tier. Varies says that another has a different tier or price.
	First  *client.Proxy
	Varies bool
	// Members counts all proxies, and Available those that take connections.
	Members, Available int
	// Exhausted is the vendor's message about an exhausted account.
	Exhausted string
	proxies   []*client.Proxy
}

func groupOf(p *client.Proxy) fleet.Group {
	if p.Group == "" {
		return fleet.Group{Namespace: p.Namespace, Kind: fleet.GroupProxy, Name: p.Name}
	}
	return fleet.GroupWithID(p.Namespace, p.Group)
}

// listGroups returns the lowest tier first.
func (c *Console) listGroups(ctx context.Context) (rows []*groupRow, _ error) {
	got := c.feeds.proxies.get(ctx)
	proxies, known := got.value, map[fleet.Group]*groupRow{}
	for i := range proxies {
		p := &proxies[i]
		group := groupOf(p)
		if known[group] == nil {
			known[group] = &groupRow{Group: group, Key: group.Namespace + "/" + group.ID(), First: p}
			rows = append(rows, known[group])
		}
		known[group].add(p)
	}

	slices.SortFunc(rows, func(a, b *groupRow) int {
		return cmp.Or(cmp.Compare(a.First.Tier, b.First.Tier), cmp.Compare(a.Key, b.Key))
	})
	return rows, got.err
}

func (g *groupRow) add(p *client.Proxy) {
	g.proxies = append(g.proxies, p)
	g.Members++
	if p.Unavailable == "" {
		g.Available++
	}
	g.Exhausted = cmp.Or(g.Exhausted, p.Exhausted)
	g.Varies = g.Varies || p.Tier != g.First.Tier || p.Price != g.First.Price
	if p.Tier < g.First.Tier {
		g.First = p
	}
}

// Stop returns the Budget that has stopped the group, or nil if one of its available proxies has none.
func (g *groupRow) Stop(known standings) (stop *budgetStop) {
	for _, p := range g.proxies {
		if p.Unavailable != "" {
			continue
		}
		if stop = known.stopOf[p.Namespace+"/"+p.Name]; stop == nil {
			return nil
		}
	}
	return stop
}

// State says whether the group can carry traffic, whatever the site.
func (g *groupRow) State(known standings) badge {
	switch stop := g.Stop(known); {
	case stop != nil:
		return stop.State
	case g.Available > 0:
		return stateAvailable
	case g.Exhausted != "":
		return badge{"Exhausted", "bad"}
	}
	return stateOf(g.First)
}

// Link leads to the proxies of the group.
func (g *groupRow) Link(v *view) string {
	if g.Members == 1 {
		return v.To("/proxies/" + g.First.Namespace + "/" + g.First.Name)
	}
	return v.To("/proxies", "q", "namespace="+g.Namespace+" "+string(g.Kind)+"="+g.Name)
}

// vendorRows returns the imported sources, and the other External proxies that rotate or have a price.
func vendorRows(groups []*groupRow) []*groupRow {
	return slices.DeleteFunc(slices.Clone(groups), func(g *groupRow) bool {
		plain := g.Kind == fleet.GroupProxy && g.First.Rotating == nil && g.First.Price == client.Price{}
		return plain || g.First.Mode != string(v1alpha1.ModeExternal)
	})
}
