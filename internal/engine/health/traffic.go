package health

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// reportLag is how long a report of successful traffic can take to arrive. A report that arrives
	// within reportLag of the first failed probe may be about traffic from before the proxy died.
	reportLag = time.Second
	// reportWait is how much time a busy proxy gets after its first failed probe to show through
	// real traffic that it still works.
	reportWait = 2 * reportLag

	messageTraffic = "probes are failing (%s), but real traffic succeeds through this proxy or through others that fail the same probe, " +
		"so it stays available; check spec.healthCheck.url"
)

// traffic weighs what real requests show about a proxy against its failed probes.
type traffic struct {
	// workedAt is when traffic through the proxy was last reported to succeed, or never.
	workedAt time.Duration
	// failed says that a gateway's connection through the proxy has failed since workedAt, and
	// since the last successful probe.
	failed bool
	// firstFailure is when the first probe in the current run of failed probes ended, or never.
	firstFailure time.Duration
	// lastFailure is when the latest probe in the current run of failed probes ended, or never.
	lastFailure time.Duration
	// unexplained counts the failed probes since real traffic last showed that the proxy works.
	unexplained int
	// atProxy counts the consecutive probes in which the proxy could not be reached or rejected the
	// credentials.
	atProxy int
}

func newTraffic() traffic { return traffic{workedAt: never, firstFailure: never, lastFailure: never} }

// endRun resets the record of the proxy's consecutive failed probes.
func (t *traffic) endRun() {
	*t = traffic{workedAt: t.workedAt, firstFailure: never, lastFailure: never}
}

// worksWhileFailing reports whether traffic has succeeded since the probes began to fail.
func (t *traffic) worksWhileFailing() bool {
	return t.firstFailure != never && t.workedAt > t.firstFailure+reportLag
}

// inDoubt reports whether the proxy has failed in a way that the probe URL cannot explain, and
// further failed probes would make it Unhealthy in spite of its earlier traffic.
func (t *traffic) inDoubt(threshold int) bool {
	return t.atProxy > 0 && t.atProxy < threshold || t.failed && t.unexplained < threshold
}

// awaitsReport reports whether the proxy was carrying traffic when its latest probe failed, and the
// probes began to fail so recently that a report of later successful traffic could still be on its way.
func (t *traffic) awaitsReport() bool {
	busy := t.workedAt != never && t.lastFailure-t.workedAt < reportWait
	return t.firstFailure != never && t.atProxy == 0 && busy && t.lastFailure < t.firstFailure+reportWait
}

// urlEvidence is the evidence about whether one probe URL is down, gathered from all proxies that
// probe it.
type urlEvidence struct {
	// passedAt is when the latest successful probe began, or never.
	passedAt time.Duration
	// witnessedAt is when real traffic last succeeded through a proxy whose failed probes can be
	// explained by an outage of the probe URL. A successful probe resets it to never.
	witnessedAt time.Duration
	// casualties says that, since the last successful probe of the URL, a proxy has been Unhealthy
	// although an outage of the URL would explain its failed probes.
	casualties bool
}

// explains reports whether the URL can be the cause of a proxy's failed probes. That is so if the proxy
// accepts the probes, and no probe of the URL through any proxy has succeeded since they began to fail.
func (o *urlEvidence) explains(t *traffic) bool {
	return t.firstFailure > o.passedAt && t.atProxy == 0
}

// Working records that real traffic through the Proxy under key has just succeeded. It does not
// block. Traffic never makes a proxy available that has not been Healthy.
func (e *Engine) Working(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()

	st := e.states[key]
	if st == nil {
		return
	}

	e.useList(st.list)
	now, t := e.now(), &st.traffic
	t.workedAt, t.failed = now, false
	if v := &st.judge.verdict; v.Health == fleet.Healthy && !v.Held {
		st.judge.seeded = false
	}
	if st.cause == nil || !t.worksWhileFailing() {
		return
	}

	if st.revivable() {
		e.probeEarly(st)
	}
	if o := &st.cause.outage; o.explains(t) {
		if o.witnessedAt == never || now-o.witnessedAt > interval(st.proxy) {
			e.probeCasualties(st.cause)
		}
		o.witnessedAt = now
	}
}

// revivable reports whether st is Unhealthy, and traffic could make it available again.
func (st *state) revivable() bool {
	return st.judge.verdict.Health == fleet.Unhealthy && st.fellAt != never && st.traffic.atProxy == 0
}

// weighTraffic records the probe result r of st, and reports whether r is a failure that successful
// real traffic outweighs.
func (e *Engine) weighTraffic(st *state, r Result) (outweighed bool) {
	t, o := &st.traffic, &st.cause.outage
	if r.OK {
		t.endRun()
		e.probeCasualties(st.cause)
		*o = urlEvidence{passedAt: max(o.passedAt, st.began), witnessedAt: never}
		return false
	}

	if t.firstFailure == never {
		t.firstFailure = e.now()
	}
	if r.AtProxy {
		t.atProxy++
	} else {
		t.atProxy = 0
	}

	evidence := never
	if t.worksWhileFailing() {
		evidence = t.workedAt
	}
	if o.explains(t) && !t.failed {
		evidence = max(evidence, o.witnessedAt)
	}

	threshold := e.rulesFor(st.proxy).failureThreshold
	t.unexplained++
	if evidence > t.lastFailure {
		// Traffic has worked, so the count restarts. This failed probe is the first of the new
		// count, unless it alone would reach the threshold.
		t.unexplained = min(1, threshold-1)
	}
	t.lastFailure = e.now()
	return evidence != never && t.unexplained < threshold && t.atProxy < threshold
}

// noteCasualty records that st is Unhealthy although the outage of its probe URL may be the only reason.
func (st *state) noteCasualty() {
	if o := &st.cause.outage; st.judge.verdict.Health == fleet.Unhealthy && o.explains(&st.traffic) {
		o.casualties = true
	}
}

// probeCasualties ends the backoff of the proxies that have become Unhealthy during an outage of
// their probe URL. It is called when the URL works again or has been shown to be at fault.
func (e *Engine) probeCasualties(c *cause) {
	if !c.outage.casualties {
		return
	}
	for st := range c.members {
		if st.judge.verdict.Health == fleet.Unhealthy && c.outage.explains(&st.traffic) {
			e.probeEarly(st)
		}
	}
}

// keepAvailable makes the verdict Healthy in spite of the failed probe r, with a message that
// explains that real traffic succeeds.
func (j *judge) keepAvailable(r Result, at time.Time) (report bool) {
	if j.verdict.Reason == v1alpha1.ReasonTrafficSucceeded {
		return false
	}
	j.before = nil
	j.verdict.Health, j.verdict.Held = fleet.Healthy, false
	j.verdict.Reason, j.verdict.Message = v1alpha1.ReasonTrafficSucceeded, fmt.Sprintf(messageTraffic, r.Text())
	j.verdict.At = at
	return true
}
