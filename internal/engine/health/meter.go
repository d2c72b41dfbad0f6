package health

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func messagePaused(name string) string {
	if name == budget.RunName {
		return "probes are paused because the --budget of epx run is spent"
	}
	return "probes are paused because the Budget " + name + " is spent; raise its limit, or wait until it refills"
}

// lastFailure is appended to the text of messagePaused for an unhealthy proxy, and introduces the
// reason of its last failure.
const lastFailure = " (the last probes failed with "

// Meter counts the traffic of probes. Its methods are called concurrently, and must neither block
// nor call the engine.
type Meter interface {
	// Charge is called after each probe with the bytes to and from the proxy, and the requests that
	// it has sent.
	Charge(p *fleet.Proxy, used money.Traffic)
	// Spent reports whether the probes of p must pause, and names the Budget that is the cause.
	Spent(p *fleet.Proxy) (budget string, spent bool)
}

type noMeter struct{}

func (noMeter) Charge(*fleet.Proxy, money.Traffic) {}
func (noMeter) Spent(*fleet.Proxy) (string, bool)  { return "", false }

// skip is called instead of a probe of st that a spent Budget forbids, and reports whether the
// reconciler must be notified. The proxy keeps its health. Its earlier results become stale, so
// they count neither towards a threshold nor towards a shared cause or a replacement.
func (e *Engine) skip(st *state, budgetName string, now time.Duration) (tell bool) {
	e.uncount(st)
	st.traffic.endRun()
	st.paused = true
	st.alone = 0
	st.began = now
	tell = st.judge.pause(messagePaused(budgetName)) && e.publish(st)
	delay := e.delay(st)
	if st.judge.verdict.Health != fleet.Healthy { // the proxy cannot be used before it has passed a probe
		delay = min(delay, undecidedInterval)
	}

	e.schedule(st, now+delay)
	return tell
}

// unpause records that the probes of st have resumed after a spent Budget. A verdict from before a
// restart again gets its full time to be confirmed.
func (e *Engine) unpause(st *state, now time.Duration) {
	if st.paused && st.judge.seeded {
		st.seededAt = now
		e.scheduleLapse(st)
	}
	st.paused = false
}

// pause gives the verdict of an unavailable proxy the reason ProbesPaused, which explains why the
// verdict cannot change and keeps a pool from replacing the proxy. The reason stays until probes
// lead to a new verdict. The reason AccountExhausted is not overwritten, because gateways need it
// and no proxy of a pool has it.
func (j *judge) pause(message string) (report bool) {
	j.oks, j.fails = 0, 0
	v := &j.verdict
	if v.Health == fleet.Healthy || v.Held || j.exhausted() {
		return false
	}

	if v.Reason == v1alpha1.ReasonProbesPaused { // already paused, but perhaps by another Budget now
		earlier, _, _ := strings.Cut(v.Message, lastFailure)
		v.Message = message + v.Message[len(earlier):]
		return message != earlier
	}

	v.Message = message
	if v.Health == fleet.Unhealthy {
		v.Message += lastFailure + v.Reason + ")"
	}
	v.Reason = v1alpha1.ReasonProbesPaused
	return true
}
