package gateway

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
)

const (
	reportInterval = 500 * time.Millisecond
	// maxUsage bounds the rows of one report, and maxReleased the releases that are kept while the operator is away.
	maxUsage, maxReleased = 10_000, 100_000
)

type usageKey struct{ proxy, principal, target string }

// usageOf returns the row for the current try of f. g.mu is held.
func (g *Gateway) usageOf(f *flow) *gatewayapi.Usage {
	return g.row(usageKey{f.spec.Name, f.principal, f.host})
}

func (g *Gateway) row(key usageKey) *gatewayapi.Usage {
	u := g.usage[key]
	if u == nil && len(g.usage) >= maxUsage {
		if key.target = gatewayapi.Other; len(g.usage) >= 2*maxUsage {
			key.proxy = gatewayapi.Other
		}
		u = g.usage[key]
	}
	if u == nil {
		u = &gatewayapi.Usage{Proxy: key.proxy, Principal: key.principal, Target: key.target}
		g.usage[key] = u
	}
	return u
}

// account moves what f has done since the last call into the usage. g.mu is held.
func (g *Gateway) account(f *flow) {
	up, down := f.up.Swap(0), f.down.Swap(0)
	if f.counted && up+down == 0 {
		return
	}
	u := g.usageOf(f)
	if !f.counted {
		f.counted = true
		u.Connections++
	}
	u.BytesUp, u.BytesDown = u.BytesUp+up, u.BytesDown+down
	g.totals.up, g.totals.down = g.totals.up+up, g.totals.down+down
}

func (g *Gateway) reportSoon() {
	select {
	case g.reportDue <- struct{}{}:
	default:
	}
}

func (g *Gateway) reportRegularly(ctx context.Context) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			g.report(ctx, true, false)
		case <-g.reportDue:
			g.report(ctx, false, false)
		}
	}
}

// leave gives back all leases, so that drains and capped proxies do not wait for this gateway. Sessions stay in the ledger.
func (g *Gateway) leave(ctx context.Context) {
	g.mu.Lock()
	for _, h := range g.leases {
		g.disown(h)
	}
	g.mu.Unlock()
	g.report(ctx, true, true)
}

// report sends one report. One that is not regular can be sent very often, so it leaves the leases and the usage alone, and counts
// connections only if a drain may be waiting for that.
func (g *Gateway) report(ctx context.Context, regular, leaving bool) {
	sent := time.Now()
	r := g.compose(regular, sent)
	if r == nil {
		return
	}
	r.Leaving = leaving
	resp, err := g.operator.report(ctx, r)

	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil {
		g.keep(r)
		return
	}
	for id := range r.Extend {
		h := g.leases[id]
		if ttl, ok := resp.Extended[id]; h != nil && ok {
			g.grant(h, sent.Add(ttl.Duration()))
		} else if h != nil {
			g.lose(h)
		}
	}
}

// compose returns the next report, or nil before the first snapshot.
func (g *Gateway) compose(regular bool, now time.Time) *gatewayapi.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.epoch == "" {
		return nil
	}
	r := &gatewayapi.Report{Epoch: g.epoch, Version: g.version, Uncounted: !regular && !g.countDue}
	if !r.Uncounted {
		g.countDue = false
		r.Open, r.Unleased = g.countFlows()
	}
	if regular {
		for f := range g.flows {
			g.account(f)
		}
		r.Extend, r.Probe = g.tendHolds(now), slices.Collect(maps.Keys(g.failing))
		for _, u := range g.usage {
			r.Usage = append(r.Usage, *u)
		}
		clear(g.usage)
		clear(g.failing)
	}
	r.Release, g.released = g.released, nil
	return r
}

// countFlows counts all connections, and those without a lease, by proxy ID. g.mu is held.
func (g *Gateway) countFlows() (open, unleased map[string]int) {
	open, unleased = map[string]int{}, map[string]int{}
	for f := range g.flows {
		open[f.proxy.spec.ID]++
		if f.hold == nil {
			unleased[f.proxy.spec.ID]++
		}
	}
	return open, unleased
}

// keep puts back what a report failed to deliver. g.mu is held.
func (g *Gateway) keep(r *gatewayapi.Report) {
	if len(g.released) < maxReleased {
		g.released = append(g.released, r.Release...)
	}
	for _, lost := range r.Usage {
		u := g.row(usageKey{lost.Proxy, lost.Principal, lost.Target})
		u.Connections, u.Failures = u.Connections+lost.Connections, u.Failures+lost.Failures
		u.BytesUp, u.BytesDown = u.BytesUp+lost.BytesUp, u.BytesDown+lost.BytesDown
	}
}
