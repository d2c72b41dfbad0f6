package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// controlled takes the result of a control request.
func (o *observation) controlled(c *ControlResult) {
	s, check, x := o.site, c.Check, o.exit(c.Exit)
	if check.step.Kind == Urgent && !c.Sent.IsZero() { // The event Sending has counted any other.
		s.history.suspectedOutage.tests.count(o.now)
	}

	usedFrontPage := c.Exit.ID != check.Exit.ID && check.Control.OwnExit // See Check.ThroughOtherExit.
	if c.Normal() && !usedFrontPage {
		s.controls.Worked(check.Origin.Audience, check.Control, check.step.Random, o.now)
	}
	if check.trusted && c.Outcome == site.Refused && check.Control.UsualRefusal.Matches(c.Outline) {
		// The block page has gone, which shows as much as if the front page worked again.
		c.Summary = site.Summary{Grade: site.Answered}
	}

	switch {
	case c.Exit.ID != check.Exit.ID:
		check.step.Elsewhere = false
		if c.Normal() {
			o.accept(x, exitEvent{kind: requestServed, sent: c.Sent, now: o.now, has: c.Has}, check.Origin, c.Static)
		}
	case check.question == isPageUsable, check.question == isFrontPageUsable:
		o.precautionEnded(check, c)
	case check.question == whySilent:
		o.silenceChecked(x, check, c)
	case x.check != check: // The exit was unbanned, or the site forgotten.
		o.conclude(x, check, rules.Obsolete, c)
	case x.phase == banned && !s.liftsBan(x, c):
		o.scheduleTests(x, check, false)
	default:
		o.answered(x, check, c)
	}
}

// precautionEnded takes the result of a request that was sent only to see whether its URL could
// test an exit later.
func (o *observation) precautionEnded(check *Check, c *ControlResult) {
	check.step = Step{}

	if check.question == isFrontPageUsable && c.Sent.IsZero() {
		o.site.controls.MissedFrontPage(check.Origin.Audience, o.now)
	}
	if check.question == isFrontPageUsable && c.Outcome == site.Refused {
		o.site.controls.RefusedFrontPage(check.Origin.Audience, c.Outline, o.now)
	}
	if check.question == isPageUsable && c.Normal() && c.Grade == site.Served {
		page := Control{Path: check.Control.Path, Static: c.Static, Large: c.Large, Had: c.Has}
		o.site.controls.Learn(check.Origin, check.Exit, page, o.now)
	}
}

// liftsBan reports whether c shows that the banned exit x works again. Many sites serve static files
// to the addresses that they refuse.
func (s *Site) liftsBan(x *exit, c *ControlResult) bool {
	servedToAnybody := c.Static && !s.guardsStatic && x.rejectionRun.sign.Outcome == site.Refused
	return c.Normal() && !servedToAnybody
}

// silenceChecked handles the control request that was sent because a request through x got no
// response. It blames x if the control request cannot reach a site that has worked before.
func (o *observation) silenceChecked(x *exit, check *Check, c *ControlResult) {
	h := &o.site.history
	check.step.Kind = Stop

	// A request that tests a paused exit shows nothing if a second try overtakes it, so this
	// control request takes its place.
	endsTest := x.phase == paused && x.check == nil && !c.Sent.Before(x.until)
	isJudgedOtherwise := x.phase >= confirming && !endsTest
	isUnreachable := !c.Sent.IsZero() && c.Outcome == site.Unreachable
	if !isUnreachable || h.first.IsZero() || isJudgedOtherwise || check.Origin.NoLearning {
		return
	}

	h.suspectedOutage.since = cmp.Or(h.suspectedOutage.since, o.now)
	check.trusted = true
	since := check.silentSince
	if x.meter.latest.After(since) || x.meter.warnedAt.After(since) {
		since = o.now // The site has responded meanwhile, so the silence had another cause.
	}
	o.confirm(x, check, exitEvent{sign: site.Timeout, sent: since, check: check}, checkEnd{})
}

// shortestGuestPause is how long an exit gets no control request after the site has limited
// requests without a login, unless the site states a later end.
const shortestGuestPause = 10 * time.Second

// answered asks rules.Control what the control request c shows about the rejections of x, and
// records that. The check then sends another control request, or ends.
func (o *observation) answered(x *exit, check *Check, c *ControlResult) {
	if x.episode == nil {
		x.episode = &episode{exit: x, began: x.rejectionRun.since}
	}

	if c.QuotaEnds > 0 && check.sign(x) == site.UsedUpQuota { // The quota is the exit's, and not only a login's.
		c.Summary = site.Summary{Sign: site.UsedUpQuota, RetryAfter: c.QuotaEnds}
	}

	o.traceControl(check, c)
	answer := ask(o.moment, rules.Control, o.responseView(x, check, c), o.subjectOf(x, check)).Then

	switch answer {
	case rules.AskAgain:
		o.countRejectedControl(x, check, c)
		return
	case rules.AskAsFetched:
		o.countRejectedControl(x, check, c)
		check.step.Random = false
		check.step.Kind = Urgent
		return
	case rules.ExitRejected:
		o.countRejectedControl(x, check, c)
	case rules.GuestsAreLimited:
		x.guestQuotaEnds = o.now.Add(min(max(c.RetryAfter, shortestGuestPause), model.LongestEnd))
	case rules.FrontPageWorks, rules.FileWorks:
		x.episode.urls = urls.Set{}
	case rules.FrontPageRefused:
		o.group(x.Group).frontPageRefused = true
		x.episode.rejections++
	case rules.NoAnswer:
		check.erred = c.Outcome == site.Failed && check.Control.Source > model.FrontPage
	case rules.ExitWorks, rules.MayBeCached, rules.Obsolete, rules.Separated:
	}

	wasUseless := answer == rules.NoAnswer || answer == rules.FrontPageRefused
	if wasUseless && o.turnToLastChoice(x, check) {
		return
	}
	o.conclude(x, check, answer, c)
}

// countRejectedControl adds the rejected control request c to the evidence against the exit x.
func (o *observation) countRejectedControl(x *exit, check *Check, c *ControlResult) {
	check.rejected++
	x.episode.add(c.Sign, c.RetryAfter, o.now)
	x.episode.prove(c.Sign)
	x.awaitNextControl()

	if x.served {
		o.counters(c.Sign).ControlsRejected++
	}
	if x.served && x.episode.proven == 1 {
		o.learn(meansChance, c.Sign)
		o.site.history.falseRejections.AddRejections(1)
	}
	if check.Control.Static && c.Outcome == site.Refused {
		o.site.guardsStatic = true
	}
}

// turnToLastChoice reports whether the check sends its next control request for a page whose link
// may work only once, after the front page has not shown whether the exit causes a run of
// rejections. Otherwise the run would pause the exit, although its URLs may all be forbidden.
func (o *observation) turnToLastChoice(x *exit, check *Check) bool {
	if !check.lacksControl || check.Control.Source != model.FrontPage || x.episode.urls.Len() < model.RejectionsToBan {
		return false
	}
	last := o.site.controls.LastChoice(check.Origin, check.Exit, o.now)
	if last.Source == model.None {
		return false
	}

	check.Control = last
	check.step.Path = last.Path
	return true
}
