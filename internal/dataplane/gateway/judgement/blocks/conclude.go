package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// checkEnd is how a check has ended. Its decision is zero for a check that no request waits for,
// such as that of a silent exit.
type checkEnd struct {
	rules.Decision[rules.Conclusion]
	// sign is the kind of rejection that the exit was shown to cause, or not to cause.
	sign site.Sign
	// beganPause says that the exit was paused although no control request could show what has
	// caused its rejection.
	beganPause bool
}

// conclude ends the check with that answer, and applies what rules.AfterControl makes of it. c is
// the last control request, or nil if none has been sent.
func (o *observation) conclude(x *exit, check *Check, answer rules.Answer, c *ControlResult) {
	end := checkEnd{Decision: ask(o.moment, rules.AfterControl, o.endedCheckView(x, check, answer), o.subjectOf(x, check))}

	switch end.Then.Cause {
	case rules.NotAsked:
		o.finish(x, check, end)
	case rules.Unclear:
		o.unexplained(x, check, end)
	case rules.NotTheExit:
		o.exitWorks(x, check, c, end)
	case rules.ExitByControl:
		check.trusted = true
		o.site.findings.ClearDoubt()
		if check.Control.Source == model.FrontPage {
			x.episode.frontPage = c.Sign
			o.learn(coversFrontPage, c.Sign)
		}
		o.confirm(x, check, exitEvent{sign: c.Sign, retryAfter: c.RetryAfter, sent: c.Sent}, end)
	case rules.ExitBehindCache:
		check.trusted = true
		check.step.Random = true
		o.confirm(x, check, exitEvent{sign: x.rejectionRun.sign, sent: c.Sent}, end)
	case rules.ExitByRequests:
		first := check.waiting[0]
		check.Control = Control{}
		if end.Then.MayBeForbiddenURLs {
			o.doubtRefusals(first, gatewayapi.Forbids)
		}
		o.confirm(x, check, exitEvent{sign: x.rejectionRun.sign, retryAfter: first.RetryAfter, sent: first.Sent}, end)
	}
}

// exitWorks handles the control request c, whose success shows that x works.
func (o *observation) exitWorks(x *exit, check *Check, c *ControlResult, end checkEnd) {
	end.sign = check.sign(x)
	waiting := check.waiting
	if len(waiting) > 0 && check.rejected == 0 {
		o.counters(end.sign).ControlsPassed++
	}

	check.waiting = nil
	check.step = Step{}
	o.accept(x, exitEvent{kind: cleared, sent: c.Sent, now: o.now}, check.Origin, c.Static)
	o.endTrial(x)

	for _, r := range waiting {
		o.ruleAfterCheck(r, x, end)
		o.endPausesCausedBy(r)
	}
}

// endPausesCausedBy ends the long pauses that only the request of r has caused at other exits.
func (o *observation) endPausesCausedBy(r *RejectedTry) {
	for _, earlier := range r.Earlier {
		ep := earlier.episode
		isStillPaused := ep != nil && ep.exit.episode == ep && ep.exit.phase == paused
		if isStillPaused && earlier.doubtful() && earlier.RetryAfter >= model.LongEnd {
			o.move(ep.exit, exitEvent{kind: exonerated, sent: o.now, now: o.now})
		}
	}
}

// confirm handles the evidence e that the exit x has caused its rejections.
func (o *observation) confirm(x *exit, check *Check, e exitEvent, end checkEnd) {
	e.kind = confirmed
	e.now = o.now
	if model.AnnouncesLimit(e.sign) {
		o.learn(meansLimit, e.sign)
	}
	if e.retryAfter >= model.LongEnd {
		o.site.history.nextEndTest = o.now.Add(model.LongestPause)
	}
	if e.sign.Outcome == site.Unreachable && x.phase == confirming {
		o.emit(Probe{x.Exit})
	}

	// A bad URL that tests a paused exit takes the one request that the limit has room for, so that
	// its control request meets the limit after a pause of any length. The next test must go alone.
	isLimit := o.knows(meansLimit, e.sign)
	testedByBadURL := x.served && x.rejectionRun.pauses > 0 && len(check.waiting) > 0 && o.suspectsURL(check.waiting[0])

	o.group(x.Group).comparison.addFailedTest(x.ID, o.now)
	o.move(x, e)

	// The requests that are to blame themselves get their verdicts here, so that all changes to the
	// logins keep the order of the requests. finish gives the other verdicts.
	end.sign = e.sign
	last := len(check.waiting) == 0 || check.waiting[0].Last
	for _, r := range check.waiting {
		if rules.PerRequest.Decide(o.waiterView(r, x, end)).Then.BlamesRequest {
			o.ruleAfterCheck(r, x, end)
		} else {
			o.explainByExit(r)
		}
	}

	o.finish(x, check, end)
	o.scheduleTests(x, check, last && !isLimit || testedByBadURL && isLimit)
}

// explainByExit follows the finding that the exit has caused r. Neither r nor the request's earlier
// rejections of the same kind count against its login or its URL any more.
func (o *observation) explainByExit(r *RejectedTry) {
	o.site.logins.Release(r.login(), r.Sign)
	for _, earlier := range r.Earlier {
		if earlier.Sign == r.Sign && earlier.doubtful() {
			earlier.explainedLater = true
		}
	}
}

// unexplained ends the check, whose control requests have not shown whether the exit x has caused
// its rejections.
func (o *observation) unexplained(x *exit, check *Check, end checkEnd) {
	e := exitEvent{kind: unexplained, sent: o.now, now: o.now}
	for _, r := range check.waiting {
		if r.Login != 0 && r.Sign.Outcome == site.Limited {
			o.countAgainstLogin(r)
		} else {
			e.retryAfter = r.RetryAfter
		}
	}

	end.beganPause = o.move(x, e) == beginPause
	if len(check.waiting) > 0 && end.Then.LeavesLinkOpen() {
		o.tryNewAddress(x, check.waiting[0])
	}
	o.finish(x, check, end)
}

// finish stops the check, and gives a verdict to each request that still waits for one.
func (o *observation) finish(x *exit, check *Check, end checkEnd) {
	check.step.Kind = Stop
	for _, r := range check.waiting {
		if r.Verdict == Undecided {
			o.ruleAfterCheck(r, x, end)
		}
	}
	check.waiting = nil
	o.endTrial(x)
}

// ruleAfterCheck gives r the ruling of rules.PerRequest, or else that of the whole check that r has
// waited for.
func (o *observation) ruleAfterCheck(r *RejectedTry, x *exit, end checkEnd) {
	if own := ask(o.moment, rules.PerRequest, o.waiterView(r, x, end), r.Subject()); own.Matched() {
		o.rule(r, own.Then, own.Rule)
		return
	}
	o.rule(r, end.Then.Ruling, end.Rule)
}
