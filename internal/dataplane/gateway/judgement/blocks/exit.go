package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// pauses has the lengths of an exit's first pauses while it keeps being rejected. The first are
// short, because most rejections pass within a moment.
var pauses = [...]time.Duration{model.ShortestPause, time.Second, 4 * time.Second, model.QuietPause}

const (
	// quarantineTime is how long a quarantined exit is left alone while its group is not blocked.
	quarantineTime = time.Minute
	// falseEnds is how often an end of a pause that the site has stated may pass without the exit
	// working, before the site's ends are no longer believed. Until then, they keep the exit from
	// being banned.
	falseEnds = 2
)

// phase is where an exit stands with one site. A normal response leads back to working from each.
//
//	untried ─┬─ first rejection ──> suspected ── second rejection ──┐
//	working ─┤                                                      v
//	         ├─ refusal ──────────────────────────────────────> confirming ── no answer ──> suspected
//	         │                                                      │
//	         │                                             control is rejected
//	         │                          ┌───────────────────────────┼───────────────────────┐
//	         │                          v                           v                       v
//	         └─ known limit ───────> paused <── group is served ── quarantined              banned
//	                                  │   ^                     (never worked)              ^
//	                                  ├───┘ test is rejected                                │
//	                                  └──── lasting, and the address is the cause ──────────┘
type phase uint8

const (
	// untried means that the exit has had no try.
	untried phase = iota
	// working means that the exit's last try was served.
	working
	// suspected means that the exit's last try was rejected. It still takes requests.
	suspected
	// confirming means that a control request is under way, to find out whether the exit is the
	// cause of a rejection.
	confirming
	// paused means that the exit takes no request before exitState.until, and then one at a time to
	// test whether the site accepts it again.
	paused
	// quarantined is for a refused exit that has never worked. Whether another address would help is
	// not known until the site serves the exit's group.
	quarantined
	// banned means that the exit is in cooldown for the site.
	banned
)

// exitState is the state machine of one exit at one site. next has the transitions between its
// phases, and exit_state.go has the other changes.
type exitState struct {
	phase phase
	// until is when an exit that is held back lets the next request through.
	until        time.Time
	rejectionRun rejectionRun
	// served says that the exit has got a normal response since its last ban.
	served bool
	// servedPage says that the exit has got a normal response other than a static file since its
	// last ban.
	servedPage bool
	// check is the series of control requests through the exit that is under way, or nil.
	check *Check
	// episode has the evidence about the exit's current run of rejections, or is nil.
	episode *episode
	// ownRests is nil unless the exit has got a doubted page.
	ownRests *ownRests
}

// hasMovedFrom reports whether x is in another phase, pause or rejection run than before. The
// rejection run counts the pauses.
func (x *exitState) hasMovedFrom(before exitState) bool {
	return x.phase != before.phase || x.rejectionRun != before.rejectionRun
}

// afresh returns an exit in phase p that has been served like x, and has nothing held against it.
func (x *exitState) afresh(p phase) exitState {
	return exitState{phase: p, served: x.served, servedPage: x.servedPage}
}

// exitEffect is what must be done after a transition.
type exitEffect uint8

const (
	noEffect exitEffect = iota
	sendControl
	// beginPause means that a new pause of the exit has begun.
	beginPause
	banExit
	banAsTrial
	liftBan
)

// transition is the result of an event: the exit's next state, and what led to it and follows from it.
type transition struct {
	exitState
	effect exitEffect

	// The remaining fields name the rules that have decided, for the trace.

	escalateRule string
	banRule      string
	holdBackRule string
}

// next returns the transition that e causes. It changes nothing.
func (x *exitState) next(e exitEvent, f exitFacts) transition {
	t := transition{exitState: *x}
	switch e.kind {
	case requestServed:
		t.afterServed(e)
	case requestRejected:
		t.afterRejected(e, f)
	case cleared, exonerated:
		t.afterCleared()
	case confirmed:
		t.afterConfirmed(e, f)
	case unexplained:
		t.afterUnexplained(e, f)
	case groupServed:
		t.afterGroupServed(e, f)
	case newExitHelped:
		t.afterNewExitHelped(e, f)
	case urlWorksElsewhere:
		t.afterURLWorksElsewhere(e)
	case tooManyLinks:
		t.afterTooManyLinks(e, f)
	}
	return t
}

// afterServed ignores the response to a request that was sent before the rejection or during the pause.
// It also ignores a page without the texts that the exit has lacked, which may be the same block page.
func (t *transition) afterServed(e exitEvent) {
	if lacked := t.rejectionRun.sign.Lacks; lacked != 0 && lacked != e.has {
		return
	}

	switch t.phase {
	case confirming:
		return
	case suspected:
		if e.sent.Before(t.rejectionRun.since) {
			return
		}
	case paused, banned:
		if e.sent.Before(t.until) {
			return
		}
	case quarantined: // A limit on connections can reject a request before the first has succeeded.
	case untried, working:
	}
	t.exitState = t.afresh(working)
}

func (t *transition) afterCleared() {
	if t.phase == banned {
		t.effect = liftBan
	}
	t.exitState = t.afresh(working)
}

// afterRejected carries out the action of rules.Plan, or the stronger action of rules.Escalate.
func (t *transition) afterRejected(e exitEvent, f exitFacts) {
	before := t.exitState
	isNews := t.addRejection(e, f)

	action := e.action
	if escalated := rules.Escalate.Decide(plannedView(&before, &t.exitState, isNews, e, f)); escalated.Matched() {
		action, t.escalateRule = escalated.Then, escalated.Rule
	}

	switch {
	case action == rules.BlameExit:
		t.exitState = before
		e.kind = confirmed
		t.afterConfirmed(e, f)
	case !isNews:
	case action == rules.SendControl, action == rules.InsistOnControl:
		t.phase = confirming
		t.effect = sendControl
	case action == rules.KeepInUse, action == rules.TryOtherExit:
		t.phase = suspected
	default:
		t.pause(e, f)
	}
}

