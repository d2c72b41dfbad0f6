package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// served takes a normal response to a client's request.
func (o *observation) served(e *Served) {
	s, x := o.site, o.exit(e.Exit)
	s.history.slowest = e.Slowest
	s.history.servesPages = s.history.servesPages || e.Grade == site.Served && !e.Static
	if e.Grade == site.Served && !IsRobots(e.Path) { // Many hosts refuse everything but their robots.txt.
		s.history.pages++
	}
	o.accept(x, exitEvent{kind: requestServed, sent: e.Sent, now: o.now, has: e.Has}, e.Origin, s.mayServeToAnybody(e))
	if e.Grade == site.Served && !e.Static {
		x.ownRests.end(e.Origin.Principal, e.Sent)
	}

	if s.findings.Note(gatewayapi.RejectsClient).Sign == site.OnlyHTTP2 { // The client has changed its protocol.
		s.findings.Withdraw(gatewayapi.RejectsClient)
	}
	if e.Login != 0 {
		o.servedLogin(&e.Request)
	}
	if e.Grade == site.Served && !e.Origin.NoControls {
		o.offerAsControl(e)
	}

	s.urls.Served(e.url(), e.Sent)
	for _, r := range e.Earlier {
		o.urlWorks(r, e)
	}
}

// offerAsControl passes a page to package controls, and begins any request that it asks for to see
// whether a URL could test an exit later.
func (o *observation) offerAsControl(e *Served) {
	page := controls.Page{
		Path: e.Path, Static: e.Static, Large: e.Large, Had: e.Has, OwnExit: e.OwnExit,
		Origin: e.Origin, Exit: e.Exit, Use: e.Use, BestEffort: e.BestEffort,
	}
	precaution, isNeeded := o.site.controls.Offer(page, o.now)
	if !isNeeded {
		return
	}

	question := isPageUsable
	if precaution.Control.Source == model.FrontPage {
		question = isFrontPageUsable
	}
	o.emit(SendControls{newCheck(question, e.Exit, precaution.Origin, precaution.Control)})
}

// urlWorks follows the success e of a request whose earlier try r was rejected.
func (o *observation) urlWorks(r *RejectedTry, e *Served) {
	s := o.site
	if r.Origin.Site != e.Origin.Site || r.Exit.Group != e.Exit.Group {
		return // A site can forbid a URL to a whole network.
	}

	x, _ := s.records(r.Exit)
	if r.Sign.Outcome == site.Refused {
		o.learn(retryHelps, r.Sign)
		s.findings.ClearDoubt()
	}
	if r.MovedOn && x.phase == suspected {
		o.beginRest(x)
	}
	if r.BlamesRequest || x.phase == working {
		o.counters(r.Sign).URLsWorked++
		o.learn(meansChance, r.Sign)
		s.history.falseRejections.AddRejections(1)
		s.urls.RetryHelped(r.url(), r.Sign)
	}

	keptItsExit := r.Verdict == ProbablyOccasional && !r.explainedLater
	mayBeLogin := r.BlamesRequest || keptItsExit || model.AnnouncesLimit(r.Sign)
	onLogin := r.Login != 0 && mayBeLogin && !o.knows(meansLimit, r.Sign)
	if r.episode == nil || onLogin || e.MayBeTied {
		return
	}
	if mayBeUnusable := r.ExitNotCleared && r.episode.unserved; !mayBeUnusable {
		r.episode.prove(r.Sign)
		o.learnFrom(r.episode)
	}
}

// beforePage is the state of an exit and its group just before a normal response.
type beforePage struct {
	// breakerWasOpen says that the circuit breaker of the exit's group was open.
	breakerWasOpen bool
	// hadWorked says that the exit had had a normal response since its last ban.
	hadWorked bool
	// wasNew says that the exit had neither worked nor been confirmed as the cause of a rejection.
	wasNew bool
	// wasRejected says that the exit was being rejected, and that the served request was sent after
	// its last rejection.
	wasRejected bool
}

// accept takes a normal response through x, whether to a client or to a control request.
func (o *observation) accept(x *exit, e exitEvent, origin Origin, static bool) {
	s, g := o.site, o.group(x.Group)
	if x.phase == banned && e.kind == requestServed && e.sent.Before(x.until) {
		return
	}
	lacksTextAgain := e.kind == requestServed && x.lacks() != 0 && x.lacks() != e.has
	if lacksTextAgain && x.rejectionRun.confirmed { // This is probably the block page, so it shows nothing.
		return
	}

	before := beforePage{
		breakerWasOpen: g.phase == open,
		hadWorked:      x.served,
		wasNew:         !x.served && !x.rejectionRun.confirmed,
		wasRejected:    x.phase > working && !e.sent.Before(x.rejectionRun.last),
	}
	if ep := x.episode; ep != nil && e.sent.Before(ep.last) {
		ep.addPage(e.sent)
	}
	if x.phase == untried {
		g.firstTries.addServed()
	}
	x.noteServed(static)

	outage, endsOutage := o.endOutage(x, e.sent, before)
	if x.phase != working {
		o.move(x, e)
	}

	s.rates.count(&x.meter, e.sent)
	if proxy := s.exits[x.Vendor]; proxy != nil && !proxy.Rotating { // See the event Rotation.
		proxy.noteServed(static)
		proxy.meter.run.Add(e.sent, s.rates.activeSince)
	}

	if g.breaker != (breaker{}) {
		o.moveGroup(x.Exit, memberServed)
	}
	g.refusals = 0
	g.wasPaused = false
	g.frontPageRefused = false
	if static && !s.guardsStatic { // A banned address may get static files too.
		return
	}

	x.events.page = e.sent
	g.served = policy.Later(g.served, e.sent)
	if endsOutage && !before.hadWorked && x.Replaceable {
		g.comparison = o.newComparison(x, outage)
	}
	o.compare(x, g, e.sent, origin)

	switch allWereRejected := before.breakerWasOpen || endsOutage; {
	case allWereRejected && before.wasRejected && !before.wasNew:
		o.cameBack(x.Group)
	case allWereRejected && before.wasNew:
		o.retestLasting(x, origin)
	}
	o.retestQuarantined(g, origin)
}

