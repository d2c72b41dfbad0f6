package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
)

// pauses follow each other while an exit is rejected. Some servers extend a block of ten seconds with each request, so one is longer.
var pauses = [...]time.Duration{model.ShortestPause, time.Second, 4 * time.Second, model.QuietPause}

const (
	// quarantineTime is how long an exit that was quarantined is left alone while its group is not blocked.
	quarantineTime = time.Minute
	// falseEnds is how often a stated end may pass without the exit working before it counts as none.
	falseEnds = 2
)

// phase is where an exit stands with one site. The package's comment draws the transitions.
type phase uint8

const (
	untried phase = iota
	// working means that the last try was served, and suspected that it was rejected. Both take requests.
	working
	suspected
	// confirming lasts while a control request is under way.
	confirming
	// paused takes one test at a time, after exitState.until.
	paused
	// quarantined is for a refused exit that has never worked. Whether another address would help is not known until its group is served.
	quarantined
	banned
)

// exitState is the state machine of one exit at one site. Only next changes it.
type exitState struct {
	phase phase
	// until is when paused, quarantined and banned let the next request through.
	until        time.Time
	rejectionRun rejectionRun
	// served says that the exit has got a normal response since its last ban, and servedPage that one was not static.
	served, servedPage bool
	// check is the one that is under way, or nil.
	check *Check
	// episode is that of the rejection run, or nil.
	episode *episode
	// banRule and holdBackRule name the rules that the last transition has asked, for the trace.
	banRule, holdBackRule string
}

// hasMovedFrom reports whether x is in another phase, pause or rejection run than before. The rejection run counts the pauses.
func (x exitState) hasMovedFrom(before exitState) bool {
	return x.phase != before.phase || x.rejectionRun != before.rejectionRun
}

// afresh returns an exit in phase p that has no rejection run, no check and no episode, and has been served like x.
func (x exitState) afresh(p phase) exitState {
	return exitState{phase: p, served: x.served, servedPage: x.servedPage}
}

// exitEvent is what happens to an exit. sign and retryAfter are set for a rejection.
type exitEvent struct {
	kind       exitEventKind
	sign       site.Sign
	retryAfter time.Duration
	sent, now  time.Time
	// action is set for requestRejected.
	action rules.Action
	// until is set for controlSent, retriedElsewhere and excluded.
	until time.Time
	// endsPassed is set for testedElsewhere, and is as in rejection run.
	endsPassed int
	// check is set for urlWorksElsewhere, controlSent and testLeftToCheck, and for confirmed if the check began with a silence.
	check *Check
	// episode is set for rejectionCounted, and for copiedToScope if the rejection run goes on only in the scope.
	episode *episode
}

type exitEventKind uint8

const (
	// requestServed and requestRejected are about a client's request.
	requestServed exitEventKind = iota
	requestRejected
	// cleared, confirmed and unexplained are the results of a Check: the exit works, it is the cause, or neither could be shown.
	cleared
	confirmed
	unexplained
	// exonerated is like cleared, but a URL or the limit of a scope has caused the rejection run, so its episode shows nothing.
	exonerated
	// groupServed means that another exit of the group has been served.
	groupServed
	// newExitHelped means that a comparison has shown a new member to work where the last test of this exit has failed.
	newExitHelped
	// urlWorksElsewhere means that another exit has fetched the rejected URL, which can be the control now.
	urlWorksElsewhere
	// record.go has the transitions of the kinds from here to forgotten.
	//
	// gotPage and gotStaticFile are normal responses through the exit, whether or not they end a rejection run.
	gotPage
	gotStaticFile
	// rejectionCounted begins an episode, unless the rejection run has one.
	rejectionCounted
	// testLeftToCheck and testLeftToRequest say who sends the next test of an exit that is held back.
	testLeftToCheck
	testLeftToRequest
	// copiedToScope is the first event of an exit in a scope that has just been separated from its site.
	copiedToScope
	// forgotten drops all that is held against the exit.
	forgotten
	// The remaining kinds leave the phase as it is, except that testedElsewhere pauses an exit. schedule.go has their transitions.
	//
	// controlSent and controlRejected are about the check of a confirming exit.
	controlSent
	controlRejected
	// trialSent is a request through a blocked group, and testDue ends a pause early.
	trialSent
	testDue
	// restDue begins the next rest, and retriedElsewhere a short one, which lasts until exitEvent.until.
	restDue
	retriedElsewhere
	// excluded says until when a banned exit stays out of use.
	excluded
	// outageEnded means that the time so far does not count towards a ban. testedElsewhere means that another gateway tests the exit, and
	// has found it rejected since exitEvent.sent.
	outageEnded
	testedElsewhere
	// rejectedElsewhere means that the exit has had no rest, because another gateway has used it. Some limits count rejected requests too.
	rejectedElsewhere
)

