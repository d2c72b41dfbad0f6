package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// This file carries out what follows from the transition of an exit for its group and its site.

const (
	// unwantedAfter is after how long the gateway sends control requests to test a paused exit only
	// while clients' requests wait. Otherwise they would go on after the crawl has ended.
	unwantedAfter = 25 * time.Second
	// slowestRetest bounds the time between two control requests that test whether a banned exit
	// works again. That time begins at model.BanAfter, and grows by as much with each test.
	slowestRetest = 2 * time.Minute
)

// factsAbout collects what the transition of x, whose group is g, needs to know for the event e.
func (m moment) factsAbout(x *exit, g *group, e exitEvent) exitFacts {
	s, run := m.site, x.rejectionRun
	if e.sign != (site.Sign{}) && !run.continuesWith(e.sign) {
		run.since = m.now
	}
	run.sign = cmp.Or(e.sign, run.sign)

	sinceTrial := m.now.Sub(s.table.trials[s.trialKey(x.Group)])
	poolMayTry := !model.TraitsOf(run.sign).RareTrials || sinceTrial >= gatewayapi.TrialInterval
	lastPageWasUnderWay := g.served.Sub(run.since) < min(s.history.slowest+model.ShortestPause, justBefore)

	return exitFacts{
		hasWorked: x.hasWorked(s.guardsStatic),
		rotating:  x.Rotating,
		flaky:     x.Flaky,
		role:      x.role,

		groupHasWorked:   g.hasWorked(),
		groupServed:      e.kind == groupServed || g.served.After(run.since),
		groupStopped:     e.kind != groupServed && lastPageWasUnderWay,
		othersServed:     s.history.servedBetween(run.since, e.sent),
		awaitsComparison: g.comparison.isUnderWay(m.now),
		buysInVain:       x.Replaceable && s.NeedsNoExit,
		banOnlyHarms:     s.banOnlyHarms(x, run.sign),
		groupIsBlocked:   g.phase == blocked,
		mayTry:           x.Replaceable && poolMayTry && g.phase != blocked && !g.nextPurchase.After(m.now),

		lastingAfter: s.lastingAfter(&run, m.now),
		reopened:     s.history.reopened,

		endsByItself:   s.facts.haveEnded(run.sign, m.now),
		statesTrueEnds: m.knows(statesTrueEnds, run.sign),
		bansByAddress:  m.knows(bansByAddress, run.sign),
		ignoresAddress: m.knows(ignoresAddress, run.sign),
		meansBadURL:    m.knows(meansBadURL, run.sign),
	}
}

// trialKey returns the key of a group in Table.trials.
func (s *Site) trialKey(group string) Key { return Key{Namespace: s.key.Namespace, Site: group} }

// move passes e to the state machine of x, and records what follows for the exit's group and site.
// It leaves control requests to the caller.
func (o *observation) move(x *exit, e exitEvent) exitEffect {
	before, f := x.exitState, o.factsAbout(x, o.group(x.Group), e)
	next := x.next(e, f)
	x.exitState = next.exitState
	o.traceRules(x, &next)
	if !x.hasMovedFrom(before) {
		return next.effect
	}

	o.traceExit(x, e)
	if before.phase == working && x.phase != untried {
		o.site.rates.addRejection(&x.meter, e.sent)
	}
	x.tested = time.Time{}
	if x.phase != confirming { // Other gateways must leave the exit alone even while a control request tests it.
		delete(o.site.paused, x.ID)
	}

	switch x.phase {
	case working:
		o.reopen(x, before, e)
	case paused:
		o.keepPaused(x, f)
	case quarantined:
		o.quarantine(x)
	case banned:
		o.ban(x, f, next.effect == banAsTrial)
	case untried, suspected, confirming:
	}

	if next.effect == liftBan {
		o.site.facts.forget(bansByAddress, before.rejectionRun.sign) // Waiting has helped after all.
		o.emit(Lift{x.Exit})
	}
	return next.effect
}

// reopen handles an exit that works again after a run of rejections. before is the state of x
// during those rejections.
func (o *observation) reopen(x *exit, before exitState, e exitEvent) {
	if before.phase == untried {
		return
	}

	run, h := &before.rejectionRun, &o.site.history
	if run.rest.count > 0 {
		o.endRest(run.sign)
	}
	if run.rest.count > 0 || run.lasting || before.phase == banned {
		o.noteTreatment(x, false)
	}
	if g := o.group(x.Group); g.tried && run.lasting {
		g.tried = false
		o.learn(ignoresAddress, run.sign)
	}

	hasPagesSinceBan := x.meter.life.Count > 0 // A ban resets the meter.
	if run.confirmed && run.pauses > 1 && hasPagesSinceBan {
		o.learn(endsByItself, run.sign)
	}
	if run.singledOut > 0 && before.phase != banned && !hasPagesSinceBan {
		h.reopened = e.sent // The requests that tested this exit were unlucky, as may be those for other exits.
	}

	if run.end.After(e.sent) { // The stated end was false, so the next exit may test its own end.
		h.nextEndTest = time.Time{}
	}
	if run.sign.HasRetryAfter && run.pauses > 0 && before.phase != banned {
		o.learn(statesTrueEnds, run.sign)
	}

	if before.episode != nil && e.kind != exonerated {
		o.endEpisode(x, before.episode, run, e.sent)
	}
	o.emit(Wake{})
}

