package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// remedy is what could help after a failure.
type remedy uint8

const (
	noRemedy remedy = iota
	// sameExit tries again over a new connection, through any exit that suits.
	sameExit
	// otherExit tries another exit, and moves the session to it if there is one.
	otherExit
	// testTunnelFirst looks for another exit that reaches the site, and moves the session only if there is one. A site that is down
	// therefore moves no session.
	testTunnelFirst
)

// failedTry is a failure with what follows from the state of its request.
type failedTry struct {
	// Event is a copy, because a pointer would move the event of every request to the heap.
	Event
	cause *message.Failure
	blame exits.Blame
	// sent says that the site may have the request, and repeatable that it may get it again.
	sent, repeatable bool
	// spent says that the request has been sent as often as its Site allows, and late that too little time is left for another try.
	spent, late bool
	// unreachable says that an inspected request without a session cannot reach its site, and nothing is known about that.
	unreachable bool
}

// mayBeForged reports whether the try has met a bad certificate at a site that has worked.
func (t *failedTry) mayBeForged() bool { return t.blame == exits.BlameCertificate && t.SiteHasWorked }

func (s *State) afterFailure(e *Event) Action {
	if e.failedAtVia() {
		return s.afterViaFailure(e)
	}
	if e.isVendorsLimit() && !e.wasInterrupted() {
		return afterVendorsLimit(s, e)
	}
	if e.isVendorsRefusal() && !e.wasInterrupted() {
		return afterVendorsRefusal(s, e)
	}
	if s.isBrief(e) {
		return s.afterBriefFailure(e)
	}
	if e.Kind == BrokenOff { // some sites end every response too early, and some clients accept that
		s.blocked.responses++
		s.phase = owingResponse
	}
	if e.Setback.Ordinary {
		return s.afterOrdinary(e)
	}
	if e.Sign.Outcome == site.Unreachable && e.SiteHasWorked && !s.phase.isLast() && !s.BestEffort && !e.PerRequest {
		return s.afterUnreachable(e)
	}
	switch t := s.assess(e); {
	case s.repeatsConnection(&t):
		return s.repeatConnection(&t)
	case s.exploresAfter(&t):
		return s.exploreAfter(&t)
	}
	t := s.describe(e)

	if e.Fault.Cause == transport.TimedOut && t.sent && t.repeatable && s.checksSilence(e.MaxTries) {
		s.slow = true
		s.phase = owingResponse
	}
	wait := s.waitAfter(&t)
	help := s.remedy(&t)
	s.failures.add(&t, help, wait)
	a := Action{Step: Retry}
	switch help {
	case noRemedy:
		a = s.giveUp(e, t.cause)
	case sameExit:
		if t.cause == failure.SiteReset && s.blocked.spent > 1 && !e.SiteHasWorked {
			a.NotBefore = s.resumeAfter(forLimit.after(s.blocked.spent-1), e.Now) // the site may limit by closing connections
		}
	case otherExit:
		if s.failures.exits >= triesPerTier && e.HasDearer && t.blame != exits.BlameCertificate {
			a.next = higherTier
		}
		pause := forRecovery.after(s.blocked.spent - 1)
		if t.unreachable && a.next != higherTier && s.blocked.spent > 1 && e.Now.Add(pause).Before(s.Deadline) {
			a.NotBefore = e.Now.Add(pause)
		}
	case testTunnelFirst:
		s.failures.tunnelTestFor = t.cause
	}
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}

// waitAfter lets the request wait for another exit only if nothing about t suggests that the site is down.
func (s *State) waitAfter(t *failedTry) exits.Wait {
	connectionBroke := t.cause == failure.SiteReset || t.cause == failure.SiteHandshake || t.mayBeForged()
	siteMayWork := connectionBroke || t.blame == exits.BlameProxy || t.blame == exits.BlameNobody
	switch {
	case s.BestEffort:
	case t.blame == exits.BlameRoute, s.inspected() && siteMayWork:
		return exits.WaitIfUntried
	}
	return exits.NoWait
}

// mayCountAtSite reports whether the site may have got the request, or may have turned its connection away.
func (t *failedTry) mayCountAtSite() bool { return t.sent || t.unreachable }

// isFinal reports whether the site may have a request that it must not get again.
func (t *failedTry) isFinal() bool { return t.sent && !t.repeatable }

