package blocks

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func (o *observation) controlled(c *ControlResult) {
	s, q, x := o.site, c.Check, o.exit(c.Exit)
	usedFrontPage := c.Exit.ID != q.Exit.ID && q.Control.OwnExit // see Check.ThroughOtherExit
	if c.Normal() && !usedFrontPage {
		s.controls.worked(q, o.now)
	}
	switch {
	case c.Exit.ID != q.Exit.ID:
		q.step.Elsewhere = false
		if c.Normal() {
			o.accept(x, exitEvent{kind: requestServed, sent: c.Sent, now: o.now}, q.Origin, c.Static)
		}
	case q.question == isPageUsable, q.question == isFrontPageUsable:
		q.step = Step{}
		if q.question == isFrontPageUsable && c.Sent.IsZero() {
			s.controls.open(q.Origin.Audience, o.now).frontPageIsDue = true
		}
		if q.question == isPageUsable && c.Normal() && c.Grade == site.Served {
			s.controls.learnPage(&q.Origin, q.Exit, Control{Path: q.Control.Path, Static: c.Static, Large: c.Large, Had: c.Has}, o.now)
		}
	case q.question == whySilent:
		o.silenceChecked(x, q, c)
	case x.check != q: // the exit was unbanned, or the site forgotten
		o.finish(x, q, Diagnosis{Verdict: Unknown})
	case x.phase == banned && !s.liftsBan(x, c):
		o.scheduleTests(x, q, false)
	default:
		o.answered(x, q, c)
	}
}

// liftsBan reports whether c shows that the banned exit x works again. Many sites serve static files to the addresses that they refuse.
func (s *Site) liftsBan(x *exit, c *ControlResult) bool {
	servedToAnybody := c.Static && !s.guardsStatic && x.rejectionRun.sign.Outcome == site.Refused
	return c.Normal() && !servedToAnybody
}

// silenceChecked blames an exit whose control cannot reach a site that has worked.
func (o *observation) silenceChecked(x *exit, q *Check, c *ControlResult) {
	h := &o.site.history
	q.step.Kind = Stop
	// A request that tests a paused exit shows nothing if a second try overtakes it, so this control takes its place.
	endsTest := x.phase == paused && x.check == nil && !c.Sent.Before(x.until)
	isJudgedOtherwise := x.phase >= confirming && !endsTest
	if c.Sent.IsZero() || c.Outcome != site.Unreachable || h.first.IsZero() || isJudgedOtherwise || q.Origin.NoLearning {
		return
	}
	h.suspectedOutage.since = cmp.Or(h.suspectedOutage.since, o.now)
	q.trusted = true
	since := q.silentSince
	if x.meter.latest.After(since) || x.meter.warnedAt.After(since) { // the site has responded meanwhile, so that silence had another cause
		since = o.now
	}
	o.confirm(x, q, exitEvent{sign: site.Timeout, sent: since, check: q})
}

// answered acts on what a control shows about the rejections of x.
func (o *observation) answered(x *exit, q *Check, c *ControlResult) {
	s := o.site
	x.apply(exitEvent{kind: rejectionCounted, episode: &episode{exit: x, began: x.rejectionRun.since}})
	if o.hasMetGuestQuota(x, q, c) {
		x.guestQuotaEnds = o.now.Add(min(max(c.RetryAfter, shortestGuestPause), longestEnd))
		o.withoutGuestQuota(x, q)
		return
	}
	a := q.weigh(c, q.sign(x), o.judge.controlsNeeded(x, q, c))
	if o.judge.showsMissingFile(q, c, q.sign(x)) {
		a = fileWorks
	}
	if a == exitRejected || a == askAgain || a == askAsFetched {
		q.rejected++
		x.episode.add(c.Sign, c.RetryAfter, o.now)
		x.episode.prove(c.Sign)
		x.apply(exitEvent{kind: controlRejected})
		if x.served {
			o.counters(c.Sign).controlsRejected++
		}
		if x.served && x.episode.proven == 1 {
			o.learn(meansChance, c.Sign)
			s.history.falseRejections.mark(1)
		}
		if q.Control.Static && c.Outcome == site.Refused {
			s.guardsStatic = true
		}
	}
	switch a {
	case exitWorks:
		o.exitWorks(x, q, c)
	case exitRejected:
		q.trusted = true
		s.refused.doubt = doubt{}
		if q.Control.Source == FrontPage {
			x.episode.frontPage = c.Sign
		}
		o.confirm(x, q, exitEvent{sign: c.Sign, retryAfter: c.RetryAfter, sent: c.Sent})
	case askAsFetched:
		q.step.Random = false
		q.step.Kind = Urgent
	case askAgain:
	case mayBeCached:
		o.behindCache(x, q, c)
	case frontPageWorks, fileWorks:
		x.episode.urls = nil
		o.unexplained(x, q, Diagnosis{Verdict: Forbidden, ExitNotCleared: true, NoSearch: a == fileWorks && x.served})
	case frontPageRefused:
		o.group(x.Group).frontPageRefused = true
		x.episode.rejections++
		o.afterUselessControl(x, q)
	case noAnswer:
		q.erred = c.Outcome == site.Failed && q.Control.Source > FrontPage
		o.afterUselessControl(x, q)
	}
}

