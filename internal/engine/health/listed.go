package health

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// firstVerdictInterval is the time between two probes of a short list's entry that has no verdict yet.
	firstVerdictInterval = 2 * time.Second
	// spreadPerProxy is what each proxy of the fleet adds to the time over which the probes of a list are spread.
	spreadPerProxy = 50 * time.Millisecond
)

// tryConnections probes an entry of a list over one new connection after another, until one works or another could not help. Such proxies
// refuse up to an eighth of their connections at random. Each refusal at a gateway brings a probe forward, so single tries would soon
// reach failureThreshold by chance. began is when the last try began.
func (p *TunnelProber) tryConnections(ctx context.Context, t *Target, via proxyspec.Proxy, deadline time.Time) (got answer, began time.Time, failed *failure) {
	for range exitsPerProbe {
		began = p.clock.Now()
		earlier := got
		got, failed = p.try(ctx, t, via, deadline)
		got.addTrafficOf(earlier)
		if failed == nil || !failed.mayBeChance() {
			break
		}
	}
	return got, began, failed
}

// mayBeChance reports whether another connection to the same proxy is worth trying. Most entries of a free list cannot be reached at all,
// and a probe URL that limits its rate must not get more requests.
func (f *failure) mayBeChance() bool { return f.dependsOnExit() && !f.atProxy && !f.targetRefused }

// listedDelay adjusts d, the time until the next probe of a list's entry. The entries get their first probes together. Later probes are
// spread out, because a vendor may limit the connections of the whole list, and would refuse a part of each wave.
func (e *Engine) listedDelay(st *state, d time.Duration) time.Duration {
	j := &st.judge
	spread := min(time.Duration(len(e.states))*spreadPerProxy, d)
	switch {
	case j.oks == 1:
		// One shift is enough, because the later probes keep their distance.
		return d - spread/2 + e.fraction(spread)
	case j.verdict.Health == fleet.HealthUnknown && j.fails > 0 && j.fails < e.rulesFor(st.proxy).failureThreshold:
		// Unlike a new VM, the proxy needs no time to boot, and a crawl may be waiting for it.
		return min(d, firstVerdictInterval+e.fraction(spread))
	}
	return d
}
