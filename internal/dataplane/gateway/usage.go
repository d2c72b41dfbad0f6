package gateway

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"

// maxUsage bounds the rows of one report.
const maxUsage = 10_000

type usageKey struct{ proxy, principal, target string }

func (t *try) usageKey() usageKey { return usageKey{t.spec.Name, t.client.principal, t.host} }

// usageLog has the traffic that the operator has not been told of yet.
type usageLog map[usageKey]*gatewayapi.Usage

// row returns the row for key. If there are too many, it is one that several targets or proxies share.
func (log usageLog) row(key usageKey) *gatewayapi.Usage {
	u := log[key]
	if u == nil && len(log) >= maxUsage {
		key.target = gatewayapi.Other
		if len(log) >= 2*maxUsage {
			key.proxy = gatewayapi.Other
		}
		u = log[key]
	}
	if u == nil {
		u = &gatewayapi.Usage{Proxy: key.proxy, Principal: key.principal, Target: key.target}
		log[key] = u
	}
	return u
}

// take returns all rows and empties the log.
func (log usageLog) take() (rows []gatewayapi.Usage) {
	for _, u := range log {
		rows = append(rows, *u)
	}
	clear(log)
	return rows
}

// putBack adds rows that could not be delivered.
func (log usageLog) putBack(rows []gatewayapi.Usage) {
	for _, lost := range rows {
		u := log.row(usageKey{lost.Proxy, lost.Principal, lost.Target})
		u.Connections += lost.Connections
		u.Failures += lost.Failures
		u.BytesUp += lost.BytesUp
		u.BytesDown += lost.BytesDown
	}
}

// meterLocked moves what t has done since the last call into the usage.
func (g *Gateway) meterLocked(t *try) {
	up, down := t.up.Swap(0), t.down.Swap(0)
	if t.counted && up+down == 0 {
		return
	}
	u := g.usage.row(t.usageKey())
	if !t.counted {
		t.counted = true
		u.Connections++
	}
	u.BytesUp += up
	u.BytesDown += down
	g.totals.up += up
	g.totals.down += down
}