// addRejection adds e to the rejection run, and reports whether e says anything new about the exit. It
// does not while a control request is under way, or if its try was sent while the exit was held back.
func (t *transition) addRejection(e exitEvent, f exitFacts) (isNews bool) {
	switch t.phase {
	case confirming:
		return false
	case paused, quarantined, banned:
		isTestedNow := t.phase == paused && e.action == rules.InsistOnControl
		if e.sent.Before(t.until) && !isTestedNow {
			return false
		}

		// The operator declines to replace an exit as a trial of a new address if another gateway
		// has just had such a trial. The exit then returns at once, and has not recovered.
		if t.rejectionRun.trial && e.sent.Sub(t.rejectionRun.last) < quarantineTime {
			t.phase = paused
		}
		if t.phase != paused {
			t.phase = untried
			t.until = time.Time{}
			t.rejectionRun = rejectionRun{}
		}
	case untried, working, suspected:
	}

	t.rejectionRun.add(e, f)
	return true
}

// afterConfirmed carries out what rules.Ban, or else rules.HoldBack, decides.
func (t *transition) afterConfirmed(e exitEvent, f exitFacts) {
	if t.phase == banned {
		return
	}

	if e.check != nil {
		t.check = e.check
	}
	t.rejectionRun.add(e, f)
	t.rejectionRun.confirmed = true
	if effect := t.askBanRules(f, e.now); effect != noEffect {
		t.rejectionRun.trial = effect == banAsTrial
		t.ban(effect)
		return
	}

	heldBack := rules.HoldBack.Decide(culpritView(t.rejectionRun, f, e.now))
	t.holdBackRule = heldBack.Rule
	switch heldBack.Then {
	case rules.BanExit, rules.BanAsTrial:
		t.ban(banExit)
	case rules.Quarantine:
		t.phase = quarantined
		t.until = e.now.Add(quarantineTime)
	case rules.NoBan, rules.PauseExit:
		t.pause(e, f)
	}
}

// afterUnexplained ends a check whose control requests have not shown what has caused the rejections. It
// still pauses an exit that was told to slow down, or that had been shown to be their cause before.
func (t *transition) afterUnexplained(e exitEvent, f exitFacts) {
	t.check = nil
	if t.phase != confirming {
		return
	}

	if t.rejectionRun.confirmed || t.rejectionRun.sign.Outcome == site.Limited {
		t.rejectionRun.unexplained = true
		t.pause(e, f)
		return
	}
	t.phase = suspected
}

func (t *transition) afterGroupServed(e exitEvent, f exitFacts) {
	if t.phase != quarantined {
		return
	}

	if effect := t.askBanRules(f, e.now); effect != noEffect {
		t.ban(effect)
		return
	}
	t.pause(e, f)
}

// afterNewExitHelped asks the table Ban again about a paused exit, now that a new exit has done
// better. An exit that is being checked is left to its control request.
func (t *transition) afterNewExitHelped(e exitEvent, f exitFacts) {
	f.othersServed = true
	if t.phase == paused && t.askBanRules(f, e.now) == banExit {
		t.ban(banExit)
	}
}

func (t *transition) afterURLWorksElsewhere(e exitEvent) {
	if t.phase == suspected {
		t.phase = confirming
		t.effect = sendControl
		t.awaitControl(e.check, time.Time{})
	}
}

// afterTooManyLinks asks the table Ban whether the exit is replaced although it is only suspected.
func (t *transition) afterTooManyLinks(e exitEvent, f exitFacts) {
	f.isOnlySuspected = true
	if t.phase == suspected && f.mayTry && t.askBanRules(f, e.now) == banAsTrial {
		t.rejectionRun.trial = true
		t.ban(banAsTrial)
	}
}

// askBanRules returns banExit, banAsTrial or noEffect, as rules.Ban decides.
func (t *transition) askBanRules(f exitFacts, now time.Time) exitEffect {
	decision := rules.Ban.Decide(culpritView(t.rejectionRun, f, now))
	t.banRule = decision.Rule

	switch decision.Then {
	case rules.BanExit:
		return banExit
	case rules.BanAsTrial:
		return banAsTrial
	default:
		return noEffect
	}
}

// ban marks the exit as banned, and drops the evidence about its rejections. Unless the ban only
// tests whether a new address helps, the exit no longer counts as having been served. effect is
// banExit or banAsTrial.
func (t *transition) ban(effect exitEffect) {
	t.phase = banned
	t.effect = effect
	t.episode = nil
	if effect != banAsTrial { // The operator may decline a ban that only tests a new address.
		t.served = false
		t.servedPage = false
	}
}

// pause begins the next pause, which lasts at least until the end that the site has stated.
func (t *transition) pause(e exitEvent, f exitFacts) {
	run := &t.rejectionRun
	if run.pauses == 0 && !f.hasWorked && f.groupHasWorked { // Such an exit rarely recovers in a moment.
		run.pauses++
	}

	t.phase = paused
	t.effect = beginPause
	t.until = e.now.Add(run.nextPause(f, e.now))
	if e.retryAfter > 0 {
		run.end = e.now.Add(min(e.retryAfter, model.LongestEnd))
		t.until = policy.Later(t.until, run.end)
		if run.statesEnd() {
			t.until = run.end
		}
	}
	run.pauses++
}
