package retry

import (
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

func (s *State) afterFailure(e *Event) Action {
	switch {
	case e.failedBeforeProxy():
		s.failures.last = e.cause
		if e.cause == failure.OutOfFiles {
			return stop(stopOutOfFiles)
		}
		return stop(stopViaFailed)
	case e.isVendorsLimit() && !e.wasInterrupted():
		return s.afterVendorsLimit(e)
	case e.isVendorsRefusal() && !e.wasInterrupted():
		return s.afterVendorsRefusal(e)
	case s.isBrief(e):
		return s.afterBriefFailure(e)
	case e.Kind == BrokenOff:
		// Some sites end every response too early, and some clients accept that, so the client is
		// still owed a response.
		s.blocked.responded = true
		s.phase = owingResponse
	}

	switch {
	case e.Setback.Ordinary:
		return s.afterOrdinary(e)
	case e.Sign.Outcome == site.Unreachable && e.SiteHasWorked && !s.phase.isLast() && !s.BestEffort && !e.PerRequest:
		return s.afterUnreachable(e)
	case s.repeatsConnection(e):
		s.tries.charge(repeatedConnections)
		return s.blameChance(e, retrySameExit)
	case s.exploresAfter(e):
		s.failures.last = e.cause
		return s.explore(e)
	}
	return s.applyRemedy(e)
}

// applyRemedy handles a failure that is neither random nor worth a verdict. It counts the try against
// the Site's maxTries, unless the site cannot have been the cause.
func (s *State) applyRemedy(e *Event) Action {
	e.unreachable = (e.Sign == site.NoConnection || e.Sign == site.Reset) && !s.inSession() && !s.BestEffort
	if s.inspected() && e.mayCountAtSite() && !e.Cut && !e.Fault.ClosedWhileIdle() {
		s.spend(e)
		e.spent = s.left(usualTries) <= 0
	}
	if e.Fault.Cause == transport.TimedOut && e.sent && e.repeatable && s.checksSilence() {
		s.slow = true
		s.phase = owingResponse
	}

	wait := s.waitAfter(e)
	help, rule := s.remedy(e)
	s.addFailure(e, help, wait)

	a, spent := retryBy(rule), s.spent()
	turnedAway := e.unreachable || e.cause == failure.SiteReset && !e.SiteHasWorked
	switch {
	case help == noRemedy:
		return stop(rule)
	case help == testTunnelFirst:
		s.failures.tunnelTestFor = e.cause
	case help == otherExit && s.tries.used(failedExits) >= triesPerTier && e.HasDearer && e.blame != exits.BlameCertificate:
		return Action{Step: Retry, Rule: retryTierFailed, next: higherTier}
	case turnedAway && spent > 1:
		// The site may be restarting, or may enforce a rate limit by closing connections.
		a.NotBefore = s.resumeAfter(forRecovery.After(spent-1), e.Now)
	}
	return a
}

// waitAfter says whether the request waits for another exit after the failed try e. It waits only
// if nothing about e suggests that the site is down.
func (s *State) waitAfter(e *Event) exits.Wait {
	connectionBroke := e.cause == failure.SiteReset || e.cause == failure.SiteHandshake || e.mayBeForged()
	siteMayWork := connectionBroke || e.blame == exits.BlameProxy || e.blame == exits.BlameNobody
	switch {
	case s.BestEffort:
	case e.blame == exits.BlameRoute, s.inspected() && siteMayWork:
		return exits.WaitIfUntried
	}
	return exits.NoWait
}

// afterUnreachable handles a failure to reach a site that has worked before. It asks for control
// requests, which find out the cause.
func (s *State) afterUnreachable(e *Event) Action {
	a := Action{Step: AwaitVerdict}
	switch {
	case e.isFinal():
		a = stop(stopNotRepeatable)
	case e.ClientLeft:
		a = stop(stopClientLeft)
	case s.MaxTries == 1:
		a = stop(stopNoTriesLeft)
	default:
		s.forgetFailures()
		s.failures.last = e.cause
	}

	e.blame = exits.BlameNobody // the verdict will say
	a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	return a
}

// remedy returns the kind of retry that could help after the failed try e, and the rule that says
// so. It may also correct e.blame.
func (s *State) remedy(e *Event) (remedy, Rule) {
	switch {
	case e.ClientLeft:
		return noRemedy, stopClientLeft
	case e.Aborted != nil:
		return noRemedy, stopAborted
	case e.Fault.Cause == transport.Withheld:
		return noRemedy, stopNotSent
	case e.isFinal():
		return noRemedy, stopNotRepeatable
	case e.blame == exits.BlameSite:
		return noRemedy, stopSiteFault
	case s.Binding == Pinned && e.blame != exits.BlameNobody:
		return noRemedy, stopPinned
	case e.blame == exits.BlameNobody:
		// An idle connection turned out to be closed, or the gateway itself has aborted the try.
		if s.left(cutTries) > 1 {
			return sameExit, retryNewConnection
		}
		return noRemedy, stopCutTooOften
	case e.blame == exits.BlameID && s.left(unservedIDs) > 1 && !e.late:
		// The vendor may have an exit for another ID.
		return sameExit, retryOtherID
	case e.blame == exits.BlameRoute && s.left(unroutableExits) > 0 && !e.late && !s.inSession():
		// An exit of the other address family may have a route.
		return sameExit, retryNoRoute
	case e.cause == failure.SiteReset && s.inSession() && !e.spent:
		// The try is repeated on a new connection through the same exit. That connection shows
		// whether the proxy has died, and if so moves the session.
		e.blame = exits.BlameNobody
		return sameExit, retrySessionWasReset
	case s.inspected() && e.mayCountAtSite() && !e.blame.Certain():
		// The site may be the cause, so the Site's maxTries limits the retries.
		if e.spent {
			return noRemedy, stopNoTriesLeft
		}
		if s.inSession() {
			return noRemedy, stopKeepsExit
		}
		return otherExit, retrySiteMayHaveFailed
	case e.mayBeForged() && s.tries.used(failedExits)+1 < maxForged && !e.late && !s.inSession():
		// In a proxy list, many proxies may forge certificates. Tries through them do not reach the
		// site, so more exits are tried.
		return otherExit, retryForgedCertificate
	case s.left(failedExits) <= 1:
		return noRemedy, stopFailedExits
	case e.late:
		return noRemedy, stopConnectTime
	case s.Binding == StrictSession:
		return noRemedy, stopStrictSession
	case e.OutsideSession && !e.showsBrokenProxy():
		// The request is for a host outside the session's site, and the exit may still work for the
		// session's own site.
	case !s.inSession(), e.blame.Certain():
		return otherExit, retryProxyFailed
	case !e.sent, e.blame == exits.BlameRoute:
		// The session must not move just because the site is down, so a tunnel test first checks
		// whether another exit reaches the site.
		return testTunnelFirst, retryTestTunnel
	}
	return noRemedy, stopKeepsExit
}

// addFailure charges the failed try e, and records whether the next try waits for an exit.
func (s *State) addFailure(e *Event, help remedy, wait exits.Wait) {
	f := &s.failures
	f.again = help == otherExit && e.isWorthRepeating()

	switch {
	case e.blame == exits.BlameNobody:
		s.tries.charge(staleConnections)
		if e.Cut {
			s.tries.charge(cutTries)
		}
		if !e.Cut || !e.sent {
			// The client has not waited for this try, so its error explains nothing.
			return
		}
	case e.blame == exits.BlameID && help == sameExit:
		s.tries.charge(unservedIDs)
		return
	case e.blame == exits.BlameID:
		e.blame = exits.BlameAllIDs
		s.tries.charge(unservedIDs | failedExits)
	case e.blame == exits.BlameRoute && s.left(unroutableExits) > 0:
		s.tries.charge(unroutableExits)
	default:
		s.tries.charge(failedExits)
	}
	f.last, s.wait = e.cause, wait
}
