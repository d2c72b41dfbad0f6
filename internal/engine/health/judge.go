package health

import (
	"cmp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	messageNotProbed    = "waiting for enough consecutive probes to reach successThreshold or failureThreshold"
	messageLapsed       = "the health state from before the operator restarted has expired; waiting for new probes"
	messageFirstFailure = "there is no verdict yet, but a probe has failed: "
)

const (
	// minLatencyChange is the smallest change of latency for which a new verdict is published.
	minLatencyChange = 20 * time.Millisecond
	// latencyRun is the margin by which the probes that are slower (or faster) than the reported
	// latency must outnumber the probes that agree with it, before a new latency is reported. One
	// probe is not enough, because a briefly busy machine slows thousands of probes at once.
	latencyRun = 3
	// latencyReports is the factor by which the minimum time between two published verdicts
	// (minReport) grows if only the latency has changed.
	latencyReports = 10
)

// rules are the thresholds and conditions with which a judge evaluates a probe result. They can
// change between any two results.
type rules struct {
	successThreshold int
	failureThreshold int
	// minReport is the minimum time between two published verdicts that do not change the health.
	minReport time.Duration
	// held keeps the proxy from becoming Unhealthy while a shared outage is suspected, or while a
	// report of its successful traffic may still be on its way.
	held bool
	// confirmed says that most proxies fail their probes and that the control URL fails too, which
	// confirms a shared outage. A verdict that would have become Unhealthy then keeps its health
	// and is marked as held.
	confirmed bool
	// outweighed says that the probe has failed, but real traffic shows that the proxy works.
	outweighed bool
}

// judge holds the verdict for one subject, and the counts that can change it. It does no I/O and
// reads no clock.
//
//	            oks ≥ successThreshold
//	Unknown ────────────────────────────► Healthy
//	 ▲   │                                │  ▲
//	 │   │ fails ≥ failureThreshold       ▼  │
//	 │   └────────────────────────────► Unhealthy
//	 └── a seeded verdict that no result confirmed in time
type judge struct {
	// verdict is the last published verdict. Its Health is always current, because each change of
	// health is published at once.
	verdict fleet.Verdict
	// oks counts the consecutive successful probes. It is 0 after a failure.
	oks int
	// fails counts the consecutive failed probes. It is 0 after a success.
	fails int
	// moved is the evidence that the latency has changed. It rises with each probe that is much
	// slower than the verdict's latency, and falls with each probe that is much faster, up to twice
	// latencyRun either way. A probe that agrees with the verdict moves it only one step towards 0,
	// so that a single outlier does not reset it.
	moved int
	// took is the latency of the last probe.
	took time.Duration
	// before is the previous verdict if the current one is Unhealthy, or is held unchanged during a
	// shared outage. It is a pointer because most proxies have none.
	before *fleet.Verdict
	// seeded says that the verdict was restored from an earlier state, and that no probe result has
	// confirmed it yet.
	seeded bool
	// wasHealthy says that the verdict is Healthy or has been before.
	wasHealthy bool
	// latencyStable says that the reported latency has proved stable. A new report then needs twice
	// minLatencyChange and twice latencyRun. Without this hysteresis, proxies near the threshold
	// would cross it by chance, and cause status writes for hours.
	latencyStable bool
}

// newJudge returns a judge whose verdict is Unknown.
func newJudge(subject fleet.Subject) judge {
	return judge{verdict: fleet.Verdict{Subject: subject, Reason: v1alpha1.ReasonNotProbed, Message: messageNotProbed}}
}

// seededJudge returns a judge that starts from the restored verdict v, whose Health must not be Unknown.
func seededJudge(v fleet.Verdict) judge {
	j := judge{verdict: v, seeded: true, wasHealthy: v.Health == fleet.Healthy}
	if v.Held || v.Health == fleet.Unhealthy {
		j.before = new(v)
	}
	if v.Held {
		j.before.Held, j.before.Reason, j.before.Message = false, v1alpha1.ReasonProbeSucceeded, ""
	}
	return j
}

