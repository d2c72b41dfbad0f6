package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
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
	effect := o.move(x, exitEvent{
		kind: requestRejected, action: action, sign: r.Sign, retryAfter: r.RetryAfter, sent: r.Sent, now: o.now,
	})
	o.count(r, x, g, before)
	r.link = o.planLink(r)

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
	if screened.Then.BlamesRequest {
		// The site has rejected a request. Mark the records of the exit and its group as used, so
		// that they do not expire, and tell the other gateways about the rejection.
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
		s.history.rejections.AddRejections(1)
	}

	if model.IsBareRefusal(r.Sign) && len(r.Earlier) == 0 {
		s.urls.Refused(r.Path, o.now)
	}
	if r.Login != 0 && !o.knows(meansLimit, r.Sign) && s.logins.ToldEnd(o.loginRejection(r), o.now) {
		o.traceLogin(r.login())
	}
}

// presume gives r the verdict of rules.Provisional. beganPause is as in rules.Unchecked.
func (o *observation) presume(r *RejectedTry, x *exit, action rules.Action, beganPause bool) {
	view := rules.Unchecked{Action: action, Exit: o.exitView(x, r.Sign), Site: o.siteView(x), BeganPause: beganPause}
	presumed := ask(o.moment, rules.Provisional, view, r.Subject())

	if presumed.Then.MovedOn {
		x.rejectionRun.rest.extend(o.now.Add(untilRetried + o.site.history.slowest))
	}
	if finding := presumed.Then.Finding; finding != "" {
		o.note(finding, r.Sign)
	}
	o.rule(r, presumed.Then.Ruling, presumed.Rule)
}

// count adds r to the evidence against its exit x and its group g. before is the exit's state before r.
func (o *observation) count(r *RejectedTry, x *exit, g *group, before exitState) {
	s := o.site
	if x.phase == banned {
		return
	}

	o.addToEpisode(r, x, before)
	if before.phase == untried {
		g.firstTries.inARow++
	}
	if before.phase < confirming {
		s.history.suspectedOutage.since = cmp.Or(s.history.suspectedOutage.since, o.now)
	}
	if x.served || x.Rotating {
		o.counters(r.Sign).Rejections++
	}

	x.events.rejection = o.now
	x.rejectedFor = r.Origin.Principal
	x.meter.mayBeLimited = x.meter.mayBeLimited || r.Last || r.Sign.Outcome == site.Limited
	if r.Sign.Outcome != site.Unreachable {
		x.meter.warnedAt = o.now
		x.meter.warnedOfLimit = o.knows(meansLimit, r.Sign)
	}

	if s.urls.IsDoubted(r.url()) {
		return
	}
	if r.Sign.Outcome == site.Refused {
		g.refusals++
	}
	if r.Sign.Outcome == site.Refused || r.LacksControl() {
		x.episode.lacksControl = x.episode.lacksControl || r.LacksControl()
		x.episode.urls.Add(r.url())
		s.history.suspectedOutage.urls.Add(r.url())
	}
}

// addToEpisode adds r to the evidence about the current run of rejections of x, and creates that
// record if there is none.
func (o *observation) addToEpisode(r *RejectedTry, x *exit, before exitState) {
	if x.episode == nil {
		x.episode = &episode{
			exit: x, began: r.Sent, unserved: !x.served, servedBefore: o.site.rates.served, rate: r.Rates.Site,
		}
		if before.rejectionRun.elsewhere { // Otherwise an old block would count against the present rate.
			x.episode.began = before.rejectionRun.since
		}
		x.meter.share.wait = cmp.Or(r.RetryAfter, x.meter.share.wait)
	}
	r.episode = x.episode
	x.episode.add(r.Sign, r.RetryAfter, o.now)

	cannotAwaitSuccess := r.Last && r.Sign.Outcome == site.Limited
	isFromMember := r.Corroborated && !r.FromGuest
	if cannotAwaitSuccess || isFromMember || o.provesQuota(r) {
		x.episode.prove(r.Sign)
	}
}