// endEpisode follows the first page of x after the episode ep, which had that run of rejections.
// The page was requested at the time sent.
func (o *observation) endEpisode(x *exit, ep *episode, run *rejectionRun, sent time.Time) {
	// A request that was under way may have reached the site before the refusals began.
	if ep.lacksControl && sent.After(ep.last) {
		o.site.urls.Doubt(ep.urls)
	}
	if ep.gaveUp != (site.Sign{}) {
		o.learn(meansBadURL, ep.gaveUp)
	}

	ep.reopened = sent
	ep.together = o.group(x.Group).phase == open
	ep.accepted = x.meter.run
	if run.pauses > 0 {
		ep.waited = ep.statedClosure(sent)
	}
	if ep.waited >= model.OutageTime {
		ep.lagging = o.site.endPeriod(ep)
	}

	// After so long, the rejected requests have usually been given up, so that none of them can show
	// that its URL works.
	if !ep.isProven() && ep.waited >= pace.LongClosure {
		ep.prove(run.sign)
	}
	o.learnFrom(ep)

	if sent.Sub(ep.began) >= pace.LongClosure { // The time without pages would lower the rate that is measured next.
		x.meter.run = model.PageRun{Since: sent, AfterLimit: ep.isProven()}
	}
}

// keepPaused records what follows for the group and the site from each new pause of x.
func (o *observation) keepPaused(x *exit, f exitFacts) {
	s, run := o.site, &x.rejectionRun
	s.paused[x.ID] = x
	s.table.troubled[s] = struct{}{}
	s.notePause(run.sign, o.now)
	o.group(x.Group).wasPaused = true
	o.group(x.Group).comparison.addPause(x, o.now)

	if run.confirmed && o.mayRest(x, run.sign) {
		o.beginRest(x)
	} else if run.confirmed && run.isLastingRefusal() {
		o.noteTreatment(x, true)
	}

	// An exit that has never worked, unlike its group, says nothing about the other members.
	unusable := !x.served && f.groupHasWorked
	countsForGroup := !unusable && x.GroupSize > smallGroup
	if x.Rotating {
		countsForGroup = !o.group(x.Group).expectsRejectionOf(x)
	}
	if countsForGroup {
		o.moveGroup(x.Exit, memberPaused)
	}

	if x.Rotating && run.confirmed && run.sign.Outcome == site.Unreachable {
		o.emit(Drop{x.Exit})
	}
}

// notePause follows a pause for that kind of rejection, which may belong to an outage.
func (s *Site) notePause(sign site.Sign, now time.Time) {
	outage := &s.history.suspectedOutage
	if outage.since.IsZero() && s.lastExitWorks() {
		return
	}

	outage.since = cmp.Or(outage.since, now)
	outage.paused = sign
	// A site that has never served may accept only a few addresses, which the requests must find.
	if s.history.hasServed() && now.Sub(outage.since) >= longOutage {
		outage.tests.begin(now)
	}
}

// quarantine counts x, which has just been quarantined, towards blocking its group.
func (o *observation) quarantine(x *exit) {
	g := o.group(x.Group)
	if x.role >= timedTrial {
		o.moveGroup(x.Exit, trialFailed)
	}
	if _, again := g.quarantined[x.ID]; !again && !g.expectsRejectionOf(x) {
		o.moveGroup(x.Exit, memberQuarantined)
	}

	// New addresses no longer help. Under a limit on all exits together, each immediate ban would
	// otherwise justify the next.
	if x.Replaceable && g.phase == blocked && g.hasWorked() {
		o.site.facts.forget(bansByAddress, x.rejectionRun.sign)
	}
	if x.Joined.After(g.boughtAt) {
		o.moveGroup(x.Exit, newcomerRefused)
	}

	if x.Rotating {
		o.emit(Drop{x.Exit})
	} else {
		g.quarantined[x.ID] = struct{}{}
	}
}

