package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// tierDemand counts the tries that use a proxy above the cheapest tier (tier 0) without a lease. The
// counts are reported to the operator, so that a pool of a cheaper tier can grow to serve such requests.
type tierDemand struct {
	byKey map[demandKey]*demand
	// entries counts the entries of byKey for each principal.
	entries fair.Counts
}

type demandKey struct {
	login    gatewayapi.Digest
	selector string
	host     string
	tier     policy.Tier
}

type demand struct {
	client *Client
	open   int
}

// begin counts t as a try that a cheaper tier could serve, and returns the entry whose count must
// be decreased when t ends. It returns nil if the principal has no room for another entry.
func (all *tierDemand) begin(t *Try, shared bool) *demand {
	key := demandKey{login: t.client.Password, selector: t.client.Selector, host: t.subject.Host, tier: t.spec.Tier}
	d := all.byKey[key]
	if d == nil {
		if !all.entries.Take(t.client.Principal, gatewayapi.MaxMovedUp, shared) {
			return nil
		}
		d = &demand{client: t.client}
		all.byKey[key] = d
	}

	d.open++
	return d
}

// report returns, for the operator, how many open tries use a more expensive tier. An entry whose
// tries have all ended since the last report counts as one try.
func (all *tierDemand) report(
	v *inventory.View, budgets *accounting.Budgets, now time.Time,
) (counts []gatewayapi.MovedUp) {
	for key, d := range all.byKey {
		if login := v.LoginOf(d.client); login != nil {
			counts = append(counts, gatewayapi.MovedUp{
				Principal: *login, Filter: d.client.Filter, Host: key.host, Tier: key.tier,
				Count: max(d.open, 1), Bars: budgets.Bars(accounting.Payer{Principal: login.Name}, now),
			})
		}

		if d.open == 0 {
			delete(all.byKey, key)
			all.entries.Add(d.client.Principal, -1)
		}
	}
	return counts
}
