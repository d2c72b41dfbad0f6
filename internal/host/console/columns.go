package console

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// columns says which of the optional facts the pages show. epx serve usually has none of them.
type columns struct {
	Namespace, Leases, Exit, Tier, Attributes, Price bool
}

// Has returns all columns in a cluster, and otherwise those that say something about some proxy.
func (v *view) Has() *columns {
	if v.HasCluster {
		return &columns{true, true, true, true, true, true}
	}
	if v.columns == nil {
		v.columns = columnsOf(peek(v, v.c.feeds.proxies).value, peek(v, v.c.feeds.holders).value)
	}
	return v.columns
}

func columnsOf(proxies []client.Proxy, holders []client.Holder) *columns {
	// The gateway holds a lease for each session, but its users know only the session.
	has := &columns{Leases: slices.ContainsFunc(holders, func(h client.Holder) bool { return h.Leases > h.Sessions })}
	for i := range proxies {
		p := &proxies[i]
		has.Namespace = has.Namespace || p.Namespace != proxies[0].Namespace
		has.Leases = has.Leases || p.MaxConcurrentLeases > 0
		has.Exit = has.Exit || p.ExitAddress != "" || p.Rotating != nil
		has.Tier = has.Tier || p.Tier > 0
		has.Attributes = has.Attributes || len(p.Attributes) > 0
		has.Price = has.Price || p.Price != client.Price{}
	}
	return has
}
