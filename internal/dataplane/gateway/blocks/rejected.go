package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
)

// rejected records r, asks rules.Plan what to do with its exit, and gives r a verdict unless it must
// wait for a control request.
func (o *observation) rejected(r *RejectedTry) {
	if screened := ask(o.moment, rules.Screen, o.rejectionView(r), r.Subject()); screened.Matched() {
		o.screenedOut(r, screened)
		return
	}

	x, g := o.exit(r.Exit), o.group(r.Exit.Group)
	o.record(r, x)
	action := ask(o.moment, rules.Plan, o.rejectionView(r), r.Subject()).Then
	if action == rules.BlameLogin {
		o.presume(r, x, action, false)
		return
	}

	before := x.exitState
	e := exitEvent{kind: requestRejected, action: action, sign: r.Sign, retryAfter: r.RetryAfter, sent: r.Sent, now: o.now}
	wasSentBeforeBlock := g.phase == blocked && x.role == noRole && !x.served && x.phase != confirming
	if wasSentBeforeBlock && r.Sign.Outcome == site.Refused {
		e.kind = confirmed
	}
	effect := o.move(x, e)
	o.count(r, x, g, before)

	switch {
	case effect == sendControl:
		o.beginCheck(x, r)
	case x.phase == confirming:
		x.check.waiting = append(x.check.waiting, r)
	default:
		o.presume(r, x, action, effect == beginPause && before.phase != paused)
	}
	if effect == beginPause && !r.BestEffort && !r.Corroborated {
		o.scheduleTests(x, newCheck(whyRejected, r.Exit, r.Origin, o.controlFor(r)), r.Last)
	}
}

// screenedOut applies a decision of rules.Screen.
func (o *observation) screenedOut(r *RejectedTry, screened rules.Decision[rules.Screening]) {
	if screened.Then.AtFaceValue {
		o.takeAtFaceValue(r)
	}
	if screened.Then.BlamesRequest { // the site has rejected a request, so its records are still in use
		o.exit(r.Exit)
		o.group(r.Exit.Group)
		o.site.table.shareRejection(o.site, o.now)
	}
	if finding := screened.Then.Finding; finding != "" {
		o.note(finding, r.Sign)
	}
	o.decide(r, screened.Then.Ruling, screened.Rule)
}

// record notes what r shows about the site, whatever its cause. x is its exit.
func (o *observation) record(r *RejectedTry, x *exit) {
	s := o.site
	s.table.shareRejection(s, o.now)
	if r.Sign.Outcome == site.Limited {
		s.history.toldToWait = o.now
	}
	if r.Sign.Quota && x.phase == working {
		s.history.quotaWaits.add(r.RetryAfter, o.now)
	}
	if r.Sign.HasRetryAfter && s.history.endVaries(r) {
		o.learn(endsByItself, r.Sign)
	}
	if x.phase != paused && !r.isSuspect() && !r.OldCookies {
		s.history.rejections.mark(1)
	}
	s.refused.add(r)
	if r.Login != 0 && !o.knows(meansLimit, r.Sign) {
		s.Logins.toldEnd(r, o.moment)
	}
}

// presume gives r the verdict of rules.Provisional. beganPause is as in its view.
func (o *observation) presume(r *RejectedTry, x *exit, action rules.Action, beganPause bool) {
	view := rules.Unchecked{Action: action, Exit: o.exitView(x, r.Sign), Site: o.siteView(x), BeganPause: beganPause}
	presumed := ask(o.moment, rules.Provisional, view, r.Subject())

	if presumed.Then.MovedOn {
		x.apply(exitEvent{kind: retriedElsewhere, until: o.now.Add(untilRetried + o.site.history.slowest)})
	}
	if finding := presumed.Then.Finding; finding != "" {
		o.note(finding, r.Sign)
	}
	o.rule(r, presumed.Then.Ruling, presumed.Rule)
}

