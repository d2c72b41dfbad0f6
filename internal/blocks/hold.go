package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// pauses follow each other while an exit is rejected. Some servers extend a block of ten seconds with each request, so one is longer.
var pauses = [...]time.Duration{250 * time.Millisecond, time.Second, 4 * time.Second, 11 * time.Second}

const (
	longestPause = len(pauses) - 1
	// lastingAfter is how long a refusal must last to be a ban, and trialAfter how long a site must be unreachable through every exit
	// before one of them is replaced.
	lastingAfter, trialAfter = 15 * time.Second, 30 * time.Second
	// probeTime is how long other requests wait for the one that tests an exit after its pause.
	probeTime = time.Second
	// After a long pause, so many requests leave with gaps that halve down to shortestGap.
	staggeredRequests, shortestGap = 3, 100 * time.Millisecond
	// holdsPerGroup is after how many paused exits in a row the others of the group pause too, so that a large one does not go on
	// sending to a site that is down.
	holdsPerGroup = 4
	// A banned exit is first tested after lastingAfter, and then after twice as long each time, up to slowestRetest.
	slowestRetest = 2 * time.Minute
)

// pause keeps requests from an exit or a group.
type pause struct {
	// level counts the pauses since the last normal response, and until is when the last one ends.
	level int
	until time.Time
	// probed is until when a request tests the exit, and shared until when another gateway has it paused.
	probed, shared time.Time
	// staggered counts the requests that must still leave one by one after it.
	staggered int
	// confirmed says that a control request has shown the exit to be the cause.
	confirmed bool
}

func (p *pause) end() time.Time { return policy.Later(p.until, policy.Later(p.probed, p.shared)) }

func (s *Site) pauseExit(id string, x *exitState, d time.Duration, now time.Time) {
	if !x.pause.until.After(now) { // requests that are rejected together count once
		x.pause.level++
	}
	x.pause.until = policy.Later(x.pause.until, now.Add(d))
	x.pause.probed = time.Time{}
	if s.held == nil {
		s.held = map[string]*exitState{}
	}
	s.held[id] = x
	s.table.troubled[s] = struct{}{}
}

// NeedsProbe reports whether a request through the exit with that ID and group must be passed to Probe before it is sent. s can be nil.
func (s *Site) NeedsProbe(id, group string) bool {
	if s == nil {
		return false
	}
	g := s.groups[group]
	return s.held[id] != nil || g != nil && g.pause.level > 0
}

// Probe lets one request at a time through an exit or a group whose pause is over. It reports false if another has been quicker.
func (s *Site) Probe(e Exit, now time.Time) bool {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	if x.pause.end().After(now) || g.pause.end().After(now) {
		return false
	}
	for _, p := range [...]*pause{&x.pause, &g.pause} {
		if p.level > 0 {
			p.probed = now.Add(probeTime + s.history.slowest)
		}
	}
	if p := &x.pause; p.level == 0 && p.staggered > 0 {
		p.staggered--
		p.probed = now.Add(shortestGap << p.staggered)
		if p.staggered == 0 {
			delete(s.held, e.ID)
		}
	}
	return true
}

// hold acts on an exit that has been shown to be the cause.
func (s *Site) hold(e Exit, d *Diagnosis, now time.Time) Outcome {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	sign := x.streak.sign
	known := s.signs.of(sign)
	comesAndGoes := sign.Outcome == site.Unreachable && s.history.comesAndGoes(now)
	lasting := sign.Final || now.Sub(known.ban) < memory && !comesAndGoes
	switch {
	case sign.Outcome == site.Failed && g.blocked(): // the trial has shown nothing
		return Outcome{Verdict: Occasional}
	case sign.Outcome == site.Failed: // an overloaded site fails at random, so this never bans
	case g.blocked(), sign.Outcome == site.Refused && (e.Disposable || d.control.Source == None):
		return s.refuse(e, true, now)
	case sign.Outcome == site.Refused && !s.hasWorked(x), sign.Outcome == site.Unreachable && !g.worked:
		return s.refuse(e, lasting, now)
	case lasting:
		return s.ban(e, d, now)
	}
	if x.pause.level == 0 {
		x.pause.level = known.firstPause
	}
	x.pause.confirmed = true
	s.history.trouble.held = sign
	if sign.Outcome == site.Refused {
		s.signs.open(sign).chance = now // while that is open, one more try is worth more than a quick answer
	} else {
		s.holdGroup(g, now)
	}
	s.pauseExit(e.ID, x, pauses[min(x.pause.level, longestPause)], now)
	if sign.Outcome == site.Failed || e.Disposable || d.control.Source == None { // the next request is the test
		return Outcome{Verdict: Held, Drop: e.Disposable && sign.Outcome == site.Unreachable}
	}
	d.stage = testing
	x.diagnosis = d
	return Outcome{Verdict: Held, Next: d.step(Test)}
}

