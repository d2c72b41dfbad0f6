package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// lastingAfter is how long a refusal must last to be a ban, and trialAfter how long a site must be unreachable through every exit
	// before one of them is replaced.
	lastingAfter, trialAfter = 15 * time.Second, 30 * time.Second
)

// hold acts on an exit that has been shown to be the cause.
func (s *Site) hold(e Exit, d *Diagnosis, now time.Time) Outcome {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	sign := x.streak.sign
	known := s.signs.of(sign)
	comesAndGoes := sign.Outcome == site.Unreachable && s.history.comesAndGoes(now)
	lasting := sign.Final || now.Sub(known.ban) < memory && !comesAndGoes
	untestable := d.control.Source == None && !d.posted
	outlasted := d.posted && x.pause.level > longestPause && now.Sub(x.streak.since) >= s.lastingTime(&x.streak)
	switch {
	case sign.Outcome == site.Failed && g.blocked(): // the trial has shown nothing
		return Outcome{Verdict: Occasional}
	case sign.Outcome == site.Failed: // an overloaded site fails at random, so this never bans
	case g.blocked(), sign.Outcome == site.Refused && (e.Disposable || untestable):
		return s.refuse(e, true, now)
	case sign.Outcome == site.Refused && !s.hasWorked(x), sign.Outcome == site.Unreachable && !g.worked:
		return s.refuse(e, lasting, now)
	case lasting, outlasted && sign.Outcome == site.Refused:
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

// hastenTests follows the first normal response after trouble. It has either ended, or is now known to be about some exits only. Each
// exit gets one early test, because the failures of a single one also count as trouble.
func (s *Site) hastenTests(now time.Time) {
	for _, x := range s.held {
		p, sign := &x.pause, x.streak.sign
		if soon := now.Add(pauses[0]); (sign.Outcome == site.Failed || cannotConnect(sign)) && p.until.After(soon) && !p.hastened {
			p.until = soon
			p.hastened = true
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
	lasted := now.Sub(k.since)
	alone := s.history.reachedSince(k.since, now)
	// The test must have been sent after the other exit had reached the site. A reset may be a block that each request extends.
	firewalled := alone && f.Sent.After(s.history.outage.ended) && (rested || f.Sign != site.Reset)
	switch {
	case !conclusive || lasted < s.lastingTime(k):
	case f.Outcome == site.Refused && rested, f.Outcome == site.Unreachable && firewalled:
		return s.ban(e, d, now)
	case f.Outcome == site.Unreachable && !alone && lasted >= trialAfter && s.mayTry(e, now):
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

// lastingTime returns how long k must last to be a ban.
func (s *Site) lastingTime(k *streak) time.Duration {
	// If connections fail at random, a few tests can all be unlucky. Some sites punish a client for a while that has met their limit.
	byChance := k.sign.Outcome == site.Unreachable && k.since.Sub(s.signs.of(k.sign).chance) < chanceMemory
	penalty := k.sign.Outcome == site.Refused && k.since.Sub(s.history.toldToWait) < chanceMemory
	if byChance || penalty {
		return 4 * lastingAfter
	}
	return lastingAfter
}

// release follows a normal response to a request that was sent after the exit's streak began.
func (s *Site) release(e Exit, x *exitState, o *Outcome, now time.Time) {
	k, p := x.streak, x.pause
	x.streak = streak{}
	if k.posted {
		s.doubted.addAll(k.urls)
	}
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

// cannotConnect reports whether a try with that sign has probably not got as far as the server.
func cannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }
