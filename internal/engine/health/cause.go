package health

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// minFailing is how many proxies must fail together before a shared cause is suspected.
const minFailing = 5

// confirmations is how many fetches of the control URL (--judge-url) must fail in a row to confirm
// an outage, so that one lost packet does not count as one.
const confirmations = 2

// messageHeld is the message of a verdict that keeps its earlier health during a shared outage. It
// contains no details, because it must not change while the outage lasts.
const messageHeld = "most proxies that probe this URL are failing and so is the control URL (--judge-url); " +
	"the proxy keeps its previous health state until that ends"

// causeKey groups the proxies whose probes can fail for one reason. It includes the interval,
// because the last result of a rarely probed proxy may be too old to compare.
type causeKey struct {
	url      string
	interval time.Duration
}

func causeOf(p *fleet.Proxy) causeKey { return causeKey{p.Probe.URL, workingInterval(p)} }

// cause tracks whether the probes of one URL fail for a shared reason, such as an outage of that
// URL or of the operator's network.
//
//	             over half, and at least 5, fail          the control URL fails twice
//	not suspected ───────────────────────► suspected ───────────────────────► confirmed
//	      ▲                                    │ it works: not held                │
//	      └───── two fifths or fewer fail ─────┴───────────────────────────────────┘
//
// While a shared cause is suspected, no proxy becomes Unhealthy until a fetch of the control URL
// succeeds. This applies only if the control URL has ever worked. Once the cause is confirmed, the
// held verdicts report SharedCauseSuspected.
//
// A proxy that was already failing while the control URL worked has a fault of its own, and is not
// counted.
type cause struct {
	// members are the proxies with this probe URL and interval that have a probe result.
	members map[*state]struct{}
	// failing counts the proxies that began to fail their probes after the control URL last worked.
	failing int
	// dead counts the proxies that began to fail their probes before the control URL last worked,
	// and so have a fault of their own.
	dead int
	// since is when the current suspicion of a shared cause began, or never if there is none.
	since time.Duration
	// held says that none of the tracked proxies may become Unhealthy, because a shared outage may
	// explain their failures.
	held bool
	// confirmed says that the control URL is failing too, which confirms that the proxies fail
	// their probes for a shared reason.
	confirmed bool
	outage    urlEvidence
}

// count records in the cause of st, which tracks all proxies with its probe URL and interval,
// whether its latest probe succeeded.
func (e *Engine) count(st *state, ok bool) {
	if st.cause == nil {
		key := causeOf(st.proxy)
		c := e.causes[key]
		if c == nil {
			c = &cause{
				members: map[*state]struct{}{},
				since:   never,
				outage:  urlEvidence{passedAt: never, witnessedAt: never},
			}
			e.causes[key] = c
		}

		st.cause, st.badSince, st.dead = c, never, false
		c.members[st] = struct{}{}
	}

	c := st.cause
	switch {
	case ok:
		c.recovered(st)
	case st.badSince == never:
		st.badSince = e.now()
		c.failing++
	}
}

// recovered removes st from the counts of failing proxies, c.failing and c.dead.
func (c *cause) recovered(st *state) {
	switch {
	case st.badSince == never:
	case st.dead:
		c.dead--
	default:
		c.failing--
	}
	st.badSince, st.dead = never, false
}

// uncount removes st from the group of proxies with the same probe URL and interval, whose failures
// are compared to detect a shared outage. It is called, for example, when the Proxy is gone or its
// URL or interval has changed.
func (e *Engine) uncount(st *state) {
	c := st.cause
	if c == nil {
		return
	}

	c.recovered(st)
	delete(c.members, st)
	st.cause = nil
	if len(c.members) == 0 {
		delete(e.causes, causeOf(st.proxy))
		if c.confirmed {
			e.showCauses()
		}
	}
}

// markDead moves proxies from the count c.failing to c.dead if they were already failing at the
// given time, when the control URL worked. A shared outage does not explain their failures.
func (c *cause) markDead(at time.Duration) {
	if c.failing == 0 {
		return
	}

	for st := range c.members {
		if st.badSince != never && !st.dead && st.badSince < at {
			st.dead = true
			c.failing--
			c.dead++
		}
	}
}

func (c *cause) suspicious() bool {
	alive := len(c.members) - c.dead
	if c.since != never { // already suspected: a lower threshold keeps that from flapping
		return c.failing >= minFailing && 5*c.failing > 2*alive
	}
	return c.failing >= minFailing && 2*c.failing > alive
}

// weigh decides again whether the shared cause c is suspected or confirmed, after its counts or the
// state of the control URL have changed. It returns the Proxies whose verdicts have changed as a result.
func (e *Engine) weigh(c *cause, now time.Duration) (told []types.NamespacedName) {
	switch suspicious := c.suspicious(); {
	case suspicious && c.since == never:
		c.since = now
		e.control.ask()
	case !suspicious:
		c.since = never
	}

	held, confirmed := false, false
	if c.since != never && e.control.worked {
		held = !e.control.worksSince(c.since)
		confirmed = held && e.control.failedSince(c.since) && e.control.inRow >= confirmations
	}

	if held == c.held && confirmed == c.confirmed {
		return nil
	}

	wasConfirmed := c.confirmed
	c.held, c.confirmed = held, confirmed
	switch {
	case confirmed && !wasConfirmed:
		told = e.each(c, e.hold)
		e.opts.Logger.Info("Verdicts are held: most proxies that probe one url fail, and so does the judge url",
			"failing", c.failing, "probing", len(c.members), "held", len(told))
	case wasConfirmed && !confirmed:
		told = e.each(c, e.resume)
		e.opts.Logger.Info("Verdicts are no longer held",
			"failing", c.failing, "probing", len(c.members), "resumed", len(told))
	}

	if !held {
		e.each(c, e.probeOverdue)
	}
	e.showCauses()
	return told
}

