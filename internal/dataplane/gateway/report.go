package gateway

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

const (
	reportInterval = 500 * time.Millisecond
	sweepInterval  = 5 * time.Minute
	// maxReleased bounds the releases that are kept while the operator is away.
	maxReleased = 100_000
)

func (g *Gateway) reportSoon() { signal(g.reportDue) }

func (g *Gateway) reportRegularly(ctx context.Context) {
	ticker := g.o.Clock.NewTicker(reportInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C():
			g.report(ctx, regularReport)
		case <-g.reportDue:
			g.report(ctx, promptReport)
		}
	}
}

// leave gives back all leases, so that drains and capped proxies do not wait for this gateway. Sessions stay in the ledger.
func (g *Gateway) leave(ctx context.Context) {
	g.mu.Lock()
	for _, h := range g.leases {
		g.disownLocked(h)
	}
	g.mu.Unlock()
	g.report(ctx, lastReport)
}

// reportKind says what a report contains.
type reportKind uint8

const (
	// promptReport acknowledges an update or releases a lease. It can be sent very often, so it leaves the other leases and the usage
	// alone, and counts connections only if a drain may be waiting for that.
	promptReport reportKind = iota
	regularReport
	// lastReport is a regular one that also says that the gateway is exiting.
	lastReport
)

func (g *Gateway) report(ctx context.Context, kind reportKind) {
	sent := g.o.Clock.Now()
	r := g.compose(kind, sent)
	if r == nil {
		return
	}
	resp, err := g.operator.report(ctx, r)

	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil {
		g.keepLocked(r)
		g.fundLocked(r.Spending, nil, sent)
		return
	}
	g.outbox.confirm(r)
	g.fundLocked(r.Spending, resp.Allowances, sent)
	now := g.o.Clock.Now()
	if g.connected { // an operator that is stopping counts too few
		g.replicas = resp.Gateways
	}
	g.confirmBansLocked(len(r.Bans), now)
	for id := range r.Extend {
		h := g.leases[id]
		if ttl, ok := resp.Extended[id]; h != nil && ok {
			g.grantLocked(h, sent, r.Extend[id], ttl, now)
		} else if h != nil {
			g.loseLocked(h)
		}
	}
}

// compose returns the next report, or nil before the first snapshot.
func (g *Gateway) compose(kind reportKind, now time.Time) *gatewayapi.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.epoch == "" {
		return nil
	}
	r := &gatewayapi.Report{Epoch: g.epoch, Version: g.settledVersionLocked(), Uncounted: kind == promptReport && !g.countDue, Leaving: kind == lastReport}
	if kind == regularReport {
		g.closeQuietLocked(now)
		g.sweepLocked(now)
	}
	if !r.Uncounted {
		g.countDue = false
		r.Open, r.Unleased = g.countTriesLocked()
		g.pacing.addDemand(r.Unleased)
		r.Blocked = g.blockedGroupsLocked(now)
		r.MovedUp = g.movedUpLocked(now)
	}
	if kind != promptReport {
		for t := range g.tries {
			g.meterLocked(t, now)
		}
		g.outbox.fill(r, &g.usage)
		r.Extend = g.tendHoldsLocked(now)
		r.Probe = slices.Collect(maps.Keys(g.failing))
		r.Working = slices.Collect(maps.Keys(g.working))
		clear(g.failing)
		clear(g.working)
	}
	if kind != promptReport || g.spendingDue {
		r.Spending = g.spendingLocked(now)
	}
	r.Bans = g.pendingBansLocked(now)
	r.Spent = g.exits.spent
	g.exits.spent = nil
	r.Release = g.released
	g.released = nil
	return r
}

// sweepLocked drops old knowledge about sites from time to time.
func (g *Gateway) sweepLocked(now time.Time) {
	if now.Sub(g.swept) >= sweepInterval {
		g.swept = now
		g.known.Sweep(now)
		g.pacing.sweep(now)
		g.sweepExitsLocked(now)
	}
}

// countTriesLocked counts all connections, and those without a lease, by proxy ID.
func (g *Gateway) countTriesLocked() (open, unleased map[string]int) {
	open, unleased = map[string]int{}, map[string]int{}
	for t := range g.tries {
		open[t.proxy.spec.ID]++
		if t.hold == nil {
			unleased[t.proxy.spec.ID]++
		}
	}
	return open, unleased
}

// keepLocked puts back what a report failed to deliver.
func (g *Gateway) keepLocked(r *gatewayapi.Report) {
	if len(g.released) < maxReleased {
		g.released = append(g.released, r.Release...)
	}
	g.exits.spent = append(g.exits.spent, r.Spent...) // a session gets no further exit while the operator is away
}
