package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// mayBeBooting reports whether the proxy's instance may still be in its first boot. A VM has an
// address minutes before it has installed its proxy, and becomes Unhealthy meanwhile. If its probes
// backed off, it would stay unused for up to maxBackoff intervals after the proxy has started.
//
// The status does not say whether an Unhealthy instance has been Healthy. After a restart, a young
// one therefore counts as booting, which costs a few probes.
func (st *state) mayBeBooting(now time.Duration) bool {
	return !st.judge.wasHealthy && now < st.bootDeadline
}

// bootDeadline returns when the time for the first boot of the instance of p ends, or never if p has
// no such time. earlier is the state from before the endpoint, credentials or instance changed, or nil.
func (e *Engine) bootDeadline(p *fleet.Proxy, earlier *state) time.Duration {
	sameInstance := earlier != nil && earlier.proxy.Attempt == p.Attempt
	if p.RequestedAt.IsZero() || sameInstance && !earlier.mayBeBooting(e.now()) {
		return never
	}

	// A request in the future was recorded under a wrong clock, and counts from now.
	age := max(e.opts.Clock.Since(p.RequestedAt), 0)
	return e.now() + e.opts.ProvisioningTimeout - age
}
