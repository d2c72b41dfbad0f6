package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

const (
	// unwantedAfter is from when on a paused exit is tested in the background only while requests wait.
	unwantedAfter = 25 * time.Second
	// slowestRetest bounds the time between two tests of a banned exit, which begins at banAfter and grows by as much each time.
	slowestRetest = 2 * time.Minute
)

func (m moment) factsAbout(x *exit, g *group, e exitEvent) exitFacts {
	s, k := m.site, x.rejectionRun
	if e.sign != (site.Sign{}) && !k.continuesWith(e.sign) {
		k.since = m.now
	}
	k.sign = cmp.Or(e.sign, k.sign)
	poolMayTry := !model.TraitsOf(k.sign).RareTrials || m.now.Sub(s.table.trials[Key{s.key.Namespace, x.Group}]) >= gatewayapi.TrialInterval
	return exitFacts{
		hasWorked: x.hasWorked(s.guardsStatic), groupHasWorked: g.hasWorked(), groupServed: e.kind == groupServed || g.served.After(k.since),
		rotating: x.Rotating, role: x.role, lastingAfter: s.lastingAfter(&k, m.now), othersServed: s.history.servedBetween(k.since, e.sent),
		endsByItself: s.facts.haveEnded(k.sign, m.now), bansByAddress: m.knows(bansByAddress, k.sign),
		ignoresAddress: m.knows(ignoresAddress, k.sign), statesTrueEnds: m.knows(statesTrueEnds, k.sign),
		groupStopped: e.kind != groupServed && g.served.Sub(k.since) < min(s.history.slowest+model.ShortestPause, justBefore),
		mayTry:       x.Replaceable && poolMayTry && g.phase != blocked && !g.nextPurchase.After(m.now),
		buysInVain:   x.Replaceable && s.NeedsNoExit,
		banOnlyHarms: s.banOnlyHarms(x, k.sign),
		meansBadURL:  m.knows(meansBadURL, k.sign),
		flaky:        x.Flaky,
		reopened:     s.history.reopened,

		awaitsComparison: g.comparison.isUnderWay(m.now),
	}
}

// move passes e to the state machine of x, and records what follows for the exit's group and site. Control requests are left to the caller.
func (o *observation) move(x *exit, e exitEvent) exitEffect {
	before, f := x.exitState, o.factsAbout(x, o.group(x.Group), e)
	next, effect := x.next(e, f)
	x.exitState = next
	o.traceSanction(x)
	if !next.hasMovedFrom(before) {
		return effect
	}
	o.traceExit(x, e)
	x.tested = time.Time{}
	if next.phase != confirming { // other gateways must leave the exit alone during its test too
		delete(o.site.paused, x.ID)
	}
	switch next.phase {
	case working:
		o.reopen(x, before, e)
	case paused:
		o.keepPaused(x, f)
	case quarantined:
		o.quarantine(x)
	case banned:
		o.ban(x, f, effect == banAsTrial)
	case untried, suspected, confirming:
	}
	if effect == liftBan {
		o.site.facts.forget(bansByAddress, before.rejectionRun.sign) // waiting has helped after all
		o.emit(Lift{x.Exit})
	}
	return effect
}

// reopen follows the end of a rejection run.
func (o *observation) reopen(x *exit, before exitState, e exitEvent) {
	sent := e.sent
	if before.phase == untried {
		return
	}
	if before.rejectionRun.rest.count > 0 {
		o.endRest(before.rejectionRun.sign)
	}
	if g := o.group(x.Group); g.tried && before.rejectionRun.lasting {
		g.tried = false
		o.learn(ignoresAddress, before.rejectionRun.sign)
	}
	hasPagesSinceBan := x.meter.life.count > 0 // a ban resets the meter
	if before.rejectionRun.confirmed && before.rejectionRun.pauses > 1 && hasPagesSinceBan {
		o.learn(endsByItself, before.rejectionRun.sign)
	}
	if before.rejectionRun.singledOut > 0 && before.phase != banned && !hasPagesSinceBan { // its tests were unlucky, and so may be those of the others
		o.site.history.reopened = sent
	}
	if before.rejectionRun.end.After(sent) { // the end was false, so the next exit may test its own
		o.site.history.nextEndTest = time.Time{}
	}
	if before.rejectionRun.sign.HasRetryAfter && before.rejectionRun.pauses > 0 && before.phase != banned {
		o.learn(statesTrueEnds, before.rejectionRun.sign)
	}
	if i := before.episode; i != nil && e.kind != exonerated {
		if sent.After(i.last) { // a request that was under way may have arrived before the refusals began
			o.site.doubted.add(i)
		}
		if i.gaveUp != (site.Sign{}) {
			o.learn(meansBadURL, i.gaveUp)
		}
		i.reopened = sent
		i.together = o.group(x.Group).phase == open
		i.accepted = x.meter.run
		if !i.isProven() && i.hadLongStatedEnd() && model.AnnouncesLimit(before.rejectionRun.sign) {
			i.prove(before.rejectionRun.sign)
		}
		o.learnFrom(i)
		if sent.Sub(i.began) >= pace.LongClosure { // the closure would make the next run look slow
			x.meter.run = pageRun{since: sent, afterLimit: i.isProven()}
		}
	}
	o.emit(Wake{})
}