// endOutage adds a normal response through x to the site's history. If the response ends an outage,
// endOutage returns that outage's kind of rejection.
func (o *observation) endOutage(x *exit, sent time.Time, before beforePage) (outage site.Sign, hasEnded bool) {
	s, h := o.site, &o.site.history
	if h.suspectedOutage.since.IsZero() && sent.Sub(h.last) > idleGap {
		s.rates.activeSince = sent
	}

	// The site was not down if the requests have only waited for other exits, while neither x nor the
	// exit that worked last has failed.
	if !sent.Before(h.suspectedOutage.since) && x.phase == working && !before.breakerWasOpen && s.lastExitWorks() {
		h.suspectedOutage = suspectedOutage{}
	}

	outage = h.served(x.ID, sent, o.now)
	if outage == (site.Sign{}) {
		return outage, false
	}

	if h.maintenance.addOutage(h.outage, outage) {
		// The time without pages would lower the rates that are measured next, and make the site's
		// limit look like an outage that has come at a lower rate.
		s.rates.activeSince = sent
		h.bestUptime = uptime{}
	}

	// The exits of a site that blocks for minutes reopen one by one, so the pages between two outages
	// are a matter of luck. Package pace drops a rate that does not avoid such blocks.
	if ep := x.episode; ep == nil || ep.statedClosure(sent) < pace.LongClosure {
		o.recovered(outage)
	}
	if !before.wasNew { // A new exit would also be served if the others were banned.
		o.note(gatewayapi.Recovered, outage)
	}
	if before.hadWorked && model.LooksAlike(x.rejectionRun.sign, outage) {
		o.counters(outage).Comebacks++
	}
	if before.wasRejected {
		h.reopened = sent
	}
	return outage, true
}

// recovered handles the end of an outage with that kind of rejection. If a lower request rate has not
// delayed the outage, the rate that was learned from earlier outages is revoked. With pace.Comparison
// alone, a site that keeps going down stays paced for longer, and its crawl is clearly slower.
func (o *observation) recovered(sign site.Sign) {
	if isAimedAtClient(sign) || !o.site.history.cameAtLowerRate() {
		return
	}

	o.learn(meansOutage, sign)
	if o.knows(meansLimit, sign) {
		o.revokeLimit(sign, "an outage has come at a lower rate")
	}
}

// cameBack handles the success of an old exit after all exits were rejected together. Whatever
// stopped them has ended, so the time until now does not count towards a ban of the group's other
// exits, and they are tested soon.
func (o *observation) cameBack(group string) {
	for _, x := range o.site.paused {
		run := &x.rejectionRun
		wasUnusableBefore := !x.served && run.confirmed && run.since.Before(o.site.history.outage.began)
		if x.Group != group || x.phase != paused || wasUnusableBefore {
			continue
		}

		if x.served || run.lasting {
			run.restart(o.now)
		}
		testIsHarmless := run.sign.Outcome == site.Failed || model.CannotConnect(run.sign)
		if x.served && testIsHarmless && run.end.IsZero() && x.until.After(o.now) {
			x.endPauseEarly(o.now)
		}
	}
}

// retestLasting follows the success of a new exit after all were rejected together. If the old
// exits are still rejected right now, their addresses may be the reason (comparison.go). The new
// exit waits for the requests that test them, which would show nothing about their addresses once
// it has used up a quota.
func (o *observation) retestLasting(fresh *exit, origin Origin) {
	for _, x := range o.site.paused {
		run := &x.rejectionRun
		mayBeBan := (run.lasting || o.site.isDecisive(run, o.now)) && !run.statesEnd()
		if x.Group != fresh.Group || x.phase != paused || !mayBeBan || x.shared.After(o.now) {
			continue
		}

		fresh.tested = o.now.Add(model.TestTime)
		x.endPauseEarly(o.now)
		x.tested = time.Time{}

		check := o.newTest(x, origin)
		if x.check != nil {
			*check = *x.check
		}
		o.scheduleTests(x, check, true)
		check.step.IfWanted = false
	}
}

// retestQuarantined follows a normal response in g, which shows that another address helps.
func (o *observation) retestQuarantined(g *group, origin Origin) {
	for id := range g.quarantined {
		if x := o.site.exits[id]; x != nil && x.phase == quarantined {
			o.move(x, exitEvent{kind: groupServed, sent: o.now, now: o.now})
			o.scheduleTests(x, o.newTest(x, origin), false)
		}
	}
	clear(g.quarantined)
}

// newTest returns a check whose control requests show whether the exit x is still rejected.
func (m moment) newTest(x *exit, origin Origin) *Check {
	control := m.site.controls.FindForSign(x.rejectionRun.sign, origin, x.Exit, m.now)
	return newCheck(whyRejected, x.Exit, origin, control)
}
