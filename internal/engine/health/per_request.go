package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// perRequestInterval replaces the default interval while a proxy with a price per request works. Gateways report its failures, so these
	// probes only find an account that has ended while it was not used.
	perRequestInterval = 24 * time.Hour
	// perRequestGap is the least time between a probe that such a proxy has passed, and a probe that a gateway asks for.
	perRequestGap = time.Minute
)

func billsRequests(p *fleet.Proxy) bool { return p.Price.PerRequest > 0 }

func isProbedRarely(p *fleet.Proxy) bool { return billsRequests(p) && p.DefaultInterval }

// hasPassedBilledProbe reports whether the proxy has a price per request, and its last probe has left nothing to find out.
func (st *state) hasPassedBilledProbe() bool {
	j := &st.judge
	return billsRequests(st.proxy) && j.verdict.Health == fleet.Healthy && !j.verdict.Held && j.oks > 0 && st.proxy.Next == nil
}

// keepsFailingBilledProbes reports whether the proxy has a price per request, and accepts the probes that have made it Unhealthy.
func (st *state) keepsFailingBilledProbes() bool {
	j := &st.judge
	return billsRequests(st.proxy) && j.verdict.Health == fleet.Unhealthy && j.fails > 0 && st.traffic.atProxy == 0
}

// earliestExtraProbe returns when a probe that a gateway has asked for may begin. gap is the usual least time since the last probe.
func (st *state) earliestExtraProbe(gap time.Duration) time.Duration {
	if st.hasPassedBilledProbe() {
		return st.began + perRequestGap
	}
	return st.began + gap
}