func (o *observation) keepPaused(x *exit, f exitFacts) {
	s, k := o.site, &x.rejectionRun
	s.paused[x.ID] = x
	s.table.troubled[s] = struct{}{}
	s.notePause(k.sign, o.now)
	o.group(x.Group).comparison.addPause(x, o.now)
	if k.confirmed && o.mayRest(x, k.sign) {
		o.beginRest(x)
	}
	// An exit that has never worked, unlike its group, says nothing about the others.
	unusable := !x.served && f.groupHasWorked
	countsForGroup := !unusable && x.GroupSize > smallGroup
	if x.Rotating {
		countsForGroup = !o.group(x.Group).expectsRejectionOf(x)
	}
	if countsForGroup {
		o.moveGroup(x.Exit, memberPaused)
	}
	if x.Rotating && k.confirmed && k.sign.Outcome == site.Unreachable {
		o.emit(Drop{x.Exit})
	}
}

// notePause follows a pause with that sign, which may belong to an outage.
func (s *Site) notePause(sign site.Sign, now time.Time) {
	if t := &s.history.suspectedOutage; !t.since.IsZero() || !s.lastExitWorks() {
		t.since = cmp.Or(t.since, now)
		t.paused = sign
	}
}

func (o *observation) quarantine(x *exit) {
	g := o.group(x.Group)
	if x.role >= timedTrial {
		o.moveGroup(x.Exit, trialFailed)
	}
	if _, again := g.quarantined[x.ID]; !again && !g.expectsRejectionOf(x) {
		o.moveGroup(x.Exit, memberQuarantined)
	}
	// New addresses no longer help. Under a limit on all exits, each ban without waiting would otherwise justify the next.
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
		noteTrial(o, x.Exit, sign)
	case f.hasWorked && !x.Rotating:
		x.events.ban = o.now
		o.learnOfBan(g, sign)
	}
	if !trial {
		o.counters(sign).bans++
	}
	if !trial && f.hasWorked && !f.flaky {
		o.counters(sign).soundBans++
	}
	if !trial && sign.Outcome == site.Unreachable {
		o.note(gatewayapi.Firewalls, sign)
	} else if !trial {
		o.note(gatewayapi.Bans, sign)
	}
	if limit, punished := x.meter.punishment(x.rejectionRun, o.now); punished {
		o.emit(LearnRate{Limit: limit})
	}
	x.meter = exitMeter{}
	if x.Rotating {
		x.apply(exitEvent{kind: excluded, until: o.now.Add(quarantineTime)})
		o.emit(Drop{x.Exit})
	} else {
		o.emit(ban)
	}
}

// noteTrial follows the ban of e as a trial, by any gateway.
func noteTrial(o *observation, e Exit, sign site.Sign) {
	o.group(e.Group).tried = true
	o.moveGroup(e, trialBought)
	if model.TraitsOf(sign).RareTrials {
		o.site.table.trials[Key{o.site.key.Namespace, e.Group}] = o.now
	}
}

// learnOfBan follows the ban of a member of g that had worked.
func (m moment) learnOfBan(g *group, sign site.Sign) {
	g.tried = false
	m.learn(bansByAddress, sign)
	m.site.facts.forget(ignoresAddress, sign)
}

// scheduleTests decides who tests x, which has just been paused or banned. Usually that is the next request, because a page costs the site
// no more than a control. q is the check that could do it instead, and last says that the rejected request could not be repeated.
func (o *observation) scheduleTests(x *exit, q *Check, last bool) {
	s, k := o.site, &x.rejectionRun
	usable := q.trusted || q.Control.Source > model.FrontPage
	lastingAfter := s.lastingAfter(k, o.now)
	willEnd := k.namesEnd() || o.knows(statesTrueEnds, k.sign)
	decisive := lastingAfter > 0 && x.until.Sub(k.since) >= lastingAfter && !willEnd
	// A cache can serve a page to a banned address, and a request that times out would wait too long for its next try.
	mayBeCached := k.sign.Outcome == site.Refused && !o.knows(meansLimit, k.sign)
	requestWillNotDo := decisive || mayBeCached || k.sign == site.Timeout || last
	running := x.check == q
	pauseNeedsControl := x.phase == paused && requestWillNotDo && k.end.Sub(o.now) <= model.LongestPause
	needsControl := x.phase == banned || pauseNeedsControl
	if !usable || !needsControl || x.Rotating {
		x.apply(exitEvent{kind: testLeftToRequest})
		q.step.Kind = Stop
		return
	}
	x.apply(exitEvent{kind: testLeftToCheck, check: q})
	q.question = whyRejected
	q.step.Kind = Test
	q.step.Elsewhere = decisive && x.phase == paused
	q.step.IfWanted = o.now.Sub(k.since) >= unwantedAfter || k.rest.ends.After(o.now)
	if x.phase == banned {
		q.step.AfterBan = true
		q.step.IfWanted = true
		q.step.At = o.now.Add(min(model.BanAfter*time.Duration(q.retests+1), slowestRetest))
		q.retests++
	}
	if !running {
		o.emit(SendControls{q})
	}
}

func (o *observation) skipTest(e TestSkipped) {
	q := e.Check
	x := o.site.exits[q.Exit.ID]
	switch {
	case e.Later && q.step.AfterBan:
		q.step.At = o.now.Add(model.BanAfter)
		return
	case x != nil && x.check == q:
		x.apply(exitEvent{kind: testLeftToRequest})
		o.emit(Wake{})
	}
	q.step.Kind = Stop
}
