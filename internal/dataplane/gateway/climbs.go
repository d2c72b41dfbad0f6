package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// climbs counts the tries above tier 0 that have no lease, so that a pool of a lower tier can grow for them. The gateway's mutex guards it.
type climbs struct {
	byKey map[climbKey]*climb
	// kinds counts the entries of each principal.
	kinds fair.Counts
}

type climbKey struct {
	login          gatewayapi.Digest
	selector, host string
	tier           policy.Tier
}

type climb struct {
	client *client
	open   int
}

// begin counts t, and returns the entry that must be told of its end. It returns nil if there is no room.
func (all *climbs) begin(t *try, shared bool) *climb {
	key := climbKey{login: t.client.digest, selector: t.client.selector, host: t.host, tier: t.spec.Tier}
	c := all.byKey[key]
	if c == nil {
		if !all.kinds.HasRoom(t.client.principal, gatewayapi.MaxMovedUp, shared) {
			return nil
		}
		c = &climb{client: t.client}
		all.byKey[key] = c
		all.kinds.Add(t.client.principal, 1)
	}
	c.open++
	return c
}

// movedUpLocked returns the counts for a report. Requests that have come and gone since the last one count as one.
func (g *Gateway) movedUpLocked(now time.Time) (counts []gatewayapi.MovedUp) {
	for key, c := range g.climbs.byKey {
		if login := g.loginOf(c.client); login != nil {
			counts = append(counts, gatewayapi.MovedUp{
				Principal: *login, Filter: c.client.filter, Host: key.host, Tier: key.tier, Count: max(c.open, 1), Bars: g.budgetBarsLocked(login.Name, now),
			})
		}
		if c.open == 0 {
			delete(g.climbs.byKey, key)
			g.climbs.kinds.Add(c.client.principal, -1)
		}
	}
	return counts
}