// count adds r to the evidence against its exit, whose state was before.
func (o *observation) count(r *RejectedTry, x *exit, g *group, before exitState) {
	s := o.site
	if x.phase == banned {
		return
	}
	begun := &episode{exit: x, began: r.Sent, unserved: !x.served, servedBefore: s.rates.served, rate: r.Rates.Site}
	if before.rejectionRun.elsewhere { // otherwise an old block would count against the present rate
		begun.began = before.rejectionRun.since
	}
	x.apply(exitEvent{kind: rejectionCounted, episode: begun})
	if before.phase == untried {
		g.firstTries.inARow++
	}
	if before.phase < confirming {
		s.history.suspectedOutage.since = cmp.Or(s.history.suspectedOutage.since, o.now)
	}
	if x.served || x.Rotating {
		o.counters(r.Sign).rejections++
	}
	x.events.rejection = o.now
	x.rejectedFor = r.Origin.Principal
	r.episode = x.episode
	x.episode.add(r.Sign, r.RetryAfter, o.now)
	cannotAwaitSuccess := r.Last && r.Sign.Outcome == site.Limited
	isFromMember := r.Corroborated && !r.FromGuest
	if cannotAwaitSuccess || isFromMember {
		x.episode.prove(r.Sign)
	}
	if r.Sign.Outcome != site.Unreachable {
		x.meter.warnedAt = o.now
		x.meter.warnedOfLimit = o.knows(meansLimit, r.Sign)
	}
	if r.Sign.Outcome == site.Refused && !s.doubted.has(r) {
		g.refusals++
	}
	if (r.Sign.Outcome == site.Refused || r.LacksControl()) && !s.doubted.has(r) {
		x.episode.lacksControl = x.episode.lacksControl || r.LacksControl()
		x.episode.urls.add(&r.Request)
		s.history.suspectedOutage.urls.add(&r.Request)
	}
}

// beginCheck begins to find out whether x is the cause of r.
func (o *observation) beginCheck(x *exit, r *RejectedTry) {
	control := o.controlFor(r)
	q := newCheck(whyRejected, r.Exit, r.Origin, control)
	q.waiting = []*RejectedTry{r}
	isCrawlOfSuch := x.hasWorked(o.site.guardsStatic) || o.site.controls.hasOnlyUnfitPages()
	q.lacksControl = r.LacksControl() && control.Source == model.FrontPage && isCrawlOfSuch
	q.step.Full = r.Sign.Final
	// A limit that has covered the front page is over once that works. A URL that always gets 429 would otherwise keep the exit paused.
	q.trusted = control.Source == model.FrontPage && r.Sign.Outcome == site.Limited && x.episode.frontPage.Outcome == site.Limited
	isUnexplained := r.Sign.Outcome == site.Refused && x.served && !r.OldCookies
	if isUnexplained && control.Source == model.FrontPage && o.site.controls.hasOnlyUnfitPages() {
		o.note(gatewayapi.NoControl, r.Sign)
	}
	// A rejection comes sooner than a page. If the control takes much longer, it probably works, and other requests need not wait for it.
	sent := exitEvent{kind: controlSent, check: q}
	if o.knows(meansBadURL, r.Sign) && !r.Sign.Final {
		sent.until = o.now.Add(2*o.now.Sub(r.Sent) + time.Millisecond)
	}
	x.apply(sent)

	skipped := ask(o.moment, rules.SkipControl, o.newCheckView(x, q, r), r.Subject())
	if !skipped.Matched() {
		o.emit(SendControls{q})
		return
	}
	if skipped.Then == rules.NoAnswer {
		q.Control = Control{}
	}
	o.conclude(x, q, skipped.Then, nil)
}

// servedElsewhere suspects an exit again, unless the question has been settled since.
func (o *observation) servedElsewhere(e ServedElsewhere) {
	r := e.RejectedTry
	x := o.exit(r.Exit)
	if x.phase != suspected || x.episode == nil {
		return
	}
	q := newCheck(whyServedElsewhere, r.Exit, r.Origin, e.Control)
	controlAddsNothing := e.Control.Source == model.None || !x.hasWorked(o.site.guardsStatic)
	switch {
	case x.episode.rejections >= model.RejectionsToBan && controlAddsNothing:
		o.confirm(x, q, exitEvent{sign: x.rejectionRun.sign, sent: o.now}, checkEnd{})
	case e.Control.Source != model.None:
		o.move(x, exitEvent{kind: urlWorksElsewhere, check: q})
		o.emit(SendControls{q})
	}
}
