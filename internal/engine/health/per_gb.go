package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// perGBInterval replaces the default probe interval while an entry of a list with a price per GB
// works. At the default interval, the probes of a long list would be most of a slow crawl's bill.
// An entry that fails a gateway's connection is still probed at once.
const perGBInterval = 5 * time.Minute

// workingInterval returns the time between two probes of p while p works and its list, if it has
// one, is in use. A proxy whose exit is observed keeps its interval, because bans and selectors
// depend on a current address and country.
func workingInterval(p *fleet.Proxy) time.Duration {
	if mayIdle(p) && p.Price.PerGB > 0 && !p.Probe.ObserveExit {
		return perGBInterval
	}
	return interval(p)
}

// currentInterval returns the time between two probes of st, before any backoff or jitter.
func (st *state) currentInterval() time.Duration {
	if st.isSettledHealthy() {
		return workingInterval(st.proxy)
	}
	return interval(st.proxy)
}

// isSettledHealthy reports whether the proxy is Healthy and has passed its last probe. It returns
// false if another probe is needed, because the verdict is held during a shared outage or new
// credentials await a test.
func (st *state) isSettledHealthy() bool {
	j := &st.judge
	return j.verdict.Health == fleet.Healthy && !j.verdict.Held && j.oks > 0 && st.proxy.Next == nil
}
