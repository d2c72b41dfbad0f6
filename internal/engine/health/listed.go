package health

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// firstVerdictInterval is the time between two probes of a proxy that has no verdict yet and is
	// an entry of a short imported list.
	firstVerdictInterval = 2 * time.Second
	// spreadPerProxy is multiplied by the number of proxies in the fleet to give the time over
	// which the probes of a list are spread.
	spreadPerProxy = 50 * time.Millisecond
)

// tryConnections probes an entry of an imported list over one new connection after another, until a
// connection works or a further one could not help. Such proxies refuse up to an eighth of their
// connections at random. Each refusal at a gateway brings a probe forward, so probes with a single
// connection would soon reach failureThreshold by chance. began is when the last connection began.
func (p *TunnelProber) tryConnections(
	ctx context.Context, t *Target, via proxyspec.Proxy, deadline time.Time,
) (got answer, began time.Time, failed *failure) {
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

// mayBeChance reports whether another connection to the same proxy is worth trying. Most entries of a
// free list cannot be reached at all, and a probe URL that limits its rate must not get more requests.
func (f *failure) mayBeChance() bool {
	isLimited := f.targetRefused || f.unexpectedStatus == http.StatusTooManyRequests
	return f.dependsOnExit() && !f.atProxy && !isLimited
}

// listedDelay adjusts d, the time until the next probe of an imported list's entry. The entries get
// their first probes together. Later probes are spread out, because a vendor may limit the
// connections of the whole list, and would refuse a part of each burst of probes.
func (e *Engine) listedDelay(st *state, d time.Duration) time.Duration {
	j := &st.judge
	spread := min(time.Duration(len(e.states))*spreadPerProxy, d)
	switch {
	case j.oks == 1:
		// One random shift after a proxy's first successful probe is enough, because the later
		// probes of the list's proxies then stay apart.
		return d - spread/2 + e.fraction(spread)
	case j.verdict.Health == fleet.HealthUnknown && j.fails > 0 && j.fails < e.rulesFor(st.proxy).failureThreshold:
		// A failed first probe is repeated soon. Unlike a new VM, a listed proxy needs no time to
		// boot, and a crawl may be waiting for it.
		return min(d, firstVerdictInterval+e.fraction(spread))
	}
	return d
}
