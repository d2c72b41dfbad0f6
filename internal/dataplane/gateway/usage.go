package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
)

// maxUsage bounds the rows of one report.
const maxUsage = 10_000

type usageKey struct{ proxy, principal, target string }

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
		u = &gatewayapi.Usage{Proxy: key.proxy, Principal: key.principal, Target: key.target, OfProxy: &gatewayapi.Tries{}}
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
		u.OfProxy.Connections += lost.OfProxy.Connections
		u.OfProxy.Failures += lost.OfProxy.Failures
		u.BytesUp += lost.BytesUp
		u.BytesDown += lost.BytesDown
	}
}

func (g *Gateway) usageOfLocked(t *try) *gatewayapi.Usage {
	return g.usage.row(usageKey{t.spec.Name, t.client.principal, t.host})
}

// countRequestLocked counts the request of t, once, as a connection of its proxy. t is its last try.
func (g *Gateway) countRequestLocked(t *try) {
	if t.counted {
		return
	}
	t.counted = true
	u := g.usageOfLocked(t)
	u.Connections++
	if !t.blamed {
		u.OfProxy.Connections++
	}
}

// blameLocked counts t as a connection that its proxy has failed.
func (g *Gateway) blameLocked(t *try) {
	t.blamed = true
	u := g.usageOfLocked(t)
	u.OfProxy.Connections++
	u.OfProxy.Failures++
	g.totals.upstreamFailures++
}

// meterLocked moves the bytes of t since the last call into the usage. An open tunnel is counted as soon as it is seen.
func (g *Gateway) meterLocked(t *try, now time.Time) {
	if t.established.Load() {
		g.countRequestLocked(t)
	}
	up, down := t.up.Swap(0), t.down.Swap(0)
	if up+down == 0 {
		return
	}
	u := g.usageOfLocked(t)
	u.BytesUp += up
	u.BytesDown += down
	g.totals.up += up
	g.totals.down += down
	if down > 0 {
		g.noteDataLocked(t, now)
	}
}