// afterUselessControl goes on with the last choice if the front page has shown nothing about a run of rejections. Otherwise the run
// would pause the exit, although its URLs may all be forbidden.
func (o *observation) afterUselessControl(x *exit, q *Check) {
	if q.lacksControl && q.Control.Source == FrontPage && len(x.episode.urls) >= rejectionsToBan {
		if last := o.site.controls.lastChoiceFor(&q.Origin, q.Exit, o.now); last.Source != None {
			q.Control = last
			q.step.Path = last.Path
			return
		}
	}
	o.withoutControl(x, q)
}

// exitWorks follows a control that shows that x works. It also ends the pauses that only the waiting requests have caused at other exits.
func (o *observation) exitWorks(x *exit, q *Check, c *ControlResult) {
	sign := q.sign(x)
	byChance := sign.Outcome != site.Refused || q.rejected > 0 || o.knows(meansChance, sign) || o.knows(meansLimit, sign)
	waiting := q.waiting
	if len(waiting) > 0 && q.rejected == 0 {
		o.counters(sign).controlsPassed++
	}
	q.waiting = nil
	q.step = Step{}
	o.accept(x, exitEvent{kind: cleared, sent: c.Sent, now: o.now}, q.Origin, c.Static)
	o.endTrial(x)
	for _, r := range waiting {
		j := Diagnosis{Verdict: Forbidden}
		if byChance || r.Sign != sign {
			j.Verdict = Occasional
		}
		o.decide(r, o.judge.blame(r, j))
		for _, earlier := range r.Earlier {
			if i := earlier.episode; earlier.doubtful() && earlier.RetryAfter >= longEnd && i != nil && i.exit.episode == i && i.exit.phase == paused {
				o.move(i.exit, exitEvent{kind: exonerated, sent: o.now, now: o.now}, ask)
			}
		}
	}
}

// behindCache decides whether a cache hides a ban.
func (o *observation) behindCache(x *exit, q *Check, c *ControlResult) {
	s, sign := o.site, x.rejectionRun.sign
	urls := max(len(x.episode.urls), len(s.history.suspectedOutage.urls))
	switch {
	case hasQuery(q.Control.Path): // the random parameter may have broken a signature
		o.unexplained(x, q, Diagnosis{Verdict: Unknown, ExitNotCleared: true})
	case urls < urlsBehindCache && !x.rejectionRun.confirmed && !o.knows(bansByAddress, sign): // other requests can settle it while this one pauses
		o.unexplained(x, q, Diagnosis{Verdict: Occasional, ExitNotCleared: true})
	default:
		q.step.Random = true
		q.trusted = true
		o.confirm(x, q, exitEvent{sign: sign, sent: c.Sent})
	}
}

