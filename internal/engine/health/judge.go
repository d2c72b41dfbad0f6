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
	// minLatencyChange is the smallest change of latency worth a report.
	minLatencyChange = 20 * time.Millisecond
	// latencyRun is how many more probes have to differ from a latency, to the same side, than to agree with it: a machine that is
	// busy for a moment makes thousands of probes slow once.
	latencyRun = 3
	// latencyReports is by how much longer than other reports those wait that tell of nothing but another latency.
	latencyReports = 10
)

// rules are what a judge goes by; they may change between any two results.
type rules struct {
	successThreshold int
	failureThreshold int
	// minReport is the least time between two reports that are not changes of health.
	minReport time.Duration
	// held: nothing becomes Unhealthy now; confirmed: what would have is marked as held.
	held, confirmed bool
	// outweighed says that real traffic speaks for the proxy although the probe has failed.
	outweighed bool
}

// judge is the verdict about one subject and what it takes to change it. It does no I/O and knows no clock.
//
//	            oks ≥ successThreshold
//	Unknown ────────────────────────────► Healthy
//	 ▲   │                                │  ▲
//	 │   │ fails ≥ failureThreshold       ▼  │
//	 │   └────────────────────────────► Unhealthy
//	 └── a seeded verdict that no result confirmed in time
type judge struct {
	// verdict is the last one reported; its Health is always the current one, as each change is reported at once.
	verdict fleet.Verdict
	// oks and fails count the results since the last of the other kind; one of them is 0.
	oks, fails int
	// moved counts the probes that were much slower than the verdict says, below 0 faster, up to twice latencyRun. One that
	// agrees or errs to the other side takes one off, so that a stall at the wrong moment does not undo the count.
	moved int
	// took is the latency of the last probe.
	took time.Duration
	// before is the verdict that the present one came after, where that is held or Unhealthy; most of a fleet have none.
	before *fleet.Verdict
	// seeded: the verdict was taken over and no result has agreed with it yet.
	seeded bool
	// stood: nothing spoke against the latency when it could have been reported anew; that takes twice the change and run now.
	// Without this hysteresis those of a fleet that lie at the threshold cross it by chance, one after the other, for hours.
	stood bool
}

// newJudge starts without an opinion.
func newJudge(subject fleet.Subject) judge {
	return judge{verdict: fleet.Verdict{Subject: subject, Reason: v1alpha1.ReasonNotProbed, Message: messageNotProbed}}
}

// seededJudge takes v over, whose Health is not Unknown, with all counts at zero.
func seededJudge(v fleet.Verdict) judge {
	j := judge{verdict: v, seeded: true}
	if v.Held || v.Health == fleet.Unhealthy {
		j.before = new(v)
	}
	if v.Held {
		j.before.Held, j.before.Reason, j.before.Message = false, v1alpha1.ReasonProbeSucceeded, ""
	}
	return j
}

// observe takes in the result of a probe that ended at the given time and says whether the verdict is to be reported.
func (j *judge) observe(r Result, at time.Time, by rules) (report bool) {
	health, tookBefore := j.verdict.Health, j.took
	j.took = r.Latency
	j.weigh(r)
	if r.OK {
		j.oks, j.fails = j.oks+1, 0
		if j.oks >= by.successThreshold {
			health = fleet.Healthy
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
		// A wrong password does not get better, so its owner should not have to wait for the verdict.
		j.verdict.Message = messageFirstFailure + r.Message
		return true
	case r.OK && j.verdict.Reason == v1alpha1.ReasonTrafficSucceeded:
	case !j.refreshes(r, tookBefore, at, by):
		j.stood = j.stood || j.oks >= latencyRun && !j.hasMoved() && at.Sub(j.verdict.At) >= latencyReports*by.minReport
		return false
	case r.OK:
		r.Latency = min(r.Latency, tookBefore) // reporting a stalled probe would need another correction later
	}
	j.seeded, j.verdict.Held = false, false
	j.verdict.Health, j.verdict.Reason, j.verdict.Message, j.verdict.At = health, r.Reason, r.Message, at
	j.verdict.Symptom = r.Symptom
	j.moved, j.stood = 0, false
	if r.OK {
		j.verdict.Latency = r.Latency
	}
	return true
}

// weigh counts r for or against the latency of the verdict.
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
	if j.stood {
		least *= 2
	}
	if change.Abs() <= max(least, j.verdict.Latency/2) {
		return 0
	}
	return cmp.Compare(change, 0)
}

// hasMoved reports whether enough probes speak against the latency of the verdict.
func (j *judge) hasMoved() bool {
	run := latencyRun
	if j.stood {
		run *= 2
	}
	return max(j.moved, -j.moved) >= run
}

// refreshes reports whether r, which changes nothing about the health, makes the last report too stale to stand: the
// latency of a healthy proxy is another for good, or an unhealthy one now fails for another reason or with another symptom.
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
		// A verdict that was restored from the status has no symptom, but its message begins with that of the probe.
		otherSymptom := r.Symptom != j.verdict.Symptom && !strings.HasPrefix(j.verdict.Message, r.Message)
		return r.Reason != j.verdict.Reason || otherSymptom
	}
	return false
}

// lapse withdraws a seeded verdict that nothing confirmed. It says whether there was one.
func (j *judge) lapse(at time.Time) (report bool) {
	if !j.seeded {
		return false
	}
	j.seeded, j.verdict.Held = false, false
	j.verdict.Health, j.verdict.Reason, j.verdict.Message = fleet.HealthUnknown, v1alpha1.ReasonNotProbed, messageLapsed
	j.verdict.At = at
	return true
}

// failing reports whether the last that is known of the subject is a failure.
func (j *judge) failing() bool {
	return j.fails > 0 || (j.oks == 0 && j.verdict.Health == fleet.Unhealthy)
}

// backoff is by how much the interval is stretched: not before the verdict is Unhealthy, so that neither a booting
// proxy nor the withdrawal of a dying one waits longer than the spec says; then 1, 2, 4.
func (j *judge) backoff(by rules) int {
	if j.verdict.Health != fleet.Unhealthy || j.fails <= by.failureThreshold {
		return 1
	}
	return min(1<<min(j.fails-by.failureThreshold, 2), maxBackoff)
}
