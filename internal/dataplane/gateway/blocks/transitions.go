package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// unwantedAfter is from when on a paused exit is tested in the background only while requests wait.
	unwantedAfter = 25 * time.Second
	// slowestRetest bounds the time between two tests of a banned exit, which begins at banAfter and grows by as much each time.
	slowestRetest = 2 * time.Minute
)

func (m moment) factsAbout(x *exit, g *group, e exitEvent) exitFacts {
	s, k := m.site, x.streak
	if e.sign != (site.Sign{}) && !k.continuesWith(e.sign) {
		k.since = m.now
	}
	k.sign = cmp.Or(e.sign, k.sign)
	poolMayTry := !traitsOf(k.sign).rareTrials || m.now.Sub(s.table.trials[Key{s.key.Namespace, x.Group}]) >= gatewayapi.TrialInterval
	return exitFacts{
		hasWorked: x.hasWorked(s.guardsStatic), groupHasWorked: g.hasWorked(), groupServed: e.kind == groupServed || g.served.After(k.since),
		disposable: x.Disposable, role: x.role, lastingAfter: s.lastingAfter(&k, m.now), othersServed: s.history.servedBetween(k.since, e.sent),
		endsByItself: s.facts.haveEnded(k.sign, m.now), addressIsKey: m.knows(addressIsKey, k.sign),
		addressIsNotKey: m.knows(addressIsNotKey, k.sign), statesTrueEnds: m.knows(statesTrueEnds, k.sign),
		groupStopped: e.kind != groupServed && g.served.Sub(k.since) < min(s.history.slowest+pauses[0], justBefore),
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
func (o *observation) move(x *exit, e exitEvent, how approach) exitEffect {
	before, f := x.exitState, o.factsAbout(x, o.group(x.Group), e)
	f.approach = how
	next, effect := x.next(e, f)
	x.exitState = next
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
	case setAside:
		o.setAside(x)
	case banned:
		o.ban(x, f, effect == banAsTrial)
	case untried, suspected, confirming:
	}
	if effect == liftBan {
		o.site.facts.forget(addressIsKey, before.streak.sign) // waiting has helped after all
		o.emit(Lift{x.Exit})
	}
	return effect
}

// reopen follows the end of a streak.
func (o *observation) reopen(x *exit, before exitState, e exitEvent) {
	sent := e.sent
	if before.phase == untried {
		return
	}
	if before.streak.rest.count > 0 {
		o.endRest(before.streak.sign)
	}
	if g := o.group(x.Group); g.tried && before.streak.lasting {
		g.tried = false
		o.learn(addressIsNotKey, before.streak.sign)
	}
	hasPagesSinceBan := x.meter.life.count > 0 // a ban resets the meter
	if before.streak.confirmed && before.streak.pauses > 1 && hasPagesSinceBan {
		o.learn(endsByItself, before.streak.sign)
	}
	if before.streak.singledOut > 0 && before.phase != banned && !hasPagesSinceBan { // its tests were unlucky, and so may be those of the others
		o.site.history.reopened = sent
	}
	if before.streak.end.After(sent) { // the end was false, so the next exit may test its own
		o.site.history.nextEndTest = time.Time{}
	}
	if before.streak.sign.NamesEnd && before.streak.pauses > 0 && before.phase != banned {
		o.learn(statesTrueEnds, before.streak.sign)
	}
	if i := before.incident; i != nil && e.kind != exonerated {
		if sent.After(i.last) { // a request that was under way may have arrived before the refusals began
			o.site.doubted.add(i)
		}
		if i.givenBack != (site.Sign{}) {
			o.learn(meansBadURL, i.givenBack)
		}
		i.reopened = sent
		i.together = o.group(x.Group).phase == open
		i.accepted = x.meter.run
		if !i.isProven() && i.hadLongStatedEnd() && announcesLimit(before.streak.sign) {
			i.prove(before.streak.sign)
		}
		o.learnFrom(i)
		if sent.Sub(i.began) >= pace.LongClosure { // the closure would make the next run look slow
			x.meter.run = run{since: sent, afterLimit: i.isProven()}
		}
	}
	o.emit(Wake{})
}

func (o *observation) keepPaused(x *exit, f exitFacts) {
	s, k := o.site, &x.streak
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
	if x.Disposable {
		countsForGroup = !o.group(x.Group).expectsRejectionOf(x)
	}
	if countsForGroup {
		o.moveGroup(x.Exit, memberPaused)
	}
	if x.Disposable && k.confirmed && k.sign.Outcome == site.Unreachable {
		o.emit(Drop{x.Exit})
	}
}

// notePause follows a pause with that sign, which may belong to an outage.
func (s *Site) notePause(sign site.Sign, now time.Time) {
	if t := &s.history.trouble; !t.since.IsZero() || !s.lastExitWorks() {
		t.since = cmp.Or(t.since, now)
		t.paused = sign
	}
}

func (o *observation) setAside(x *exit) {
	g := o.group(x.Group)
	if x.role >= timedTrial {
		o.moveGroup(x.Exit, trialFailed)
	}
	if _, again := g.setAside[x.ID]; !again && !g.expectsRejectionOf(x) {
		o.moveGroup(x.Exit, memberSetAside)
	}
	// New addresses no longer help. Under a limit on all exits, each ban without waiting would otherwise justify the next.
	if x.Replaceable && g.phase == blocked && g.hasWorked() {
		o.site.facts.forget(addressIsKey, x.streak.sign)
	}
	if x.Joined.After(g.boughtAt) {
		o.moveGroup(x.Exit, newcomerRefused)
	}
	if x.Disposable {
		o.emit(Drop{x.Exit})
	} else {
		g.setAside[x.ID] = struct{}{}
	}
}

func (o *observation) ban(x *exit, f exitFacts, trial bool) {
	g, sign := o.group(x.Group), x.streak.sign
	rare := traitsOf(sign).rareTrials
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
	case f.hasWorked && !x.Disposable:
		x.events.ban = o.now
		o.learnOfBan(g, sign)
	}
	if !trial {
		o.tally(sign).bans++
	}
	if !trial && f.hasWorked && !f.flaky {
		o.tally(sign).soundBans++
	}
	if !trial && sign.Outcome == site.Unreachable {
		o.note(gatewayapi.Firewalls, sign)
	} else if !trial {
		o.note(gatewayapi.Bans, sign)
	}
	if limit, punished := x.meter.punishment(x.streak, o.now); punished {
		o.emit(LearnRate{Limit: limit})
	}
	x.meter = exitMeter{}
	if x.Disposable {
		x.apply(exitEvent{kind: excluded, until: o.now.Add(asideTime)})
		o.emit(Drop{x.Exit})
	} else {
		o.emit(ban)
	}
}