// observe records the result of a probe that ended at the given time, and reports whether the
// verdict must be published.
func (j *judge) observe(r Result, at time.Time, by rules) (report bool) {
	health, tookBefore := j.verdict.Health, j.took
	j.took = r.Latency
	j.weigh(r)
	if r.OK {
		j.oks, j.fails = j.oks+1, 0
		if j.oks >= by.successThreshold {
			health, j.wasHealthy = fleet.Healthy, true
		}
	} else {
		j.oks, j.fails = 0, j.fails+1
		if by.confirmed {
			return j.hold(by, at, false)
		}
		if by.outweighed {
			j.seeded = false
			return j.fails >= by.failureThreshold && j.keepAvailable(r, at)
		}
		if by.held && j.verdict.Health != fleet.Unhealthy {
			return false
		}

		if j.fails >= by.failureThreshold {
			health = fleet.Unhealthy
		}
	}

	if r.OK == (j.verdict.Health == fleet.Healthy) {
		j.seeded = false
	}
	switch changes := health != j.verdict.Health; {
	case j.verdict.Held:
		if !changes && (!r.OK || health != fleet.Healthy) {
			return false
		}
	case changes:
		if j.before = nil; health == fleet.Unhealthy {
			j.before = new(j.verdict)
		}
	case r.Reason == v1alpha1.ReasonProxyAuthFailed && j.verdict.Message == messageNotProbed:
		// A wrong password will not start to work, so the user is told at once and need not wait
		// for the verdict.
		j.verdict.Message = messageFirstFailure + r.Text()
		return true
	case r.OK && j.verdict.Reason == v1alpha1.ReasonTrafficSucceeded:
	case !j.refreshes(r, tookBefore, at, by):
		j.latencyStable = j.latencyStable ||
			j.oks >= latencyRun && !j.hasMoved() && at.Sub(j.verdict.At) >= latencyReports*by.minReport
		return false
	case r.OK:
		// Take the faster of the last two probes, because publishing the latency of a stalled probe
		// would need another correction later.
		r.Latency = min(r.Latency, tookBefore)
	}

	j.seeded, j.verdict.Held = false, false
	j.verdict.Health, j.verdict.Reason, j.verdict.Message, j.verdict.At = health, r.Reason, r.Text(), at
	j.verdict.Symptom = r.Symptom
	j.moved, j.latencyStable = 0, false
	if r.OK {
		j.verdict.Latency = r.Latency
	}
	return true
}

// weigh updates j.moved, the evidence that the proxy's latency has changed, according to whether
// the latency of r differs from the latency in the verdict.
func (j *judge) weigh(r Result) {
	switch side := j.side(r.Latency); {
	case !r.OK:
		j.moved = 0
	case side != 0:
		j.moved = min(max(j.moved+side, -2*latencyRun), 2*latencyRun)
	default:
		j.moved -= cmp.Compare(j.moved, 0)
	}
}

// side returns 1 if latency is much higher than the verdict's, -1 if it is much lower, and otherwise 0.
func (j *judge) side(latency time.Duration) int {
	change, least := latency-j.verdict.Latency, minLatencyChange
	if j.latencyStable {
		least *= 2
	}
	if change.Abs() <= max(least, j.verdict.Latency/2) {
		return 0
	}
	return cmp.Compare(change, 0)
}

// hasMoved reports whether enough probes have differed from the latency in the verdict to justify
// publishing a new latency.
func (j *judge) hasMoved() bool {
	run := latencyRun
	if j.latencyStable {
		run *= 2
	}
	return max(j.moved, -j.moved) >= run
}

// refreshes reports whether the probe result r calls for publishing a new verdict although the
// health is unchanged. That is the case if a healthy proxy's latency has changed lastingly, or if
// an unhealthy proxy fails with another reason or symptom.
func (j *judge) refreshes(r Result, tookBefore time.Duration, at time.Time, by rules) bool {
	since := at.Sub(j.verdict.At)
	if since >= 0 && since < by.minReport {
		return false
	}

	switch {
	case j.verdict.Health == fleet.Healthy && r.OK:
		agrees := j.side(r.Latency)*j.moved > 0 && j.side(min(r.Latency, tookBefore))*j.moved > 0
		return j.hasMoved() && agrees && (since < 0 || since >= latencyReports*by.minReport)
	case j.verdict.Health == fleet.Unhealthy && !r.OK:
		// A verdict that was restored from the status has no symptom, but its message begins with
		// that of the probe.
		otherSymptom := r.Symptom != j.verdict.Symptom && !strings.HasPrefix(j.verdict.Message, r.Message)
		return r.Reason != j.verdict.Reason || otherSymptom
	}
	return false
}

// lapse withdraws a restored verdict that no probe result has confirmed, and reports whether there
// was such a verdict.
func (j *judge) lapse(at time.Time) (report bool) {
	if !j.seeded {
		return false
	}
	j.seeded, j.verdict.Held = false, false
	j.verdict.Health, j.verdict.Reason, j.verdict.Message = fleet.HealthUnknown, v1alpha1.ReasonNotProbed, messageLapsed
	j.verdict.At = at
	return true
}

// failing reports whether the latest known result is a failure.
func (j *judge) failing() bool {
	return j.fails > 0 || (j.oks == 0 && j.verdict.Health == fleet.Unhealthy)
}

// backoff returns the factor for the probe interval, which grows to 2 and then 4 while the proxy
// stays Unhealthy. Before that it is 1, so that a new or a dying proxy gets its verdict as soon as
// the spec says.
func (j *judge) backoff(by rules) int {
	if j.verdict.Health != fleet.Unhealthy || j.fails <= by.failureThreshold {
		return 1
	}
	return min(1<<min(j.fails-by.failureThreshold, 2), maxBackoff)
}
