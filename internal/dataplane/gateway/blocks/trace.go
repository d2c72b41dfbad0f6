package blocks

import (
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Tracer gets a sentence for each verdict and each change of state, so that a simulated crawl can be explained. The sentences have
// whole URLs, so a Tracer must not write to a log. It must not block.
type Tracer func(key Key, sentence string)

var (
	phaseNames = [...]string{
		untried: "untried", working: "working", suspected: "suspected", confirming: "being checked", paused: "paused", quarantined: "quarantined",
		banned: "banned",
	}
	reasons = map[exitEventKind]string{
		requestServed: "a request was served", requestRejected: "a request was rejected", cleared: "a control was served",
		confirmed: "it was shown to be the cause", unexplained: "no control could tell", groupServed: "another exit was served",
		exonerated: "its rejections had another cause", urlWorksElsewhere: "another exit got the URL",
		testedElsewhere: "another gateway tests it", newExitHelped: "a new exit does better",
	}
	verdictNames = [...]string{
		Undecided: "undecided", ExitRefused: "the exit is refused", Paused: "the exit or the login is paused", PausedOnSuspicion: "presumably the exit",
		ProbablyOccasional: "probably chance", Forbidden: "the URL is forbidden", Occasional: "the URL or chance", Unknown: "unknown",
	}
	factNames = [...]string{
		meansLimit: "means a limit", endsByItself: "ends by itself", statesTrueEnds: "states true ends", limitsMostExits: "limits most exits",
		meansChance: "can be chance", meansBadURL: "can mean a bad URL", meansOutage: "means an outage",
		bansByAddress: "depends on the address", ignoresAddress: "does not depend on the address", retryHelps: "has passed with a retry",
	}
	breakerNames    = [...]string{closed: "closed", open: "open", blocked: "blocked"}
	loginPhaseNames = [...]string{free: "free", stopped: "stopped", paced: "paced", distrusted: "no longer stopped by rejections"}
)

func (m moment) isTraced() bool { return m.site.table.Trace != nil }

func (m moment) trace(format string, values ...any) {
	m.site.table.Trace(m.site.key, fmt.Sprintf(format, values...))
}

// timeUntil returns "" for a time that has passed.
func (m moment) timeUntil(end time.Time) string {
	if !end.After(m.now) {
		return ""
	}
	return fmt.Sprintf(" for %v", end.Sub(m.now).Round(time.Millisecond))
}

func (m moment) traceVerdict(r *RejectedTry) {
	if m.isTraced() {
		m.trace("verdict on %s for %s through %s: %s (login: %t, final: %t, excused tries: %d)",
			r.Sign.Name, r.Path, r.Exit.Name, verdictNames[r.Verdict], r.OnLogin, r.Final, r.ExtraTries)
	}
}

func (m moment) traceExit(x *exit, e exitEvent) {
	if m.isTraced() {
		m.trace("%s is %s%s, because %s (lasting: %t, trial: %t)",
			x.Name, phaseNames[x.phase], m.timeUntil(x.until), reasons[e.kind], x.rejectionRun.lasting, x.rejectionRun.trial)
	}
}

func (m moment) traceRest(x *exit) {
	if m.isTraced() {
		m.trace("%s rests%s", x.Name, m.timeUntil(x.rejectionRun.rest.ends))
	}
}

func (m moment) traceGroup(g *group) {
	if m.isTraced() {
		m.trace("the circuit breaker of %s is %s%s", g.name, breakerNames[g.phase], m.timeUntil(g.until))
	}
}

func (m moment) traceFact(key factKey) {
	if m.isTraced() && !m.site.facts[key].After(m.now) {
		m.trace("learned that %s %s", key.sign.Name, factNames[key.fact])
	}
}

func (m moment) traceLogin(l *login) {
	if m.isTraced() {
		m.trace("the login is %s%s", loginPhaseNames[l.phase], m.timeUntil(l.next))
	}
}

func (m moment) traceRevocation(sign site.Sign, reason string) {
	if m.isTraced() {
		m.trace("%s shows no limit, because %s", sign.Name, reason)
	}
}
