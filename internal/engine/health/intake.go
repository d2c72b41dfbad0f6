package health

import (
	"bytes"
	"reflect"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// never stands for a missing time.
const never time.Duration = -1

// state is what the engine keeps for one probeable Proxy. e.mu guards it.
type state struct {
	// proxy is the latest snapshot of the Proxy. A Proxy whose instance, endpoint or credentials
	// change gets a new state.
	proxy   *fleet.Proxy
	judge   judge
	exit    exitTracker
	country countryTracker
	// traffic is what real requests show about the proxy.
	traffic traffic
	doubt   doubt
	// confirmation tells gateways whether the proxy has passed a recent probe.
	confirmation confirmation
	// next is when the next probe is due. It is never while a probe runs, and after the state has
	// been dropped.
	next time.Duration
	// began is when the last probe began, or never.
	began time.Duration
	// seededAt is when the time began in which a probe must confirm a restored verdict. That time starts
	// when the verdict is restored, and again after a shared outage or a pause of the probes.
	seededAt time.Duration
	// lapseAt is when a restored verdict expires, unless a probe confirms it.
	lapseAt time.Duration
	// cause is the group of proxies with the same probe URL and interval in which the latest result
	// was counted. It is nil until the current URL has a result.
	cause *cause
	// badSince is when the proxy's current series of failed probes began, or never.
	badSince time.Duration
	// dead says that the control URL has worked since badSince, so that the proxy's failures are
	// its own.
	dead bool
	// fellAt is when the verdict last changed from Healthy to Unhealthy, or never.
	fellAt time.Duration
	// rechecked says that this proxy has been probed early because another proxy recovered, since
	// it last became Unhealthy (fellAt).
	rechecked bool
	// alone counts the consecutive failed probes that only the proxy itself can have caused,
	// because no shared outage was suspected.
	alone int
	// rotatedAt is when the credentials that the proxy is being rotated to were first seen.
	rotatedAt time.Duration
	// bootDeadline is when the time for the first boot of the proxy's instance ends.
	bootDeadline time.Duration
	// running is the current probe. The results of earlier probes are dropped.
	running *task
	// paused says that the last probe that was due has been skipped, because a Budget is spent.
	paused bool
	// targetChanged says that no probe has succeeded since the health check was changed.
	targetChanged bool
	// list is the imported list that the proxy belongs to. It is nil unless the proxy may be probed
	// less often while that list is unused.
	list *listState
	// idleOffset is the proxy's random offset within idleInterval, at which it is probed while its
	// imported list is unused. It is 0 until it is needed.
	idleOffset time.Duration
}

// takeIn updates the engine's state of each Proxy in keys from the store. Verdicts are restored
// from the status only if atStart is set, because later the status may describe an instance,
// endpoint or credentials that have since been replaced.
func (e *Engine) takeIn(keys []types.NamespacedName, atStart bool) {
	var told []types.NamespacedName
	e.mu.Lock()
	for _, key := range keys {
		if e.takeInOne(key, atStart) {
			told = append(told, key)
		}
	}

	e.syncedAt.CompareAndSwap(nil, new(e.opts.Clock.Now()))
	e.lapses.compact(len(e.states))
	for _, q := range e.due {
		q.compact(len(e.states))
	}
	e.mu.Unlock()
	e.tell(told)
}

// takeInOne updates the state of one Proxy, and reports whether its status may show an outdated verdict.
func (e *Engine) takeInOne(key types.NamespacedName, atStart bool) (tell bool) {
	p := e.opts.Store.Get(key)
	st := e.states[key]
	probedUntil := e.suspensions.probedUntil(key, st, p, e.now())
	if p == nil || !p.Probeable() {
		e.drop(key, st)
		return p != nil && shown(p)
	}

	if st != nil && st.proxy.UID != p.UID {
		e.drop(key, st)
		st = nil
	}

	// If the health in the store differs from the engine's, the proxy's instance, endpoint or
	// credentials have changed and changed back, so its state is reset.
	if st != nil && st.judge.verdict.Subject == p.Subject() && st.judge.verdict.Health == p.Verdict.Health {
		// Notify the reconciler if the proxy's instance, endpoint or credentials change. A reconcile
		// that read a changed Secret before the engine did has found no verdict, so it must run again.
		before := st.subject()
		e.refresh(st, p)
		return st.subject() != before
	}

	if st != nil {
		e.retire(st)
	}
	st = &state{
		proxy:        p,
		judge:        newJudge(p.Subject()),
		traffic:      newTraffic(),
		began:        never,
		confirmation: confirmation{passed: never},
		fellAt:       never,
		rotatedAt:    e.now(),

		bootDeadline: e.bootDeadline(p, st),
	}
	e.states[key] = st
	e.lists.join(st, e.now())
	if atStart && p.Reported.Health != fleet.HealthUnknown && p.Reported.Subject == p.Subject() {
		e.seed(st, p.Reported)
		e.scheduleFirstProbe(st)
		return false
	}

	if p.Suspended != nil && p.Suspended.Subject == p.Subject() {
		e.reinstate(st, probedUntil)
		return true
	}

	if atStart && p.Reported.Reason == v1alpha1.ReasonProbesPaused {
		// The reason ProbesPaused is kept across a restart, because the Budgets may not be loaded yet.
		// With the reason NotProbed, a pool would conclude that its member has failed to start.
		message, _, _ := strings.Cut(p.Reported.Message, lastFailure)
		st.judge.pause(message)
	}
	e.schedule(st, e.now())
	return shown(p)
}

// shown reports whether the status of p contains a verdict.
func shown(p *fleet.Proxy) bool { return p.Reported.Health != fleet.HealthUnknown || p.Reported.Held }

// seed restores the earlier verdict v for st. The verdict expires unless a probe confirms it.
func (e *Engine) seed(st *state, v fleet.Verdict) {
	if now := e.opts.Clock.Now(); v.At.After(now) {
		// The time of the verdict came from another clock. A time in the future would delay later
		// reports, so it is capped.
		v.At = now
	}

	if v.Held {
		e.control.worked = e.opts.JudgeURL != "" // a verdict is held only if the control URL has worked
	}
	st.judge = seededJudge(v)
	st.country.restore(&v)
	st.seededAt = e.now()
	e.scheduleLapse(st)
	e.publish(st)
}

// scheduleFirstProbe schedules the first probe after a start at a random time within the interval,
// because the verdicts of the whole fleet are restored at once.
func (e *Engine) scheduleFirstProbe(st *state) {
	span := interval(st.proxy)
	if e.rulesFor(st.proxy).failureThreshold == 1 {
		// With the whole interval, the restored verdicts of the proxies that are probed last would
		// expire before their first probe.
		span /= 2
	}

	if st.proxy.Rotating != nil && st.judge.verdict.Health != fleet.Healthy {
		span = min(span, undecidedInterval)
	}
	e.schedule(st, st.seededAt+e.fraction(span))
}

// refresh switches st to the snapshot p, which has the same subject. Changes of the health check
// take effect at once.
func (e *Engine) refresh(st *state, p *fleet.Proxy) {
	old := st.proxy
	if !sameNext(old, p) && p.Next != nil {
		st.rotatedAt = e.now()
		if st.running == nil {
			e.schedule(st, e.now()+e.fraction(rotationProbe)) // at random, because the whole fleet may share one Secret
		}
	}

	if causeOf(old) != causeOf(p) {
		e.uncount(st)
	}
	e.setProxy(st, p)

	now := e.now()
	switch {
	case !sameProbeTarget(old.Probe, p.Probe), !reflect.DeepEqual(old.TLS, p.TLS),
		!reflect.DeepEqual(old.Rotating, p.Rotating):
		// The counts and the running probe belong to the old health check, and are dropped. The
		// verdict stays until the probes of the new health check reach a threshold.
		st.judge.oks, st.judge.fails, st.running = 0, 0, nil
		st.traffic.endRun()
		st.targetChanged = true
		e.schedule(st, now)
	case !sameSchedule(old, p) && st.running == nil:
		if st.began == never {
			e.schedule(st, min(st.next, now+e.fraction(interval(p))))
		} else {
			e.schedule(st, max(now, st.began+e.delay(st)))
		}
	}

	if st.judge.seeded && (interval(old) != interval(p) || old.Probe.FailureThreshold != p.Probe.FailureThreshold) {
		e.scheduleLapse(st)
	}
}

func sameSchedule(a, b *fleet.Proxy) bool {
	return interval(a) == interval(b) && workingInterval(a) == workingInterval(b) &&
		isProbedRarely(a) == isProbedRarely(b)
}

// setProxy replaces the snapshot of st, and moves st to the list of p.
func (e *Engine) setProxy(st *state, p *fleet.Proxy) {
	if sameList(st.proxy, p) {
		st.proxy = p
		return
	}
	e.lists.leave(st)
	st.proxy = p
	e.lists.join(st, e.now())
	e.restoreInterval(st, interval(p))
}

// drop forgets the state of a Proxy that is gone or has nothing to probe.
func (e *Engine) drop(key types.NamespacedName, st *state) {
	if st == nil {
		return
	}
	e.retire(st)
	delete(e.states, key)
	e.opts.Metrics.Forget(key.Namespace, key.Name)
}

// retire invalidates the scheduled probes and the running probe of st, so that their queue entries
// and results are ignored.
func (e *Engine) retire(st *state) {
	e.uncount(st)
	e.lists.leave(st)
	st.next, st.running, st.judge.seeded = never, nil, false
}

func sameProbeTarget(a, b v1alpha1.Probe) bool {
	return a.URL == b.URL && a.ExpectedStatus == b.ExpectedStatus &&
		a.InsecureSkipVerify == b.InsecureSkipVerify && a.ObserveExit == b.ObserveExit &&
		bytes.Equal(a.CABundle, b.CABundle)
}