// ban takes x, which has just been banned, out of use, and records what the ban shows.
func (o *observation) ban(x *exit, f exitFacts, trial bool) {
	g, sign := o.group(x.Group), x.rejectionRun.sign
	rare := model.TraitsOf(sign).RareTrials
	ban := Ban{Exit: x.Exit, Trial: trial && rare}
	if trial && !rare {
		ban.TrialAfter = g.waitedForTrial(o.now)
	}

	switch {
	case x.role >= timedTrial:
		o.moveGroup(x.Exit, trialFailed)
	case trial:
		x.events.trial = o.now
		o.noteTrial(x.Exit, sign)
	case f.hasWorked && !x.Rotating:
		x.events.ban = o.now
		o.learnOfBan(g, sign)
	}
	if !trial {
		o.noteBan(sign, f.hasWorked && !f.flaky)
		o.noteTreatment(x, true)
	}

	if limit, punished := x.meter.punishment(x.rejectionRun, o.now); punished {
		o.emit(LearnRate{Limit: limit})
	}
	x.meter = exitMeter{}

	if x.Rotating {
		x.excludeUntil(o.now.Add(quarantineTime))
		o.emit(Drop{x.Exit})
	} else {
		o.emit(ban)
	}
}

// noteBan records a ban for the reports to the operator. isSound says that the exit had worked, and
// that its group's connections are reliable.
func (m moment) noteBan(sign site.Sign, isSound bool) {
	m.counters(sign).Bans++
	if isSound {
		m.counters(sign).SoundBans++
	}

	if sign.Outcome == site.Unreachable {
		m.note(gatewayapi.Firewalls, sign)
	} else {
		m.note(gatewayapi.Bans, sign)
	}
}

// noteTrial is called after any gateway has banned e to see whether a new address helps.
func (o *observation) noteTrial(e Exit, sign site.Sign) {
	o.group(e.Group).tried = true
	o.moveGroup(e, trialBought)
	if model.TraitsOf(sign).RareTrials {
		o.site.table.trials[o.site.trialKey(e.Group)] = o.now
	}
}

// learnOfBan follows the ban of a member of g that had worked.
func (m moment) learnOfBan(g *group, sign site.Sign) {
	g.tried = false
	m.learn(bansByAddress, sign)
	m.site.facts.forget(ignoresAddress, sign)
}

// scheduleTests decides which request tests whether x, which has just been paused or banned, works
// again. Usually that is the next client request, because a page costs the site no more than a
// control request. check is the one that could test x instead, and lacksTester says that the
// rejected request could not be repeated, or is unfit for the test.
func (o *observation) scheduleTests(x *exit, check *Check, lacksTester bool) {
	run := &x.rejectionRun
	lastingAfter := o.site.lastingAfter(run, o.now)
	willEnd := run.statesEnd() || o.knows(statesTrueEnds, run.sign)
	mayDecideBan := lastingAfter > 0 && x.until.Sub(run.since) >= lastingAfter && !willEnd

	// A cache can serve a page to a banned address, and a request that times out would wait too long
	// for its next try.
	mayBeCached := run.sign.Outcome == site.Refused && !o.knows(meansLimit, run.sign)
	requestWillNotDo := mayDecideBan || mayBeCached || run.sign == site.Timeout || lacksTester
	pauseNeedsControl := x.phase == paused && requestWillNotDo && run.end.Sub(o.now) <= model.LongestPause
	needsControl := x.phase == banned || pauseNeedsControl
	hasControl := check.trusted && !o.mayBeNewErrorPage(x, check) || check.Control.Source > model.FrontPage
	if !hasControl || !needsControl || x.Rotating {
		x.leaveTestToRequest()
		check.step.Kind = Stop
		return
	}

	isRunning := x.check == check
	x.leaveTestToCheck(check)
	check.question = whyRejected
	check.step.Kind = Test
	check.step.Elsewhere = mayDecideBan && x.phase == paused
	check.step.IfWanted = o.now.Sub(run.since) >= unwantedAfter || run.rest.ends.After(o.now)
	if x.phase == banned {
		check.step.AfterBan = true
		check.step.IfWanted = true
		check.step.At = o.now.Add(min(model.BanAfter*time.Duration(check.retests+1), slowestRetest))
		check.retests++
	}

	if !isRunning {
		o.emit(SendControls{check})
	}
}

// skipTest puts off the control request that tests a banned exit. It leaves the test of any other
// exit to the exit's next request.
func (o *observation) skipTest(e TestSkipped) {
	check := e.Check
	if e.Later && check.step.AfterBan {
		check.step.At = o.now.Add(model.BanAfter)
		return
	}

	if x := o.site.exits[check.Exit.ID]; x != nil && x.check == check {
		x.leaveTestToRequest()
		o.emit(Wake{})
	}
	check.step.Kind = Stop
}
