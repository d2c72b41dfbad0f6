package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
)

// checkEnd is how a check (a series of control requests through one exit) has ended. Its decision
// is zero for a check that no request waits for, such as that of a silent exit.
type checkEnd struct {
	rules.Decision[rules.Conclusion]
	// sign is the kind of rejection that the exit was shown to cause, or not to cause.
	sign site.Sign
	// beganPause says that the exit was paused although no control request could show what has
	// caused its rejection.
	beganPause bool
}

// conclude ends q with that answer, and applies what rules.AfterControl makes of it. c is the last
// control request, or nil if none has been sent.
func (o *observation) conclude(x *exit, q *Check, answer rules.Answer, c *ControlResult) {
	end := checkEnd{Decision: ask(o.moment, rules.AfterControl, o.endedCheckView(x, q, answer), o.subjectOf(x, q))}

	switch end.Then.Cause {
	case rules.NotAsked:
		o.finish(x, q, end)
	case rules.Unclear:
		o.unexplained(x, q, end)
	case rules.NotTheExit:
		o.exitWorks(x, q, c, end)
	case rules.ExitByControl:
		q.trusted = true
		o.site.findings.ClearDoubt()
		if q.Control.Source == model.FrontPage {
			x.episode.frontPage = c.Sign
		}
		o.confirm(x, q, exitEvent{sign: c.Sign, retryAfter: c.RetryAfter, sent: c.Sent}, end)
	case rules.ExitBehindCache:
		q.trusted = true
		q.step.Random = true
		o.confirm(x, q, exitEvent{sign: x.rejectionRun.sign, sent: c.Sent}, end)
	case rules.ExitByRequests:
		first := q.waiting[0]
		q.Control = Control{}
		if end.Then.MayBeForbiddenURLs {
			o.doubtRefusals(first, gatewayapi.Forbids)
		}
		o.confirm(x, q, exitEvent{sign: x.rejectionRun.sign, retryAfter: first.RetryAfter, sent: first.Sent}, end)
	}
}

// exitWorks handles the control request c, whose success shows that x works.
func (o *observation) exitWorks(x *exit, q *Check, c *ControlResult, end checkEnd) {
	end.sign = q.sign(x)
	waiting := q.waiting
	if len(waiting) > 0 && q.rejected == 0 {
		o.counters(end.sign).ControlsPassed++
	}

	q.waiting = nil
	q.step = Step{}
	o.accept(x, exitEvent{kind: cleared, sent: c.Sent, now: o.now}, q.Origin, c.Static)
	o.endTrial(x)

	for _, r := range waiting {
		o.ruleAfterCheck(r, x, end)
		o.endPausesCausedBy(r)
	}
}

// endPausesCausedBy ends the long pauses that only the request of r has caused at other exits.
func (o *observation) endPausesCausedBy(r *RejectedTry) {
	for _, earlier := range r.Earlier {
		i := earlier.episode
		isStillPaused := i != nil && i.exit.episode == i && i.exit.phase == paused
		if isStillPaused && earlier.doubtful() && earlier.RetryAfter >= model.LongEnd {
			o.move(i.exit, exitEvent{kind: exonerated, sent: o.now, now: o.now})
		}
	}
}

// confirm handles the evidence e that the exit x has caused its rejections.
func (o *observation) confirm(x *exit, q *Check, e exitEvent, end checkEnd) {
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

	o.group(x.Group).comparison.addFailedTest(x.ID, o.now)
	o.move(x, e)

	// The requests that are to blame themselves get their verdicts here, so that all changes to the
	// logins keep the order of the requests. finish gives the other verdicts.
	end.sign = e.sign
	last := len(q.waiting) == 0 || q.waiting[0].Last
	for _, r := range q.waiting {
		if rules.PerRequest.Decide(o.waiterView(r, x, end)).Then.BlamesRequest {
			o.ruleAfterCheck(r, x, end)
		} else {
			o.explainByExit(r)
		}
	}

	o.finish(x, q, end)
	o.scheduleTests(x, q, last && !o.knows(meansLimit, e.sign))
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

// unexplained ends the check q, whose control requests have not shown whether the exit x has caused
// its rejections.
func (o *observation) unexplained(x *exit, q *Check, end checkEnd) {
	e := exitEvent{kind: unexplained, sent: o.now, now: o.now}
	for _, r := range q.waiting {
		if r.Login != 0 && r.Sign.Outcome == site.Limited {
			o.countAgainstLogin(r)
		} else {
			e.retryAfter = r.RetryAfter
		}
	}

	end.beganPause = o.move(x, e) == beginPause
	o.finish(x, q, end)
}

// finish stops q, and gives a verdict to each request that still waits for one.
func (o *observation) finish(x *exit, q *Check, end checkEnd) {
	q.step.Kind = Stop
	for _, r := range q.waiting {
		if r.Verdict == Undecided {
			o.ruleAfterCheck(r, x, end)
		}
	}
	q.waiting = nil
	o.endTrial(x)
}

// ruleAfterCheck gives r the ruling of rules.PerRequest, or else that of the whole check (the
// control requests that r has waited for).
func (o *observation) ruleAfterCheck(r *RejectedTry, x *exit, end checkEnd) {
	if own := ask(o.moment, rules.PerRequest, o.waiterView(r, x, end), r.Subject()); own.Matched() {
		o.rule(r, own.Then, own.Rule)
		return
	}
	o.rule(r, end.Then.Ruling, end.Rule)
}
