package health

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// doubtsPerInterval bounds the extra probes of a working proxy in each interval, because a site can be down
	// for hours.
	doubtsPerInterval = 3
	// doubtInterval is the time between the failed probes of a doubted proxy, for whose verdict requests wait.
	doubtInterval = time.Second
)

// doubt is a gateway's question whether a proxy or a site is at fault.
type doubt struct {
	// open says that no probe has shown yet whether the proxy or the site is at fault.
	open bool
	// answeredAt is when a probe last settled a doubt, or 0.
	answeredAt time.Duration
}

// Doubt records that the Proxy under key says that it cannot reach sites, which may be down. It is probed early, and then every second until
// it passes or is Unhealthy. Doubt does not block.
func (e *Engine) Doubt(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()
	st := e.states[key]
	// Probes that fail anyway cannot answer the question.
	if st == nil || st.judge.verdict.Health != fleet.Healthy || st.judge.fails >= e.rulesFor(st.proxy).failureThreshold {
		return
	}
	st.doubt.open = true
	if at := max(e.now(), st.earliestExtraProbe(doubtInterval), st.nextDoubtProbe()); st.running == nil && at < st.next {
		e.schedule(st, at)
		e.wakeFor(at)
	}
}

// nextDoubtProbe returns the earliest time of a probe for a doubt. Traffic since the last answer shows that the doubt has a new cause, which
// is worth a probe unless that costs money.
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

// settleDoubt closes the doubt about st if the result r answers it.
func (e *Engine) settleDoubt(st *state, r Result) {
	isAnswered := r.OK || st.judge.verdict.Health != fleet.Healthy || st.judge.fails >= e.rulesFor(st.proxy).failureThreshold
	if st.doubt.open && isAnswered {
		st.doubt = doubt{answeredAt: e.now()}
	}
}
