package health

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// maxBackoff is the largest factor by which a failing proxy's interval grows.
	maxBackoff = 4
	// jitter is the fraction by which each probe interval varies at random, so that probes do not
	// synchronize.
	jitter = 0.1
	// runsPerTick bounds how often the scheduling loop runs within one Options.Tick. Probes that
	// are due close together start together.
	runsPerTick = 20
)

// interval returns the time between two probes of p that its spec states or implies.
func interval(p *fleet.Proxy) time.Duration {
	if p.Probe.Interval <= 0 {
		return v1alpha1.DefaultProbeInterval
	}
	return p.Probe.Interval
}

// fraction returns a random duration between 0 and d.
func (e *Engine) fraction(d time.Duration) time.Duration {
	return time.Duration(e.opts.Rand.Float64() * float64(d))
}

// delay returns the time from the beginning of the last probe of st to the beginning of its next probe.
func (e *Engine) delay(st *state) time.Duration {
	whole := st.currentInterval()
	d := whole
	if !st.mayBeBooting(e.now()) {
		d *= time.Duration(st.judge.backoff(e.rulesFor(st.proxy)))
	}

	d += time.Duration(float64(d) * jitter * (2*e.opts.Rand.Float64() - 1))
	if d > maxBackoff*whole {
		d = maxBackoff * whole
	}

	if hasLongInterval := st.proxy.Rotating != nil || billsRequests(st.proxy); hasLongInterval &&
		!st.keepsFailingBilledProbes() {
		d = e.rotatingDelay(st, d)
	}

	if st.proxy.Source != "" {
		d = e.listedDelay(st, d)
	}
	if st.proxy.Next != nil && e.now()-st.rotatedAt < rotationTime {
		d = min(d, rotationProbe)
	}
	if st.doubt.open && st.judge.fails > 0 {
		d = min(d, doubtInterval)
	}
	if st.traffic.awaitsReport() && st.judge.fails >= e.rulesFor(st.proxy).failureThreshold {
		d = min(d, st.traffic.firstFailure+reportWait-st.began)
	}
	return d
}

// delayAfterInconclusive returns the time until the next probe after an inconclusive result. That is the
// usual delay, unless the proxy has no verdict yet and the probe has not reached it. The probe is then
// repeated soon, because requests cannot use the proxy yet, and its vendor has not seen the probe.
func (e *Engine) delayAfterInconclusive(st *state, r Result) time.Duration {
	d := e.delay(st)
	if endedBeforeProxy := r.AtVia || r.OutOfSockets; !endedBeforeProxy || st.judge.verdict.Health != fleet.HealthUnknown {
		return d
	}
	return min(d, firstVerdictInterval+e.fraction(time.Duration(len(e.states))*spreadPerProxy))
}

// schedule makes the next probe of st due at the given time, in place of the one scheduled before.
func (e *Engine) schedule(st *state, at time.Duration) {
	st.next = at
	pool := fast
	if st.judge.failing() {
		pool = slow
	}
	e.due[pool].push(entry{at: at, st: st})
}

func (e *Engine) scheduleLapse(st *state) {
	window := interval(st.proxy) * time.Duration(e.rulesFor(st.proxy).failureThreshold)
	st.lapseAt = st.seededAt + window
	e.lapses.push(entry{at: st.lapseAt, st: st})
}

// ProbeSoon records that a connection through the Proxy under key has failed, and probes it early.
// It does not block.
func (e *Engine) ProbeSoon(key types.NamespacedName) {
	e.mu.Lock()
	defer e.mu.Unlock()

	st := e.states[key]
	if st == nil {
		return
	}

	st.traffic.failed = true
	if st.running != nil && st.proxy.Rotating != nil && !billsRequests(st.proxy) {
		// Probe again after the running probe, because a rotating proxy's next regular probe is
		// minutes away.
		st.running.repeat = true
	}
	e.probeEarly(st)
}

// probeEarly brings the next probe of st forward, to a second after the last one at the earliest.
func (e *Engine) probeEarly(st *state) {
	if at := max(e.now(), st.earliestExtraProbe(time.Second)); st.running == nil && at < st.next {
		e.schedule(st, at)
		e.wakeFor(at)
	}
}

// startDueProbes starts the due probes for which the worker pools have room, and returns how long
// the loop may sleep.
func (e *Engine) startDueProbes(ctx context.Context) (wait time.Duration) {
	e.mu.Lock()
	now := e.now()
	told := e.endLapsed(now)
	e.workers.age(now)
	next := now + e.opts.Tick
	if round := e.probeAwaited(now); round != never {
		next = min(next, round)
	}

	for pool, q := range e.due {
		e.blocked[pool] = false
		for {
			first, ok := q.first()
			if !ok {
				break
			}
			if first.at > now {
				next = min(next, first.at)
				break
			}

			if budget, spent := e.opts.Meter.Spent(first.st.proxy); spent {
				q.pop()
				if e.skip(first.st, budget, now) {
					told = append(told, first.st.proxy.Key)
				}
				continue
			}

			if !e.startProbe(ctx, first.st, poolID(pool), now) {
				e.blocked[pool] = true
				break
			}
			q.pop()
		}
	}

	if first, ok := e.lapses.first(); ok {
		next = min(next, first.at)
	}
	if at, ok := e.workers.nextMove(e.blocked[fast]); ok {
		next = min(next, at)
	}
	e.nextWake = max(next, now+e.opts.Tick/runsPerTick)

	wait = e.nextWake - now
	e.mu.Unlock()
	e.tell(told)
	return wait
}

// endLapsed withdraws the restored verdicts that no probe has confirmed in time, and returns their
// Proxies.
func (e *Engine) endLapsed(now time.Duration) (told []types.NamespacedName) {
	for {
		first, ok := e.lapses.first()
		if !ok || first.at > now {
			return told
		}

		e.lapses.pop()
		st := first.st
		if c := st.cause; st.paused || c != nil && c.held {
			st.seededAt = now
			e.scheduleLapse(st)
			continue
		}

		if st.next != never && st.next <= now { // the probe is due, but still waits for a worker
			st.lapseAt = now + e.opts.Tick
			e.lapses.push(entry{at: st.lapseAt, st: st})
			continue
		}

		if st.judge.lapse(e.opts.Clock.Now()) && e.publish(st) {
			e.opts.Logger.Info("Verdict from before the restart expired",
				"namespace", st.proxy.Key.Namespace, "proxy", st.proxy.Key.Name)
			told = append(told, st.proxy.Key)
		}
	}
}