// exitFacts is what a transition needs to know about the exit, its group and its site.
type exitFacts struct {
	// hasWorked is about the exit, and groupHasWorked about any of its group. groupServed says that one was served during the rejection run.
	hasWorked, groupHasWorked, groupServed bool
	// groupStopped says that the last of those requests was under way when the rejection run began, and has only overtaken the rejected one.
	groupStopped bool
	// disposable is as in Exit. role is that of a try through a blocked group.
	rotating bool
	role     role
	// lastingAfter is as in traits, but longer if the site is known to limit.
	lastingAfter time.Duration
	// othersServed says that another exit was served right before this one was rejected.
	othersServed bool
	// awaitsComparison says that it is still open whether a new member of the group does better than the old ones.
	awaitsComparison bool
	// reopened is as in history.
	reopened time.Time
	// These are the site's facts about the sign.
	endsByItself, statesTrueEnds, bansByAddress, ignoresAddress, meansBadURL bool
	// mayTry says that the exit's pool may have a trial now.
	mayTry bool
	// buysInVain says that a ban would buy an exit although the site needs none.
	buysInVain bool
	// banOnlyHarms says that the exit is rejected only within a scope, for which no other address is to be had or would help.
	banOnlyHarms bool
	// flaky is as in Exit.
	flaky bool
}

// exitEffect is what must be done after a transition.
type exitEffect uint8

const (
	noEffect exitEffect = iota
	sendControl
	// beginPause follows each new pause.
	beginPause
	banExit
	banAsTrial
	liftBan
)

// next returns the state after e. It is pure.
func (x exitState) next(e exitEvent, f exitFacts) (exitState, exitEffect) {
	x.banRule, x.holdBackRule = "", ""
	switch e.kind {
	case requestServed:
		return x.afterServed(e), noEffect
	case requestRejected:
		return x.afterRejected(e, f)
	case cleared, exonerated:
		if x.phase == banned {
			return x.afresh(working), liftBan
		}
		return x.afresh(working), noEffect
	case confirmed:
		return x.afterConfirmed(e, f)
	case unexplained:
		return x.afterUnexplained(e, f)
	case groupServed:
		return x.afterGroupServed(e, f)
	case newExitHelped:
		return x.afterNewExitHelped(e, f)
	case urlWorksElsewhere:
		if x.phase == suspected {
			x.phase = confirming
			x.until = time.Time{}
			x.check = e.check
			return x, sendControl
		}
	case gotPage, gotStaticFile, rejectionCounted, testLeftToCheck, testLeftToRequest, copiedToScope, forgotten:
		return x.recorded(e), noEffect
	default:
		return x.rescheduled(e), noEffect
	}
	return x, noEffect
}

// afterServed ignores the response to a request that was sent before the rejection or during the pause.
func (x exitState) afterServed(e exitEvent) exitState {
	switch x.phase {
	case confirming:
		return x
	case suspected:
		if e.sent.Before(x.rejectionRun.since) {
			return x
		}
	case paused, banned:
		if e.sent.Before(x.until) {
			return x
		}
	case untried, working, quarantined: // a limit on connections can reject a request before the first one has succeeded
	}
	return x.afresh(working)
}

func (x exitState) afterRejected(e exitEvent, f exitFacts) (exitState, exitEffect) {
	switch x.phase {
	case confirming:
		return x, noEffect
	case paused, quarantined, banned:
		isTestedNow := x.phase == paused && e.action == rules.InsistOnControl
		if e.sent.Before(x.until) && !isTestedNow {
			return x, noEffect
		}
		// The operator declines a trial if another gateway has just had one. The exit then returns at once, and has not recovered.
		if x.rejectionRun.trial && e.sent.Sub(x.rejectionRun.last) < quarantineTime {
			x.phase = paused
		}
		if x.phase != paused {
			x.phase = untried
			x.until = time.Time{}
			x.rejectionRun = rejectionRun{}
		}
	case untried, working, suspected:
	}
	wasTest := x.phase == paused
	x.rejectionRun.add(e, f)
	// A ban needs a control, whatever the request asks for. No ban follows where the site states true ends, and controls
	// would only take the few pages that such a limit allows.
	mayBeBan := wasTest && x.rejectionRun.lasting && !x.rejectionRun.namesEnd() && !f.statesTrueEnds
	switch {
	case mayBeBan && e.action != rules.PauseWithoutControl, e.action == rules.SendControl, e.action == rules.InsistOnControl:
		x.phase = confirming
		return x, sendControl
	case e.action == rules.KeepInUse, e.action == rules.TryOtherExit:
		x.phase = suspected
		return x, noEffect
	}
	return x.pause(e, f), beginPause
}