func (s *Site) holdGroup(g *groupState, now time.Time) {
	g.holds++
	g.heldAt = now
	if p := &g.pause; g.holds >= holdsPerGroup && !p.until.After(now) {
		*p = pause{level: p.level + 1, until: now.Add(pauses[min(p.level, longestPause)])}
	}
}

// Retest begins the tests of an exit that was set aside, now that its group has worked. It returns nil if that is not necessary any more.
func (s *Site) Retest(e Exit, control Control, now time.Time) (Step, *Diagnosis) {
	x := s.exit(e.ID, now)
	if x.diagnosis != nil || x.streak.since.IsZero() {
		return Step{}, nil
	}
	d := &Diagnosis{stage: testing, control: control, asFetched: control.Source == Stated}
	x.diagnosis = d
	x.excluded = time.Time{}
	x.streak.count++
	s.pauseExit(e.ID, x, pauses[0], now)
	return d.step(Test), d
}

// Due reports when the next test of d is, and false if d has been given up. s can be nil.
func (s *Site) Due(e Exit, d *Diagnosis) (time.Time, bool) {
	if s == nil || s.exits[e.ID] == nil || s.exits[e.ID].diagnosis != d {
		return time.Time{}, false
	}
	return s.exits[e.ID].pause.until, true
}

// Abandon ends d. The next request through e is the test instead. s can be nil.
func (s *Site) Abandon(e Exit, d *Diagnosis) {
	if _, running := s.Due(e, d); running {
		s.exits[e.ID].diagnosis = nil
	}
}

// hastenTests follows the first normal response after trouble. It has either ended, or is now known to be about some exits only.
func (s *Site) hastenTests(now time.Time) {
	for _, x := range s.held {
		if soon := now.Add(pauses[0]); (x.streak.sign.Outcome == site.Failed || cannotConnect(x.streak.sign)) && x.pause.until.After(soon) {
			x.pause.until = soon
		}
	}
}

func (s *Site) weighTest(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	k := &x.streak
	unreachable := k.sign.Outcome == site.Unreachable
	switch {
	case f.Normal():
		x.pause.until = now
		return s.Normal(e, Response{Static: f.Static, Sent: f.Sent}, now)
	case f.Sent.IsZero(): // the next request is the test
		return Outcome{Opened: true}
	case unreachable && f.Outcome != site.Unreachable: // the site can be reached, so requests can show the rest
		return Outcome{Opened: true}
	}
	rested := f.Sent.Sub(k.last) >= pauses[longestPause]
	conclusive := f.Outcome == site.Refused || f.Outcome == site.Unreachable
	if conclusive {
		s.reject(x, f.Sign, now)
		k.controls++
	}
	// A test proves a firewall only if it was sent after another exit had reached the site.
	lasted, alone := now.Sub(k.since), s.history.reachedSince(k.since, now)
	byChance := unreachable && k.since.Sub(s.signs.of(k.sign).chance) < chanceMemory // a few tests can all be unlucky then
	// Some sites punish a client that has met their limit for a while.
	penalty := k.sign.Outcome == site.Refused && k.since.Sub(s.history.toldToWait) < chanceMemory
	switch {
	case !conclusive || lasted < lastingAfter, (byChance || penalty) && lasted < 4*lastingAfter:
	case f.Outcome == site.Refused && rested, f.Outcome == site.Unreachable && alone && f.Sent.After(s.history.outage.ended) && (rested || f.Sign != site.Reset):
		return s.ban(e, d, now)
	case f.Outcome == site.Unreachable && !alone && lasted >= trialAfter && e.Replaceable && x.worked && s.table.mayTry(s.key.Namespace, e.Group, now):
		o := s.banAndRetest(e, d, false, now)
		o.Trial = true
		return o
	}
	s.pauseExit(e.ID, x, pauses[min(x.pause.level, longestPause)], now)
	x.diagnosis = d
	next := d.step(Test)
	if lasted >= lastingAfter && x.pause.level > len(pauses)+1 || lasted >= 2*lastingAfter {
		next.Kind = TestIfWanted
	}
	next.Elsewhere = f.Outcome == site.Unreachable && !alone && lasted >= outageTime
	return Outcome{Next: next}
}

