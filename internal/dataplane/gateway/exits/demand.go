package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

type waitingRequests struct {
	all    map[*request]struct{}
	byHost fair.Counts
}

func (w *waitingRequests) add(r *request, cause gatewayapi.WaitCause, now time.Time) {
	if r.query.Peer == nobody {
		return
	}
	if r.waitsFor == "" {
		w.all[r] = struct{}{}
		w.byHost.Add(r.query.Host, 1)
	}
	r.waitsFor = cause
	r.waited = cmp.Or(r.waited, now)
}

func (w *waitingRequests) remove(r *request) {
	r.waitsFor = ""
	delete(w.all, r)
	w.byHost.Add(r.query.Host, -1)
}

// report sums them up. With several principals, each gets its share of the room.
func (w *waitingRequests) report(shared bool, now time.Time) (rows []gatewayapi.Waiting) {
	var counts fair.Counts
	index := map[gatewayapi.Waiting]int{}
	for r := range w.all {
		key := gatewayapi.Waiting{Principal: r.query.Client.Principal, Host: r.query.Host, Cause: r.waitsFor}
		i, known := index[key]
		if !known {
			if !counts.Take(key.Principal, gatewayapi.MaxWaiting, shared) {
				continue
			}
			i = len(rows)
			index[key] = i
			rows = append(rows, key)
		}
		rows[i].Count++
		rows[i].Longest = max(rows[i].Longest, gatewayapi.MillisOf(now.Sub(r.waited)))
	}
	return rows
}

// tierDemand counts the tries above tier 0 that have no lease, so that a pool of a lower tier can grow for them.
type tierDemand struct {
	byKey map[demandKey]*demand
	// entries counts those of each principal.
	entries fair.Counts
}

type demandKey struct {
	login          gatewayapi.Digest
	selector, host string
	tier           policy.Tier
}

type demand struct {
	client *Client
	open   int
}

// begin counts t, and returns the entry that must be told of its end. It returns nil if there is no room.
func (all *tierDemand) begin(t *Try, shared bool) *demand {
	key := demandKey{login: t.client.Password, selector: t.client.Selector, host: t.host, tier: t.spec.Tier}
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

// report returns the counts for a report. Requests that have come and gone since the last one count as one.
func (all *tierDemand) report(v *view, budgets *accounting.Budgets, now time.Time) (counts []gatewayapi.MovedUp) {
	for key, d := range all.byKey {
		if login := v.loginOf(d.client); login != nil {
			counts = append(counts, gatewayapi.MovedUp{
				Principal: *login, Filter: d.client.Filter, Host: key.host, Tier: key.tier, Count: max(d.open, 1), Bars: budgets.Bars(login.Name, now),
			})
		}
		if d.open == 0 {
			delete(all.byKey, key)
			all.entries.Add(d.client.Principal, -1)
		}
	}
	return counts
}
