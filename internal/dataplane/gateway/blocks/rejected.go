package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func (o *observation) rejected(r *RejectedTry) {
	if o.site.heads.explain(r) {
		o.decide(r, Diagnosis{Verdict: Occasional, Final: true})
		return
	}
	if r.Origin.NoLearning {
		takeAtFaceValue(o, r)
		return
	}
	s, x, g := o.site, o.exit(r.Exit), o.group(r.Exit.Group)
	s.table.shareRejection(s, o.now)
	if o.judge.isClientsRetry(r, x) {
		r.blamed = true
		o.decide(r, Diagnosis{Verdict: Occasional, Final: true})
		return
	}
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
	how := o.judge.approachFor(r, x, g)
	if r.Login != 0 && !o.knows(meansLimit, r.Sign) {
		s.Logins.toldEnd(r, o.moment)
		if x.phase <= working && x.served && s.Logins.explains(r) {
			o.decide(r, o.judge.blame(r, Diagnosis{Verdict: ProbablyOccasional}))
			return
		}
	}
	before := x.exitState
	e := exitEvent{kind: requestRejected, sign: r.Sign, retryAfter: r.RetryAfter, sent: r.Sent, now: o.now}
	if g.phase == blocked && x.role == noRole && !x.served && x.phase != confirming && r.Sign.Outcome == site.Refused { // it was sent before the block
		e.kind = confirmed
	}
	effect := o.move(x, e, how)
	o.count(r, x, g, before)
	switch {
	case effect == sendControl:
		o.beginCheck(x, r)
	case x.phase == confirming:
		x.check.waiting = append(x.check.waiting, r)
	case how == moveOn:
		x.apply(exitEvent{kind: retriedElsewhere, until: o.now.Add(untilRetried + s.history.slowest)})
		o.decide(r, Diagnosis{Verdict: ProbablyOccasional, MovedOn: true})
	case x.phase == suspected && !s.history.hasServed():
		o.decide(r, Diagnosis{Verdict: Occasional})
	case x.phase == suspected:
		o.note(gatewayapi.Errs, r.Sign)
		o.decide(r, Diagnosis{Verdict: ProbablyOccasional})
	case effect == beginPause && before.phase != paused && g.phase != open:
		o.decide(r, Diagnosis{Verdict: PausedOnSuspicion})
	default:
		o.decide(r, Diagnosis{Verdict: x.verdict()})
	}
	if effect == beginPause && !r.BestEffort && !r.Corroborated {
		o.scheduleTests(x, newCheck(whyRejected, r.Exit, r.Origin, o.controlFor(r)), r.Last)
	}
}

// verdict is that for a rejection of which x is the cause.
func (x *exit) verdict() Verdict {
	if x.phase == paused {
		return Paused
	}
	return ExitRefused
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
	q.lacksControl = r.LacksControl() && control.Source == FrontPage && isCrawlOfSuch
	q.step.Full = r.Sign.Final
	// A limit that has covered the front page is over once that works. A URL that always gets 429 would otherwise keep the exit paused.
	q.trusted = control.Source == FrontPage && r.Sign.Outcome == site.Limited && x.episode.frontPage.Outcome == site.Limited
	isUnexplained := r.Sign.Outcome == site.Refused && x.served && !r.OldCookies
	if isUnexplained && control.Source == FrontPage && o.site.controls.hasOnlyUnfitPages() {
		o.note(gatewayapi.NoControl, r.Sign)
	}
	// A rejection comes sooner than a page. If the control takes much longer, it probably works, and other requests need not wait for it.
	sent := exitEvent{kind: controlSent, check: q}
	if o.knows(meansBadURL, r.Sign) && !r.Sign.Final {
		sent.until = o.now.Add(2*o.now.Sub(r.Sent) + time.Millisecond)
	}
	x.apply(sent)
	if o.sparesGuestQuota(x, r) {
		o.withoutGuestQuota(x, q)
		return
	}
	if !o.isWorthSending(control, x, r) {
		q.Control = Control{}
		o.withoutControl(x, q)
		return
	}
	o.emit(SendControls{q})
}

// isWorthSending reports whether a control could tell anything about x. The front page cannot if it is refused to the whole group.
func (o *observation) isWorthSending(control Control, x *exit, r *RejectedTry) bool {
	if control.Source != FrontPage {
		return control.Source != None
	}
	refusedBefore := o.group(x.Group).frontPageRefused && !x.served
	// A request that goes from exit to exit at a site that has served none has had that answer twice.
	answered := r.Sign.Outcome == site.Refused && len(r.Earlier) >= 2 && !o.site.history.hasServed()
	return x.role == noRole && !refusedBefore && !answered
}

// servedElsewhere suspects an exit again, unless the question has been settled since.
func (o *observation) servedElsewhere(e ServedElsewhere) {
	r := e.RejectedTry
	x := o.exit(r.Exit)
	if x.phase != suspected || x.episode == nil {
		return
	}
	q := newCheck(whyServedElsewhere, r.Exit, r.Origin, e.Control)
	controlAddsNothing := e.Control.Source == None || !x.hasWorked(o.site.guardsStatic)
	switch {
	case x.episode.rejections >= rejectionsToBan && controlAddsNothing:
		o.confirm(x, q, exitEvent{sign: x.rejectionRun.sign, sent: o.now})
	case e.Control.Source != None:
		o.move(x, exitEvent{kind: urlWorksElsewhere, check: q}, ask)
		o.emit(SendControls{q})
	}
}