// weighAll decides again, for each group of proxies with the same probe URL and interval, whether
// they fail for a shared reason. It returns the Proxies whose verdicts have changed.
func (e *Engine) weighAll(now time.Duration) (told []types.NamespacedName) {
	for _, c := range e.causes {
		told = append(told, e.weigh(c, now)...)
	}
	return told
}

// each calls f for every proxy that the shared cause c tracks, and returns the keys of the proxies
// for which f returns true.
func (e *Engine) each(c *cause, f func(*state) bool) (told []types.NamespacedName) {
	for st := range c.members {
		if f(st) {
			told = append(told, st.proxy.Key)
		}
	}
	return told
}

// hold marks the verdict of st as held, so that it keeps its health during a shared outage, if the
// proxy would otherwise be Unhealthy. If the failures that led to the suspicion have already made
// it Unhealthy, the earlier verdict is restored.
func (e *Engine) hold(st *state) bool {
	by := e.rulesFor(st.proxy)
	run := st.cause.since - time.Duration(by.failureThreshold)*workingInterval(st.proxy)
	fell := st.fellAt != never && st.fellAt >= max(run, e.control.lastWorked)
	return st.judge.hold(by, e.opts.Clock.Now(), fell) && e.publish(st)
}

// resume lets the verdict of st change again, after it was kept unchanged during a shared outage.
// The proxy needs failureThreshold new failures to become Unhealthy.
func (e *Engine) resume(st *state) bool {
	if st.judge.seeded {
		st.seededAt = e.now()
		e.scheduleLapse(st)
	}
	return st.judge.resume(e.opts.Clock.Now()) && e.publish(st)
}

// probeOverdue probes st at once if it has failed often enough to be Unhealthy, and was spared only
// because many proxies were suspected to fail for a shared reason. It always returns false.
func (e *Engine) probeOverdue(st *state) bool {
	if st.running == nil && st.judge.verdict.Health != fleet.Unhealthy &&
		st.judge.fails >= e.rulesFor(st.proxy).failureThreshold {
		e.schedule(st, e.now())
		e.wakeFor(st.next)
	}
	return false
}

// showCauses publishes the number of probe URLs with a confirmed shared outage as a metric. A URL
// counts once for each probe interval whose proxies have such an outage.
func (e *Engine) showCauses() {
	m, ok := e.opts.Metrics.(SharedCauseRecorder)
	if !ok {
		return
	}

	urls := 0
	for _, c := range e.causes {
		if c.confirmed {
			urls++
		}
	}
	m.SetSharedCauses(urls)
}

// Replaceable reports whether the Proxy under key may be replaced for being Unhealthy. That needs
// an Unhealthy verdict for exactly the instance, endpoint and credentials in subject, and
// failureThreshold consecutive failures while no shared outage was suspected. unsure is true if the
// proxy is Unhealthy, but the cause may lie elsewhere.
func (e *Engine) Replaceable(key types.NamespacedName, subject fleet.Subject) (replaceable, unsure bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	st := e.states[key]
	if st == nil || st.judge.verdict.Health != fleet.Unhealthy || st.subject() != subject {
		return false, false
	}
	replaceable = !st.judge.seeded && !e.suspected(st) && st.alone >= e.rulesFor(st.proxy).failureThreshold
	return replaceable, !replaceable
}

// suspected reports whether the failures of st may have a cause outside of the proxy.
func (e *Engine) suspected(st *state) bool {
	c := st.cause
	return c != nil && c.since != never && !e.control.worksSince(c.since)
}

// countAlone updates st.alone, the number of consecutive failures that only the proxy itself can have
// caused. It must be called after weigh. A suspected shared cause resets the count, so that a proxy is
// not replaced merely because it recovers later than the others or is probed first after a start.
func (e *Engine) countAlone(st *state, ok bool) {
	if ok || e.suspected(st) {
		st.alone = 0
		return
	}
	st.alone++
}

// hold marks the verdict as held, so that it keeps its health during a shared outage, if the
// failures so far would have made it Unhealthy. fell says that those failures have just made it
// Unhealthy, in which case the earlier verdict is restored first.
func (j *judge) hold(by rules, at time.Time, fell bool) (report bool) {
	switch {
	case j.verdict.Held:
		return false
	case j.verdict.Health == fleet.Unhealthy && fell:
		j.verdict = *j.before
	case j.verdict.Health == fleet.Unhealthy || j.fails < by.failureThreshold:
		return false
	default:
		j.before = new(j.verdict)
	}

	j.verdict.Held, j.verdict.Reason, j.verdict.Message, j.verdict.At = true, v1alpha1.ReasonSharedCauseSuspected, messageHeld, at
	return true
}

// resume restores the verdict from before it was held for a shared outage.
func (j *judge) resume(at time.Time) (report bool) {
	if !j.verdict.Held {
		return false
	}
	j.fails = 0
	j.verdict = *j.before
	j.verdict.At = at
	return true
}
