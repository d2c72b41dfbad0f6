package health

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// doubtsPerInterval bounds the extra probes that gateways can request for a working proxy in
	// each probe interval, because a site can be down for hours.
	doubtsPerInterval = 3
	// doubtInterval is the time between the failed probes of a proxy that a gateway suspects (see
	// Engine.Doubt). Requests are waiting for its verdict.
	doubtInterval = time.Second
)

// doubt is a gateway's question whether a proxy or a site is at fault for failed connections.
type doubt struct {
	// open says that no probe has shown yet whether the proxy or the site is at fault.
	open bool
	// answeredAt is when a probe last showed whether the proxy or a site is at fault for a
	// gateway's failed connections, or 0.
	answeredAt time.Duration
}

// Doubt records that the Proxy under key reports that it cannot reach sites, although those sites
// may be down. The proxy is probed early, and then every second until it passes or is Unhealthy.
// Doubt does not block.
func (e *Engine) Doubt(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()

	st := e.states[key]
	// If the proxy's probes are failing anyway, another probe cannot show whether the proxy or the
	// site is at fault.
	if st == nil || st.judge.verdict.Health != fleet.Healthy ||
		st.judge.fails >= e.rulesFor(st.proxy).failureThreshold {
		return
	}

	st.doubt.open = true
	if at := max(e.now(), st.earliestExtraProbe(doubtInterval), st.nextDoubtProbe()); st.running == nil &&
		at < st.next {
		e.schedule(st, at)
		e.wakeFor(at)
	}
}

// nextDoubtProbe returns the earliest time for the next extra probe that tells whether the proxy or
// a site is at fault (see Engine.Doubt). Successful traffic since the last such probe shows that
// the failures have a new cause, which is worth a probe unless probes cost money.
func (st *state) nextDoubtProbe() time.Duration {
	switch answered := st.doubt.answeredAt; {
	case answered == 0:
		return 0
	case st.traffic.workedAt > answered && !isPaid(st.proxy):
		return answered + doubtInterval
	default:
		return answered + interval(st.proxy)/doubtsPerInterval
	}
}

// settleDoubt closes a gateway's open question whether st or a site is at fault, if the probe
// result r answers it.
func (e *Engine) settleDoubt(st *state, r Result) {
	isAnswered := r.OK || st.judge.verdict.Health != fleet.Healthy ||
		st.judge.fails >= e.rulesFor(st.proxy).failureThreshold
	if st.doubt.open && isAnswered {
		st.doubt = doubt{answeredAt: e.now()}
	}
}
