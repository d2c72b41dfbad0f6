package health

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// startProbe starts the due probe of st, or returns false if its worker pool is full. No probe is
// dropped: a probe without a slot stays due, and the most overdue starts first.
func (e *Engine) startProbe(ctx context.Context, st *state, pool poolID, now time.Duration) bool {
	j := &task{st: st, proxy: st.proxy, due: st.next, began: now, pool: pool, exits: st.country.exits}
	if !e.workers.enter(j) {
		return false
	}

	st.running, st.began, st.next = j, now, never
	e.unpause(st, now)
	e.tasks.Go(func() {
		wire.GrowStack() // connecting needs a large stack
		r, rotated := e.probe(ctx, j)
		e.finishProbe(ctx, j, r, rotated)
	})
	return true
}

// finishProbe handles the result of j. rotated says whether the probe used the credentials that the
// proxy is being rotated to.
func (e *Engine) finishProbe(ctx context.Context, j *task, r Result, rotated bool) {
	e.mu.Lock()
	e.workers.leave(j)
	var told []types.NamespacedName
	var latencyOnly bool

	// The result is dropped once ctx has ended, because another leader may own the verdicts by then.
	if st := j.st; st.running == j && ctx.Err() == nil {
		st.running = nil
		if r.Inconclusive {
			e.opts.Logger.V(1).Info("Probe inconclusive",
				"namespace", j.proxy.Key.Namespace, "proxy", j.proxy.Key.Name, "message", r.Message)
			e.schedule(st, max(e.now(), st.began+e.delayAfterInconclusive(st, r)))
		} else if e.rotate(st, j, r, rotated) {
			if told, latencyOnly = e.record(st, r); rotated {
				told = append(told, j.proxy.Key) // the status must now name the new credentials
			}
			if r.OK && st.targetChanged {
				st.targetChanged = false
				told = append(told, j.proxy.Key)
			}
			if r.OK {
				st.confirmation.passed = j.began
			}
			e.settleDoubt(st, r)
			e.scheduleNext(st)
		} else {
			e.schedule(st, e.now()+e.opts.Tick)
		}

		if j.repeat {
			e.probeEarly(st)
		}
		e.wakeFor(st.next)
	} else {
		e.wakeFor(never)
	}
	e.mu.Unlock()
	e.tell(told)
	if latencyOnly {
		e.opts.OnLatency(j.proxy.Key)
	}
}

// record counts the probe result r, and publishes the verdict of st if it has changed. told lists
// the Proxies whose reconciler must be notified. If only the latency has changed, record returns
// latencyOnly instead of adding st to told.
func (e *Engine) record(st *state, r Result) (told []types.NamespacedName, latencyOnly bool) {
	key := st.proxy.Key
	e.opts.Metrics.ObserveProbe(key.Namespace, key.Name, r.Latency, r.OK, r.Reason)
	if c, ok := e.opts.Metrics.(TargetRefusalRecorder); ok && r.TargetRefused {
		c.ObserveTargetRefusal(key.Namespace, key.Name)
	}
	e.opts.Store.SetFailure(key, st.judge.verdict.Subject, r.failure())
	if st.list != nil {
		st.list.noteResult(st, r.OK)
		e.recheckOthers(st, r)
	}

	if r.Reason == v1alpha1.ReasonAccountExhausted {
		if e.recordExhausted(st, r) {
			told = append(told, key)
		}
		return told, false
	}

	e.count(st, r.OK)
	told = e.weigh(st.cause, e.now())
	outweighed := e.weighTraffic(st, r)
	e.countAlone(st, r.OK || outweighed)
	by := e.rulesIn(st)
	by.outweighed = outweighed && (st.judge.verdict.Health == fleet.Healthy || st.revivable())

	before, tookBefore := st.judge.verdict, st.judge.took
	report := st.judge.observe(r, e.opts.Clock.Now(), by)
	st.noteCasualty()

	// The exit address is published together with the first Healthy verdict, so that a banned exit
	// is never leased in between.
	exitChanged := e.followExit(st, r)
	if !report && !exitChanged {
		e.followLatency(st, tookBefore)
		return told, false
	}

	if before.Health == fleet.Healthy && st.judge.verdict.Health == fleet.Unhealthy {
		st.fellAt = e.now()
		st.rechecked = false
	}

	if before.Health == fleet.Unhealthy && st.judge.verdict.Health == fleet.Healthy {
		e.probeAfterRecovery(st)
	}
	if !e.publish(st) {
		return told, false
	}

	switch v := st.judge.verdict; {
	case v.Health != before.Health || v.Held != before.Held || v.Health == fleet.Healthy && v.Reason != before.Reason:
		e.logChange(st)
	case r.OK && !exitChanged:
		return told, true
	}
	return append(told, key), false
}

func (r *Result) failure() fleet.Failure {
	if r.OK {
		return fleet.Failure{}
	}
	return fleet.Failure{Reason: r.Reason, Message: r.Text(), Unquoted: r.Message}
}

func (e *Engine) logChange(st *state) {
	key, v := st.proxy.Key, &st.judge.verdict
	e.opts.Logger.Info("Health changed", "namespace", key.Namespace, "proxy", key.Name,
		"healthy", v.Health == fleet.Healthy, "reason", v.Reason, "message", v.Message)
}

// followLatency keeps the latency in the store, by which proxies are picked, current between two
// published verdicts. It takes the faster of the last two probes, so that one stalled probe does
// not reorder the fleet.
func (e *Engine) followLatency(st *state, tookBefore time.Duration) {
	if st.judge.oks < 2 || st.judge.verdict.Health != fleet.Healthy {
		return
	}
	latency, known := min(st.judge.took, tookBefore), st.proxy.Latency()
	if (latency - known).Abs() > max(minLatencyChange, known/2) {
		e.opts.Store.SetLatency(st.proxy.Key, st.judge.verdict.Subject, latency)
	}
}

// wakeFor wakes the scheduling loop if it would otherwise sleep past at, or if due probes are
// waiting for a worker.
func (e *Engine) wakeFor(at time.Duration) {
	if (at == never || at >= e.nextWake) && !e.blocked[fast] && !e.blocked[slow] {
		return
	}
	select {
	case e.wake <- struct{}{}:
	default:
	}
}
