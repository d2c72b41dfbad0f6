package gateway

import (
	"cmp"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// maxUsage bounds the rows of one report.
const maxUsage = 10_000

type usageKey struct{ proxy, group, principal, target string }

// usageLog has the traffic that the operator has not been told of yet. The zero value is empty.
type usageLog struct {
	rows   map[usageKey]*gatewayapi.Usage
	counts fair.Counts
}

// row returns the row for key. If its principal has too many, it is one that several targets or proxies share. shared says that there
// are other principals.
func (log *usageLog) row(key usageKey, shared bool) *gatewayapi.Usage {
	u := log.rows[key]
	if u == nil && !log.counts.HasRoom(key.principal, maxUsage, shared) {
		key.target = gatewayapi.Other
		if !log.counts.HasRoom(key.principal, 2*maxUsage, shared) {
			key.proxy = gatewayapi.Other
			key.group = gatewayapi.Other
		}
		u = log.rows[key]
	}
	if u != nil {
		return u
	}
	if log.rows == nil {
		log.rows = map[usageKey]*gatewayapi.Usage{}
	}
	u = &gatewayapi.Usage{Proxy: key.proxy, Group: key.group, Principal: key.principal, Target: key.target, OfProxy: &gatewayapi.Tries{}}
	log.rows[key] = u
	log.counts.Add(key.principal, 1)
	return u
}

// take returns all rows and empties the log.
func (log *usageLog) take() (rows []gatewayapi.Usage) {
	for _, u := range log.rows {
		rows = append(rows, *u)
	}
	*log = usageLog{}
	return rows
}

// usageOutbox has the rows that have been sent without a response so far. The operator may have counted them, so they are sent again
// unchanged and with the same numbers.
type usageOutbox struct {
	rows []gatewayapi.Usage
	// confirmed counts the rows before them.
	confirmed uint64
}

// fill puts the rows into r. Newer traffic stays in log, where it is bounded, until they are confirmed or the gateway is exiting.
func (o *usageOutbox) fill(r *gatewayapi.Report, log *usageLog) {
	if len(o.rows) == 0 || r.Leaving {
		o.rows = append(o.rows, log.take()...)
	}
	r.Usage = o.rows
	r.FirstUsage = o.confirmed + 1
}

// confirm drops the rows of r, which has got a response.
func (o *usageOutbox) confirm(r *gatewayapi.Report) {
	if len(r.Usage) > 0 {
		*o = usageOutbox{confirmed: o.confirmed + uint64(len(r.Usage))}
	}
}

func (g *Gateway) usageOfLocked(t *try) *gatewayapi.Usage {
	return g.usage.row(usageKey{t.spec.Name, t.spec.usageGroup, t.client.principal, t.host}, g.shared)
}

// countRequestLocked counts the request of t, once, as a connection of its proxy. t is its last try. A pinned request counts only with its
// bytes, because it would distort the figures of the crawl that it is meant to explain.
func (g *Gateway) countRequestLocked(t *try) {
	if t.counted || t.client.pin != "" {
		return
	}
	t.counted = true
	u := g.usageOfLocked(t)
	u.Connections++
	if !t.blamed {
		u.OfProxy.Connections++
	}
}

// countEndLocked counts the request of r, which has had a try.
func (g *Gateway) countEndLocked(r *route) {
	t, p := r.try, r.page
	g.countRequestLocked(t)
	switch {
	case r.pin != "":
	case p != nil && p.delivered && !p.unreachable:
		g.countResultLocked(t, p.verdict.Result)
		g.usageOfLocked(t).Latency += gatewayapi.MillisOf(p.took.Round(time.Millisecond))
	case t.ended, p != nil && p.unreachable:
		g.usageOfLocked(t).Failures++
	}
}

// countUnservedLocked counts the request of r, which has had no try, if it has failed for want of a proxy.
func (g *Gateway) countUnservedLocked(r *route) {
	unserved := r.story.ending.Status == http.StatusServiceUnavailable || r.story.ending.Error == codeClientLeft
	if !unserved || r.pin != "" {
		return
	}
	u := g.usage.row(usageKey{principal: r.principal, target: r.host}, g.shared)
	u.Connections++
	u.Failures++
}

// countResponseLocked counts a response to the inspected try t, whether or not the client gets it.
func (g *Gateway) countResponseLocked(t *try, verdict site.Classification) {
	counted := gatewayapi.Results{Tries: 1}
	if verdict.Result != site.OK {
		counted.BlockedTries = 1
		u := g.usageOfLocked(t)
		if verdict.Result == site.RateLimited {
			u.RateLimitedTries++
		} else {
			u.Rule = cmp.Or(verdict.Rule, u.Rule)
		}
	}
	g.addResultsLocked(t, counted)
}

// countResultLocked counts an inspected request by the response that its client has got. t is its last try.
func (g *Gateway) countResultLocked(t *try, result site.Result) {
	switch result {
	case site.OK:
		g.addResultsLocked(t, gatewayapi.Results{OK: 1})
	case site.Banned:
		g.addResultsLocked(t, gatewayapi.Results{Banned: 1})
	case site.RateLimited:
		g.addResultsLocked(t, gatewayapi.Results{RateLimited: 1})
	}
}

func (g *Gateway) addResultsLocked(t *try, more gatewayapi.Results) {
	g.usageOfLocked(t).Results.Add(more)
	g.totals.results.Add(more)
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
	g.meterBytesLocked(t)
	if t.progressed.Swap(false) {
		g.noteDataLocked(t, now)
	}
}

// meterBytesLocked counts what has crossed the socket to the proxy, because that is what a vendor bills.
func (g *Gateway) meterBytesLocked(t *try) {
	if t.conn == nil {
		return
	}
	up, down := t.conn.TakeTraffic()
	if up+down == 0 {
		return
	}
	cost := t.proxy.till.Bytes(up+down, t.proxy.spec.PerGB)
	t.charge(budget.Spend{Bytes: up + down, Cost: cost})
	u := g.usageOfLocked(t)
	u.BytesUp += up
	u.BytesDown += down
	u.Cost = u.Cost.Plus(cost)
	g.totals.up += up
	g.totals.down += down
}