// ban follows the proof that the site shuts e out for long. Further exits with the same sign are banned without tests.
func (s *Site) ban(e Exit, d *Diagnosis, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	if sign := x.streak.sign; !sign.Final {
		*s.signs.open(sign) = meaning{ban: now}
	}
	x.worked = x.worked || s.group(e.Group, now).worked && d.stage == testing // the group's success has shown that another address helps
	limit := s.learnFromFirewall(&x.streak, now)
	o := s.banAndRetest(e, d, true, now)
	o.Limit = limit
	return o
}

func (s *Site) banAndRetest(e Exit, d *Diagnosis, proven bool, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	d.stage = banned
	d.sign = x.streak.sign
	d.since = x.streak.since
	o := s.refuse(e, proven, now)
	if len(o.Bans) > 0 && d.control.Source != None && !e.Disposable {
		o.Next = d.afterBan(now)
	}
	return o
}

func (d *Diagnosis) afterBan(now time.Time) Step {
	next := d.step(TestAfterBan)
	next.At = now.Add(min(lastingAfter<<min(d.level, 8), slowestRetest))
	d.level++
	return next
}

// Postpone returns the step that follows a TestAfterBan which no request has waited for.
func (d *Diagnosis) Postpone(now time.Time) Step {
	d.level--
	return d.afterBan(now)
}

func (s *Site) weighAfterBan(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	if !f.Normal() || f.Static && !s.guardsStatic && d.sign.Outcome == site.Refused {
		return Outcome{Next: d.afterBan(now)}
	}
	x := s.exit(e.ID, now)
	x.excluded = time.Time{}
	s.signs.open(d.sign).ban = time.Time{} // waiting has helped after all
	if d.sign.Outcome == site.Unreachable {
		s.history.cameBack = now
	}
	o := s.Normal(e, Response{Static: f.Static, Sent: f.Sent}, now)
	o.Lift = true
	return o
}

// release follows a normal response to a request that was sent after the exit's streak began.
func (s *Site) release(e Exit, x *exitState, o *Outcome, now time.Time) {
	k, p := x.streak, x.pause
	x.streak = streak{}
	if k.ended != nil {
		*k.ended = now
	}
	if k.sign.Outcome == site.Unreachable && k.count > 1 {
		s.history.cameBack = now
	}
	if p.level == 0 {
		return
	}
	x.pause = pause{shared: p.shared}
	delete(s.held, e.ID)
	o.Opened = true
	if !p.confirmed {
		return
	}
	o.Limit = s.learnFromHold(&k, p.level, now)
	if o.Limit == nil && p.level > 1 { // no rate spreads the requests that have piled up
		x.pause.staggered = staggeredRequests
		s.held[e.ID] = x
	}
}

// ShareUntil pauses the exit with that ID until then, because another gateway tests it.
func (s *Site) ShareUntil(id string, until, now time.Time) {
	x := s.exit(id, now)
	x.pause.shared = until
	if until.After(now) && !x.suspected() {
		x.diagnosis = nil
		x.pause.until = time.Time{}
	}
}

// IsShared reports whether another gateway tests the exit with that ID. s can be nil.
func (s *Site) IsShared(id string, now time.Time) bool {
	return s != nil && s.exits[id] != nil && s.exits[id].pause.shared.After(now)
}

// cannotConnect reports whether a try with that sign has probably not got as far as the server.
func cannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }

// mayTry reports whether a pool may replace an exit to tell a firewall from an outage, and counts that.
func (t *Table) mayTry(namespace, group string, now time.Time) bool {
	key := Key{namespace, group}
	if now.Sub(t.trials[key]) < gatewayapi.TrialInterval {
		return false
	}
	t.trials[key] = now
	return true
}