// controlFor returns the URL that can show whether the exit is the cause of the rejection r, when a
// control request fetches it.
func (m moment) controlFor(r *RejectedTry) Control {
	rejection := controls.Rejection{Sign: r.Sign, Origin: r.Origin, Exit: r.Exit, InSection: m.site.Scope.Section != ""}
	return m.site.controls.FindForRejection(rejection, m.now)
}

// beginCheck begins the control requests that show whether the exit x has caused the rejection r.
func (o *observation) beginCheck(x *exit, r *RejectedTry) {
	check := o.checkFor(x, r)
	isUnexplained := r.Sign.Outcome == site.Refused && x.served && !r.OldCookies
	// While the front page works, refused links have most likely lapsed.
	needsOtherPage := r.Link == ownership.Unsigned || o.group(x.Group).frontPageRefused
	if isUnexplained && needsOtherPage && check.Control.Source == model.FrontPage && o.site.controls.HasOnlyUnfitPages() {
		o.note(gatewayapi.NoControl, r.Sign)
	}

	// A rejection comes sooner than a page. If the control request takes much longer than r has, it
	// probably works, and other requests need not wait for it.
	var reopens time.Time
	if o.knows(meansBadURL, r.Sign) && !r.Sign.Final {
		reopens = o.now.Add(2*o.now.Sub(r.Sent) + time.Millisecond)
	}
	x.awaitControl(check, reopens)

	skipped := ask(o.moment, rules.SkipControl, o.newCheckView(x, check, r), r.Subject())
	if !skipped.Matched() || skipped.Then == rules.NoAnswer && o.turnToLastChoice(x, check) {
		o.emit(SendControls{check})
		return
	}
	if skipped.Then == rules.NoAnswer {
		check.Control = Control{}
	}
	o.conclude(x, check, skipped.Then, nil)
}

// suspectsURL reports whether bad URLs get the kind of rejection of r, or its own URL has got it before.
func (m moment) suspectsURL(r *RejectedTry) bool {
	return m.knows(meansBadURL, r.Sign) || r.isSuspect()
}

// checkFor returns a new check of the exit x, for which the rejection r waits.
func (m moment) checkFor(x *exit, r *RejectedTry) *Check {
	check := newCheck(whyRejected, r.Exit, r.Origin, m.controlFor(r))
	check.waiting = []*RejectedTry{r}
	check.step.Full = r.Sign.Final

	usesFrontPage := check.Control.Source == model.FrontPage
	servesSuchRequests := x.hasWorked(m.site.guardsStatic) || m.site.controls.HasOnlyUnfitPages()
	check.lacksControl = usesFrontPage && r.LacksControl() && servesSuchRequests

	// A limit that has covered the front page is over once that page works. A URL that always gets 429
	// would otherwise keep the exit paused.
	limitCoversIt := r.Sign.Outcome == site.Limited && x.episode.frontPage.Outcome == site.Limited
	// Signed links lapse while a block holds them up, and must not be taken for its return.
	blocksCoverIt := r.link != rules.LinkTests{} && m.knows(coversFrontPage, r.Sign)
	check.trusted = usesFrontPage && (limitCoversIt || blocksCoverIt)
	return check
}

// servedElsewhere asks rules.Recheck about the exit that has rejected the request.
func (o *observation) servedElsewhere(e ServedElsewhere) {
	r := e.RejectedTry
	x := o.exit(r.Exit)
	if x.phase != suspected || x.episode == nil { // The exit's next response has shown already whether it works.
		return
	}

	view := rules.Retried{
		Exit: o.exitView(x, r.Sign), Rejections: x.episode.rejections, URLMayBeControl: e.Control.Source != model.None,
	}
	recheck := ask(o.moment, rules.Recheck, view, r.Subject())
	if !recheck.Matched() {
		return
	}

	check := newCheck(whyServedElsewhere, r.Exit, r.Origin, e.Control)
	if recheck.Then == rules.BlameExit {
		o.confirm(x, check, exitEvent{sign: x.rejectionRun.sign, sent: o.now}, checkEnd{})
		return
	}
	o.move(x, exitEvent{kind: urlWorksElsewhere, check: check})
	o.emit(SendControls{check})
}