func (s *State) assess(e *Event) failedTry {
	f := &e.Fault
	t := failedTry{Event: *e, sent: f.Progress >= transport.Sent, late: s.failures.deadline.Sub(e.Now) < s.DialTimeout/3}
	if f.Progress != transport.Answered {
		isSafePlain := s.Repeat == IfUnanswered && !s.inspected()
		t.repeatable = s.Repeat == Always || isSafePlain
	}
	t.cause, t.blame = diagnose(&t, s.inspected())
	if t.blame == exits.BlameRoute && t.repeatable { // any other request may have been sent, because a site can imitate the proxy's response
		t.sent = false
	}
	return t
}

// describe is assess, and counts the try against the Site's maxTries unless the site cannot have been the cause.
func (s *State) describe(e *Event) failedTry {
	t, f := s.assess(e), &e.Fault
	closedWhileIdle := f.Reused && f.Cause != transport.TimedOut
	turnedAway := e.Sign == site.NoConnection || e.Sign == site.Reset
	t.unreachable = turnedAway && !s.inSession() && !s.BestEffort
	t.spent = s.inspected() && t.mayCountAtSite() && !e.Cut && !closedWhileIdle && !s.blocked.spend(e.MaxTries)
	return t
}

// afterUnreachable has control requests find out why a site that has worked cannot be reached.
func (s *State) afterUnreachable(e *Event) Action {
	t := s.assess(e)
	a := Action{Step: AwaitVerdict}
	if t.isFinal() || e.ClientLeft || e.MaxTries == 1 {
		a = s.giveUp(e, t.cause)
	} else {
		s.failures = failures{last: t.cause, wait: exits.WaitForAny}
	}
	a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	a.Cause = t.cause
	return a
}

// remedy says what could help after t. It can correct the blame of t.
func (s *State) remedy(t *failedTry) remedy {
	f := &s.failures
	switch {
	case t.ClientLeft, t.Aborted != nil, t.Fault.Cause == transport.Withheld, t.isFinal(), t.blame == exits.BlameSite, s.Binding == Pinned && t.blame != exits.BlameNobody:
	// Another try is not wanted, not allowed, or would fail in the same way.
	case t.blame == exits.BlameNobody:
		// The connection was stale, or the gateway has cut it.
		if f.mayCutAgain() {
			return sameExit
		}
	case t.blame == exits.BlameID && f.unserved+1 < maxUnserved && !t.late:
		// The vendor may have an exit for another ID.
		return sameExit
	case t.blame == exits.BlameRoute && f.unroutable < maxFree && !t.late && !s.inSession():
		// An exit of the other address family may have a route.
		return sameExit
	case t.cause == failure.SiteReset && s.inSession() && !t.spent:
		// A new connection through the same exit shows whether the proxy has died, and then moves the session.
		t.blame = exits.BlameNobody
		return sameExit
	case s.inspected() && t.mayCountAtSite() && !t.blame.Certain():
		// The site may be the cause, so its maxTries applies.
		if !t.spent && !s.inSession() {
			return otherExit
		}
	case t.mayBeForged() && f.exits+1 < maxForged && !t.late && !s.inSession():
		// Many entries of a list can forge certificates, and their tries do not reach the site.
		return otherExit
	case f.exits+1 >= maxFailedExits, t.late, s.Binding == StrictSession:
		// The request has no exit or no time left.
	case t.OutsideSession && !t.showsBrokenProxy():
		// The exit may still work for the session's own site.
	case !s.inSession(), t.blame.Certain():
		return otherExit
	case !t.sent, t.blame == exits.BlameRoute:
		// A site that is down must move no session.
		return testTunnelFirst
	}
	return noRemedy
}

// add counts t, and notes whether the next try waits for an exit.
func (f *failures) add(t *failedTry, help remedy, wait exits.Wait) {
	f.wait = wait
	f.again = help == otherExit && t.isWorthRepeating()
	f.retry = 0
	if t.unreachable && help == otherExit {
		f.retry = forRecovery.after(f.exits)
	}
	if t.blame == exits.BlameNobody {
		f.stale = true
		if t.Cut {
			f.cuts++
		}
		if t.Cut && t.sent { // the client has been waiting already
			f.last = t.cause
		}
		return
	}
	if t.blame == exits.BlameID {
		f.unserved++
		if help == sameExit {
			return
		}
		t.blame = exits.BlameAllIDs
	}
	f.last = t.cause
	if t.blame == exits.BlameRoute && f.unroutable < maxFree {
		f.unroutable++
	} else {
		f.exits++
	}
}