// noteTrial follows the ban of e as a trial, by any gateway.
func noteTrial(o *observation, e Exit, sign site.Sign) {
	o.group(e.Group).tried = true
	o.moveGroup(e, trialBought)
	if traitsOf(sign).rareTrials {
		o.site.table.trials[Key{o.site.key.Namespace, e.Group}] = o.now
	}
}

// learnOfBan follows the ban of a member of g that had worked.
func (m moment) learnOfBan(g *group, sign site.Sign) {
	g.tried = false
	m.learn(addressIsKey, sign)
	m.site.facts.forget(addressIsNotKey, sign)
}

// scheduleTests decides who tests x, which has just been paused or banned. Usually that is the next request, because a page costs the site
// no more than a control. q is the check that could do it instead, and last says that the rejected request could not be repeated.
func (o *observation) scheduleTests(x *exit, q *Check, last bool) {
	s, k := o.site, &x.streak
	usable := q.trusted || q.Control.Source > FrontPage
	lastingAfter := s.lastingAfter(k, o.now)
	willEnd := k.namesEnd() || o.knows(statesTrueEnds, k.sign)
	decisive := lastingAfter > 0 && x.until.Sub(k.since) >= lastingAfter && !willEnd
	// A cache can serve a page to a banned address, and a request that times out would wait too long for its next try.
	mayBeCached := k.sign.Outcome == site.Refused && !o.knows(meansLimit, k.sign)
	requestWillNotDo := decisive || mayBeCached || k.sign == site.Timeout || last
	running := x.check == q
	pauseNeedsControl := x.phase == paused && requestWillNotDo && k.end.Sub(o.now) <= longestPause
	needsControl := x.phase == banned || pauseNeedsControl
	if !usable || !needsControl || x.Disposable {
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
		q.step.At = o.now.Add(min(banAfter*time.Duration(q.retests+1), slowestRetest))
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
		q.step.At = o.now.Add(banAfter)
		return
	case x != nil && x.check == q:
		x.apply(exitEvent{kind: testLeftToRequest})
		o.emit(Wake{})
	}
	q.step.Kind = Stop
}