func (x exitState) afterConfirmed(e exitEvent, f exitFacts) (exitState, exitEffect) {
	if x.phase == banned {
		return x, noEffect
	}
	if e.check != nil {
		x.check = e.check
	}
	x.rejectionRun.add(e, f)
	x.rejectionRun.confirmed = true
	if effect := x.askBanRules(f, e.now); effect != noEffect {
		x.rejectionRun.trial = effect == banAsTrial
		return x.ban(effect), effect
	}

	heldBack := rules.HoldBack.Decide(culpritView(x.rejectionRun, f, e.now))
	x.holdBackRule = heldBack.Rule
	switch heldBack.Then {
	case rules.BanExit, rules.BanAsTrial:
		return x.ban(banExit), banExit
	case rules.Quarantine:
		x.phase = quarantined
		x.until = e.now.Add(quarantineTime)
		return x, noEffect
	case rules.NoBan, rules.PauseExit:
	}
	return x.pause(e, f), beginPause
}

// askBanRules returns banExit, banAsTrial or noEffect, as rules.Ban decides.
func (x *exitState) askBanRules(f exitFacts, now time.Time) exitEffect {
	decision := rules.Ban.Decide(culpritView(x.rejectionRun, f, now))
	x.banRule = decision.Rule

	switch decision.Then {
	case rules.BanExit:
		return banExit
	case rules.BanAsTrial:
		return banAsTrial
	default:
		return noEffect
	}
}

// ban ends the episode, and takes back what the exit has been served. effect is banExit or banAsTrial.
func (x exitState) ban(effect exitEffect) exitState {
	x.phase = banned
	x.episode = nil
	if effect != banAsTrial { // the operator may decline a trial
		x.served = false
		x.servedPage = false
	}
	return x
}

// afterUnexplained ends the check. It still pauses an exit that was told to slow down.
func (x exitState) afterUnexplained(e exitEvent, f exitFacts) (exitState, exitEffect) {
	x.check = nil
	if x.phase != confirming {
		return x, noEffect
	}
	if x.rejectionRun.confirmed || x.rejectionRun.sign.Outcome == site.Limited {
		x.rejectionRun.unexplained = true
		return x.pause(e, f), beginPause
	}
	x.phase = suspected
	return x, noEffect
}

func (x exitState) afterGroupServed(e exitEvent, f exitFacts) (exitState, exitEffect) {
	if x.phase != quarantined {
		return x, noEffect
	}
	if effect := x.askBanRules(f, e.now); effect != noEffect {
		return x.ban(effect), effect
	}
	return x.pause(e, f), beginPause
}

// afterNewExitHelped judges the last test again. An exit that is being checked is left to its control.
func (x exitState) afterNewExitHelped(e exitEvent, f exitFacts) (exitState, exitEffect) {
	f.othersServed = true
	if x.phase == paused && x.askBanRules(f, e.now) == banExit {
		return x.ban(banExit), banExit
	}
	return x, noEffect
}

// pause begins the next pause, which lasts at least until the end that the site has stated.
func (x exitState) pause(e exitEvent, f exitFacts) exitState {
	k := &x.rejectionRun
	if k.pauses == 0 && !f.hasWorked && f.groupHasWorked { // such an exit rarely recovers within a moment
		k.pauses++
	}
	d := k.nextPause(f, e.now)
	x.phase = paused
	x.until = e.now.Add(d)
	if e.retryAfter > 0 {
		k.end = e.now.Add(min(e.retryAfter, model.LongestEnd))
		x.until = policy.Later(x.until, k.end)
		if k.namesEnd() {
			x.until = k.end
		}
	}
	k.pauses++
	return x
}
