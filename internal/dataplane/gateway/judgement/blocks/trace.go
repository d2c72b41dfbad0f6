package blocks

import (
	"fmt"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// Tracer is told of each rule that decides, each verdict and each change of state, so that a simulated
// crawl can be explained. It gets whole URLs, so it must not write to a log. It must not block.
// A nil Tracer ignores its methods.
type Tracer func(Traced)

// Traced is one line of a trace.
type Traced struct {
	// Subject is the rejection. In a line about a change of state, only its Site is set.
	Subject
	// Rule is set if the line says that this rule has decided.
	Rule string
	// Sentence is the text of the line.
	Sentence string
}

// Subject is the rejection that a rule decides about.
type Subject struct {
	Site Key
	Sign site.Sign
	// Exit is the name of the exit.
	Exit string
	// Path is empty for a decision about the exit alone.
	Path string
	// IsHead says that the request is a HEAD, which is the only method that this package is told of.
	IsHead bool
}

// String describes s without its site.
func (s Subject) String() string {
	if s.Path == "" {
		return fmt.Sprintf("%s through %s", s.Sign.Name, s.Exit)
	}
	if s.IsHead {
		return fmt.Sprintf("%s for HEAD %s through %s", s.Sign.Name, s.Path, s.Exit)
	}
	return fmt.Sprintf("%s for %s through %s", s.Sign.Name, s.Path, s.Exit)
}

// Subject returns r as a trace names it.
func (r *Rejection) Subject() Subject {
	return Subject{Site: r.Origin.Site, Sign: r.Sign, Exit: r.Exit.Name, Path: r.Path, IsHead: r.IsHead}
}

// subjectOf returns the rejection that the control requests of the check ask about. x is its exit.
func (m moment) subjectOf(x *exit, check *Check) Subject {
	if len(check.waiting) > 0 {
		return check.waiting[0].Subject()
	}
	return Subject{Site: m.site.key, Sign: x.rejectionRun.sign, Exit: x.Name}
}

// Rule traces that the rule with that name has decided, and its result. It ignores an empty name.
func (t Tracer) Rule(name string, about Subject) {
	if t != nil && name != "" {
		sentence := fmt.Sprintf("rule %s decides on %v: %s", name, about, rules.ResultOf(name))
		t(Traced{Subject: about, Rule: name, Sentence: sentence})
	}
}

// Verdict traces a diagnosis, with the names of its fields that are set. It leaves out ExtraTries
// if no further try follows.
func (t Tracer) Verdict(d Diagnosis, about Subject) {
	if t == nil {
		return
	}

	var sentence strings.Builder
	fmt.Fprintf(&sentence, "verdict on %v: %v, by %s", about, d.Verdict, d.Rule)
	for _, field := range []struct {
		isSet bool
		name  string
	}{
		{d.BlamesRequest, "BlamesRequest"},
		{d.BlamesCookies, "BlamesCookies"},
		{d.ExitNotCleared, "ExitNotCleared"},
		{d.MovedOn, "MovedOn"},
		{d.NoSearch, "NoSearch"},
		{d.OnLogin, "OnLogin"},
		{d.Final, "Final"},
		{d.ExtraTries > 0 && !d.Final, fmt.Sprintf("ExtraTries: %d of the tries so far prove little", d.ExtraTries)},
	} {
		if field.isSet {
			sentence.WriteString(", " + field.name)
		}
	}
	t(Traced{Subject: about, Sentence: sentence.String()})
}

// The texts with which a trace names phases, events and facts.
var (
	phaseNames = [...]string{
		untried:     "untried",
		working:     "working",
		suspected:   "suspected",
		confirming:  "being checked",
		paused:      "paused",
		quarantined: "quarantined",
		banned:      "banned",
	}
	reasons = [...]string{
		requestServed:     "a request was served",
		requestRejected:   "a request was rejected",
		cleared:           "a control was served",
		confirmed:         "it was shown to be the cause",
		unexplained:       "no control has cleared or blamed it",
		exonerated:        "its rejections had another cause",
		groupServed:       "another exit was served",
		newExitHelped:     "a new exit does better",
		tooManyLinks:      "too many links in a row are refused",
		urlWorksElsewhere: "another exit got the URL",
	}
	factNames = [...]string{
		meansLimit:      "means a limit",
		endsByItself:    "ends by itself",
		statesTrueEnds:  "states true ends",
		limitsMostExits: "limits most exits",
		meansChance:     "can be chance",
		meansBadURL:     "can mean a bad URL",
		meansOutage:     "means an outage",
		bansByAddress:   "depends on the address",
		ignoresAddress:  "does not depend on the address",
		coversFrontPage: "covers the front page",
		retryHelps:      "has passed with a retry",
	}
	breakerNames    = [...]string{closed: "closed", open: "open", blocked: "blocked"}
	loginPhaseNames = [...]string{
		logins.Free:       "free",
		logins.Stopped:    "stopped",
		logins.Paced:      "paced",
		logins.Distrusted: "no longer stopped by rejections",
	}
)

func (m moment) isTraced() bool { return m.site.table.Trace != nil }

func (m moment) trace(format string, values ...any) {
	m.site.table.Trace(Traced{Site: m.site.key, Sentence: fmt.Sprintf(format, values...)})
}

// timeUntil returns "" for a time that has passed.
func (m moment) timeUntil(end time.Time) string {
	if !end.After(m.now) {
		return ""
	}
	return fmt.Sprintf(" for %v", end.Sub(m.now).Round(time.Millisecond))
}

func (m moment) traceExit(x *exit, e exitEvent) {
	if m.isTraced() {
		m.trace("%s is %s%s, because %s (lasting: %t, trial: %t)",
			x.Name, phaseNames[x.phase], m.timeUntil(x.until), reasons[e.kind],
			x.rejectionRun.lasting, x.rejectionRun.trial)
	}
}

// traceControl traces the result c of a control request of the check.
func (m moment) traceControl(check *Check, c *ControlResult) {
	if !m.isTraced() {
		return
	}

	result := "gets " + c.Sign.Name
	switch {
	case c.Sent.IsZero():
		result = "has not reached the site"
	case c.Normal():
		result = "is served"
	case c.Outcome == site.Normal:
		result = "gets an error page"
	}
	m.trace("the control %s through %s %s", check.step.Path, c.Exit.Name, result)
}

// traceRules traces the rules that have decided the transition t of x.
func (m moment) traceRules(x *exit, t *transition) {
	about := Subject{Site: m.site.key, Sign: x.rejectionRun.sign, Exit: x.Name}
	m.site.table.Trace.Rule(t.escalateRule, about)
	m.site.table.Trace.Rule(t.banRule, about)
	m.site.table.Trace.Rule(t.holdBackRule, about)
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

func (m moment) traceLogin(key logins.Key) {
	if m.isTraced() {
		status := m.site.logins.Status(key)
		m.trace("the login is %s%s", loginPhaseNames[status.Phase], m.timeUntil(status.NextTest))
	}
}

func (m moment) traceRevocation(sign site.Sign, reason string) {
	if m.isTraced() {
		m.trace("%s shows no limit, because %s", sign.Name, reason)
	}
}
