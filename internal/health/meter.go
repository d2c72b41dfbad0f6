package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

const messagePaused = "probes are paused because a Budget that covers the proxy is spent; raise its limit, or wait until it refills"

// Meter counts the traffic of probes. Its methods are called concurrently, and must neither block nor call the engine.
type Meter interface {
	// Charge is called after each probe with the bytes to and from the proxy.
	Charge(p *fleet.Proxy, bytes int64)
	// Spent reports whether the probes of p must pause.
	Spent(p *fleet.Proxy) bool
}

type noMeter struct{}

func (noMeter) Charge(*fleet.Proxy, int64) {}
func (noMeter) Spent(*fleet.Proxy) bool    { return false }

// skip takes the place of a probe of st that may not be made, and reports whether the reconciler is to be told. The proxy keeps its
// health. Its earlier results become stale, so they count neither towards a threshold nor towards a shared cause or a replacement.
func (e *Engine) skip(st *state, now time.Duration) (tell bool) {
	e.uncount(st)
	st.traffic.endRun()
	st.paused = true
	st.alone = 0
	st.began = now
	tell = st.judge.pause() && e.publish(st)
	delay := e.delay(st)
	if st.judge.verdict.Health != fleet.Healthy { // it cannot be used before it has passed a probe
		delay = min(delay, undecidedInterval)
	}
	e.schedule(st, now+delay)
	return tell
}

// unpause gives a verdict from before a restart its full time to be confirmed.
func (e *Engine) unpause(st *state, now time.Duration) {
	if st.paused && st.judge.seeded {
		st.seededAt = now
		e.scheduleLapse(st)
	}
	st.paused = false
}

// pause makes the verdict of an unavailable proxy say why it cannot change, which keeps a pool from replacing it. The reason stays until
// probes lead to a new verdict. Gateways need the reason AccountExhausted, and no pool has a proxy with it.
func (j *judge) pause() (report bool) {
	j.oks, j.fails = 0, 0
	v := &j.verdict
	if v.Health == fleet.Healthy || v.Held || v.Reason == v1alpha1.ReasonProbesPaused || j.exhausted() {
		return false
	}
	v.Message = messagePaused
	if v.Health == fleet.Unhealthy {
		v.Message += " (the last probes failed with " + v.Reason + ")"
	}
	v.Reason = v1alpha1.ReasonProbesPaused
	return true
}