// withoutControl judges a rejection that no control can explain. Only other requests can then show whether the exit is the cause.
func (o *observation) withoutControl(x *exit, q *Check) {
	s, sign := o.site, x.rejectionRun.sign
	if len(q.waiting) == 0 {
		o.unexplained(x, q, Diagnosis{})
		return
	}
	r := q.waiting[0]
	urls := min(s.doubted.others(x.episode.urls), x.episode.inARow)
	if o.group(x.Group).wasRefusedThroughout(x.Exit) { // a long list would otherwise need that many URLs for each of its exits
		urls = max(urls, s.doubted.others(s.history.suspectedOutage.urls))
	}
	doubted := s.doubted.has(r)
	isTooMany := !doubted && o.judge.areTooManyInARow(urls, x, q)
	refusedByChance := doubted && o.knows(meansChance, sign) && o.judge.frequency(sign) != rarely
	switch {
	case sign.Outcome != site.Refused && (!q.lacksControl || !isTooMany):
		// Limits and errors often pass.
		o.unexplained(x, q, Diagnosis{Verdict: Occasional, ExitNotCleared: q.lacksControl})
	case sign.Lacks != 0 && x.role == noRole:
		// Any number of pages may never have had the text.
		o.unexplained(x, q, Diagnosis{Verdict: Unknown, ExitNotCleared: true})
	case isTooMany, x.role != noRole:
		// So many URLs in a row are not all forbidden, and a blocked group needs no more evidence.
		q.Control = Control{}
		if isTooMany && x.served {
			o.doubtRefusals(r, gatewayapi.Forbids)
		}
		o.confirm(x, q, exitEvent{sign: sign, retryAfter: r.RetryAfter, sent: r.Sent})
	case q.lacksControl && s.LimitsWith(sign, o.now), refusedByChance:
		// Such refusals have passed before.
		o.unexplained(x, q, Diagnosis{Verdict: Occasional})
	case q.erred && x.served:
		// If the site refused the exit, it would probably have refused the control too. The error may be a limit that the request got past.
		o.unexplained(x, q, Diagnosis{Verdict: Occasional})
	case urls > 0:
		// A request was refused that is not doubted, so the exit may still be the cause.
		o.unexplained(x, q, Diagnosis{Verdict: Unknown, ExitNotCleared: !doubted})
	default:
		// Only a request that was refused before is refused again.
		o.unexplained(x, q, Diagnosis{Verdict: Forbidden})
	}
}

// confirm follows the evidence e that x is the cause.
func (o *observation) confirm(x *exit, q *Check, e exitEvent) {
	s := o.site
	e.kind = confirmed
	e.now = o.now
	if e.sign.Outcome == site.Limited && e.sign.HasRetryAfter {
		o.learn(meansLimit, e.sign)
	}
	if e.retryAfter >= longEnd {
		s.history.nextEndTest = o.now.Add(longestPause)
	}
	if e.sign.Outcome == site.Unreachable && x.phase == confirming {
		o.emit(Probe{x.Exit})
	}
	last := len(q.waiting) == 0 || q.waiting[0].Last
	isLimit := e.sign.Outcome == site.Limited || o.knows(meansLimit, e.sign)
	for _, r := range q.waiting {
		if isLimit && r.Sign.Name != e.sign.Name && !o.knows(meansLimit, r.Sign) { // the request got past the limit, which only its control has met
			o.decide(r, o.judge.blame(r, Diagnosis{Verdict: Occasional}))
			continue
		}
		s.Logins.release(r)
		for _, earlier := range r.Earlier {
			if earlier.Sign == r.Sign && earlier.doubtful() { // the same cause is likelier than the URL
				earlier.Verdict = Paused
			}
		}
	}
	o.group(x.Group).comparison.addFailedTest(x.ID, o.now)
	o.move(x, e, ask)
	o.finish(x, q, Diagnosis{Verdict: x.verdict()})
	o.scheduleTests(x, q, last && !o.knows(meansLimit, e.sign))
}

// unexplained ends q without an answer.
func (o *observation) unexplained(x *exit, q *Check, j Diagnosis) {
	e := exitEvent{kind: unexplained, sent: o.now, now: o.now}
	for _, r := range q.waiting {
		if r.Login != 0 && r.Sign.Outcome == site.Limited {
			o.site.Logins.rejected(r, o.moment)
		} else {
			e.retryAfter = r.RetryAfter
		}
	}
	if o.move(x, e, ask) == beginPause {
		j = Diagnosis{Verdict: Paused}
	}
	o.finish(x, q, j)
}

func (o *observation) finish(x *exit, q *Check, j Diagnosis) {
	q.step.Kind = Stop
	for _, r := range q.waiting {
		if j.Verdict == Forbidden {
			o.decide(r, o.judge.blame(r, j))
		} else if r.Verdict == Undecided {
			o.decide(r, j)
		}
	}
	q.waiting = nil
	o.endTrial(x)
}
