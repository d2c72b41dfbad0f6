package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// remedy is the kind of retry that could help after a failed try.
type remedy uint8

const (
	noRemedy remedy = iota
	// sameExit tries again over a new connection. Any suitable exit may be used, including the exit
	// that has just failed.
	sameExit
	// otherExit tries another exit. If the request has a session, the session moves to that exit.
	otherExit
	// testTunnelFirst looks for another exit that reaches the site, and moves the session only if
	// such an exit is found. A site that is down therefore moves no session.
	testTunnelFirst
)

// failedTry is the event of a failed try, together with the conclusions that depend on the state of
// its request.
type failedTry struct {
	// Event is a copy, because a pointer would move the event of every request to the heap.
	Event
	cause *message.Failure
	blame exits.Blame
	// sent says that the site may have received the request.
	sent bool
	// repeatable says that the request may be sent again even if the site has received it.
	repeatable bool
	// spent says that the request has been sent as often as its Site allows.
	spent bool
	// late says that too little time is left for another try.
	late bool
	// unreachable says that the site may have turned the try's connection away: the connection
	// could not be opened, or was reset. It is set only for an inspected request that has no
	// session and is not BestEffort.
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
	if e.Kind == BrokenOff {
		// Some sites end every response too early, and some clients accept that, so the client is
		// still owed a response.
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
	help, rule := s.remedy(&t)
	s.failures.add(&t, help, wait)
	a := Action{Step: Retry, Rule: rule}
	switch help {
	case noRemedy:
		a = s.giveUp(e, rule, t.cause)
	case sameExit:
		if t.cause == failure.SiteReset && s.blocked.spent > 1 && !e.SiteHasWorked {
			// The site may enforce a rate limit by closing connections, so the retry is delayed.
			a.NotBefore = s.resumeAfter(forLimit.After(s.blocked.spent-1), e.Now)
		}
	case otherExit:
		if s.failures.exits >= triesPerTier && e.HasDearer && t.blame != exits.BlameCertificate {
			a.Rule = retryTierFailed
			a.next = higherTier
		}
		pause := forRecovery.After(s.blocked.spent - 1)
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

// waitAfter says whether the request waits for another exit after the failed try t. It waits only
// if nothing about t suggests that the site is down.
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

// mayCountAtSite reports whether the site may have got the request, or may have turned its
// connection away.
func (t *failedTry) mayCountAtSite() bool { return t.sent || t.unreachable }

// isFinal reports whether a retry is ruled out because the site may have received the request, and
// the request must not be sent twice.
func (t *failedTry) isFinal() bool { return t.sent && !t.repeatable }

func (s *State) assess(e *Event) failedTry {
	f := &e.Fault
	t := failedTry{
		Event: *e,
		sent:  f.Progress >= transport.Sent,
		late:  s.failures.deadline.Sub(e.Now) < s.DialTimeout/3,
	}
	if f.Progress != transport.Answered {
		isSafePlain := s.Repeat == IfUnanswered && !s.inspected()
		t.repeatable = s.Repeat == Always || isSafePlain
	}

	t.cause, t.blame = diagnose(&t, s.inspected())
	if t.blame == exits.BlameRoute && t.repeatable {
		// Only a repeatable request is treated as not sent. Any other request may have reached the
		// site, because a site can imitate the proxy's error response.
		t.sent = false
	}
	return t
}

// describe returns the same assessment of a failed try as assess. It also counts the try against
// the Site's maxTries, unless the site cannot have been the cause.
func (s *State) describe(e *Event) failedTry {
	t, f := s.assess(e), &e.Fault
	closedWhileIdle := f.Reused && f.Cause != transport.TimedOut
	turnedAway := e.Sign == site.NoConnection || e.Sign == site.Reset
	t.unreachable = turnedAway && !s.inSession() && !s.BestEffort
	t.spent = s.inspected() && t.mayCountAtSite() && !e.Cut && !closedWhileIdle && !s.blocked.spend(e.MaxTries)
	return t
}

// afterUnreachable handles a failure to reach a site that has worked before. It asks for control
// requests, which find out the cause.
func (s *State) afterUnreachable(e *Event) Action {
	t := s.assess(e)
	a := Action{Step: AwaitVerdict}
	switch {
	case t.isFinal():
		a = s.giveUp(e, stopNotRepeatable, t.cause)
	case e.ClientLeft:
		a = s.giveUp(e, stopClientLeft, t.cause)
	case e.MaxTries == 1:
		a = s.giveUp(e, stopNoTriesLeft, t.cause)
	default:
		s.failures = failures{last: t.cause, wait: exits.WaitForAny}
	}

	a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	a.Cause = t.cause
	return a
}

// remedy returns the kind of retry that could help after the failed try t, and the rule that says
// so. It may also correct t.blame.
func (s *State) remedy(t *failedTry) (remedy, Rule) {
	f := &s.failures
	switch {
	case t.ClientLeft:
		return noRemedy, stopClientLeft
	case t.Aborted != nil:
		return noRemedy, stopAborted
	case t.Fault.Cause == transport.Withheld:
		return noRemedy, stopNotSent
	case t.isFinal():
		return noRemedy, stopNotRepeatable
	case t.blame == exits.BlameSite:
		return noRemedy, stopSiteFault
	case s.Binding == Pinned && t.blame != exits.BlameNobody:
		return noRemedy, stopPinned
	case t.blame == exits.BlameNobody:
		// An idle connection turned out to be closed, or the gateway itself has aborted the try.
		if f.mayCutAgain() {
			return sameExit, retryNewConnection
		}
		return noRemedy, stopCutTooOften
	case t.blame == exits.BlameID && f.unserved+1 < maxUnserved && !t.late:
		// The vendor may have an exit for another ID.
		return sameExit, retryOtherID
	case t.blame == exits.BlameRoute && f.unroutable < maxFree && !t.late && !s.inSession():
		// An exit of the other address family may have a route.
		return sameExit, retryNoRoute
	case t.cause == failure.SiteReset && s.inSession() && !t.spent:
		// The try is repeated on a new connection through the same exit. That connection shows
		// whether the proxy has died, and if so moves the session.
		t.blame = exits.BlameNobody
		return sameExit, retrySessionWasReset
	case s.inspected() && t.mayCountAtSite() && !t.blame.Certain():
		// The site may be the cause, so the Site's maxTries limits the retries.
		if t.spent {
			return noRemedy, stopNoTriesLeft
		}
		if s.inSession() {
			return noRemedy, stopKeepsExit
		}
		return otherExit, retrySiteMayHaveFailed
	case t.mayBeForged() && f.exits+1 < maxForged && !t.late && !s.inSession():
		// In a proxy list, many proxies may forge certificates. Tries through them do not reach the
		// site, so more exits are tried.
		return otherExit, retryForgedCertificate
	case f.exits+1 >= maxFailedExits:
		return noRemedy, stopFailedExits
	case t.late:
		return noRemedy, stopConnectTime
	case s.Binding == StrictSession:
		return noRemedy, stopStrictSession
	case t.OutsideSession && !t.showsBrokenProxy():
		// The request is for a host outside the session's site, and the exit may still work for the
		// session's own site.
	case !s.inSession(), t.blame.Certain():
		return otherExit, retryProxyFailed
	case !t.sent, t.blame == exits.BlameRoute:
		// The session must not move just because the site is down, so a tunnel test first checks
		// whether another exit reaches the site.
		return testTunnelFirst, retryTestTunnel
	}
	return noRemedy, stopKeepsExit
}

// add counts the failed try t, and records whether the next try waits for an exit.
func (f *failures) add(t *failedTry, help remedy, wait exits.Wait) {
	f.wait = wait
	f.again = help == otherExit && t.isWorthRepeating()
	f.retry = 0
	if t.unreachable && help == otherExit {
		f.retry = forRecovery.After(f.exits)
	}

	if t.blame == exits.BlameNobody {
		f.stale = true
		if t.Cut {
			f.cuts++
		}

		if t.Cut && t.sent {
			// The client has already waited for this try, so it gets this error if no other try
			// follows.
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
