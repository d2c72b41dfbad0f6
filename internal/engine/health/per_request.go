package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// perRequestInterval replaces the default probe interval while a proxy with a price per request
	// works. Gateways report the failures of such a proxy, so these probes serve only to find an
	// account that has ended while the proxy was unused.
	perRequestInterval = 24 * time.Hour
	// perRequestGap is the minimum time between a successful probe of a proxy with a price per
	// request and an extra probe that a gateway asks for.
	perRequestGap = time.Minute
)

func billsRequests(p *fleet.Proxy) bool { return p.Price.PerRequest > 0 }

func isProbedRarely(p *fleet.Proxy) bool { return billsRequests(p) && p.DefaultInterval }

// hasPassedBilledProbe reports whether the proxy has a price per request, and needs no further probe
// to settle its Healthy verdict.
func (st *state) hasPassedBilledProbe() bool { return billsRequests(st.proxy) && st.isSettledHealthy() }

// keepsFailingBilledProbes reports whether the proxy has a price per request, and is Unhealthy
// because of probes that fail after the proxy has accepted the connection and the credentials.
func (st *state) keepsFailingBilledProbes() bool {
	j := &st.judge
	return billsRequests(st.proxy) && j.verdict.Health == fleet.Unhealthy && j.fails > 0 && st.traffic.atProxy == 0
}

// earliestExtraProbe returns when a probe that a gateway has asked for may begin. gap is the usual
// minimum time since the last probe.
func (st *state) earliestExtraProbe(gap time.Duration) time.Duration {
	if st.hasPassedBilledProbe() {
		return st.began + perRequestGap
	}
	return st.began + gap
}
