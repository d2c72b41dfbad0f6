package health

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

// firstVerdictInterval is the longest time between two probes of a list's entry that has no verdict yet.
const firstVerdictInterval = 2 * time.Second

// tryConnections probes an entry of a list over one new connection after another, until one works or another could not help. Such proxies
// refuse up to an eighth of their connections at random. Each refusal at a gateway brings a probe forward, so single tries would soon
// reach failureThreshold by chance. began is when the last try began.
func (p *TunnelProber) tryConnections(ctx context.Context, t *Target, via proxyspec.Proxy, deadline time.Time) (got answer, began time.Time, failed *failure) {
	for range exitsPerProbe {
		began = p.clock.Now()
		earlier := got.bytes
		got, failed = p.try(ctx, t, via, deadline)
		got.bytes += earlier
		if failed == nil || !failed.mayBeChance() {
			break
		}
	}
	return got, began, failed
}

// mayBeChance reports whether another connection to the same proxy is worth trying. Most entries of a free list cannot be reached at all,
// and a probe URL that limits its rate must not get more requests.
func (f *failure) mayBeChance() bool { return f.dependsOnExit() && !f.atProxy && !f.targetRefused }

// awaitsFirstVerdict reports whether st is a list's entry whose first probes have failed. Unlike a new VM it needs no time to boot, and a
// crawl may be waiting for it.
func (st *state) awaitsFirstVerdict(by rules) bool {
	undecided := st.judge.verdict.Health == fleet.HealthUnknown && st.judge.fails < by.failureThreshold
	return st.proxy.Source != "" && st.judge.fails > 0 && undecided
}
