package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

// afterFailure returns what the rules want after a failed try, unless no further try is allowed.
func (s *State) afterFailure(e *Event) Action {
	var veto Rule
	switch {
	case e.ClientLeft:
		veto = stopClientLeft
	case e.Aborted != nil:
		veto = stopAborted
	case e.Fault.Cause == transport.Withheld:
		veto = stopNotSent
	case e.isFinal():
		// That holds for a vendor's response too, because a site can imitate it.
		veto = stopNotRepeatable
	}

	a := s.remedyFailure(e, veto == "")
	if veto != "" {
		a.Step, a.Rule = giveUp, veto
	}
	return a
}

func (s *State) remedyFailure(e *Event, mayRetry bool) Action {
	switch {
	case e.failedBeforeProxy():
		s.failures.last = e.cause
		if e.cause == failure.OutOfFiles {
			return stop(stopOutOfFiles)
		}
		return stop(stopViaFailed)
	case e.blame == exits.BlameLimit && s.Binding != Pinned:
		// The try counts against no bound, because the site has not received it. Package exits delays
		// the next one through that vendor, and refuses it once the request's wait is over.
		return retryBy(retryVendorLimit)
	case e.blame == exits.BlameRequest && s.Binding != Unbound:
		// A vendor's refusal of a single request is no reason to move a session or a login.
		s.addFailure(e, exits.NoWait)
		return stop(stopKeepsExit)
	case s.isBrief(e):
		return s.afterBriefFailure(e)
	case e.Kind == BrokenOff:
		// Some sites end every response too early, and some clients accept that, so the client is
		// still owed a response.
		s.need.Responded = true
		s.phase = owingResponse
	}

	switch {
	case e.Ordinary:
		return s.afterOrdinary(e)
	case e.Sign.Outcome == site.Unreachable && e.SiteHasWorked && s.phase != lastTry && !s.BestEffort && !e.PerRequest:
		// Control requests find out why a site that has worked is unreachable.
		return s.afterUnreachable(e, mayRetry && s.MaxTries > 1)
	case s.repeatsConnection(e):
		s.tries.charge(repeatedConnections)
		return s.blameChance(e, retrySameExit)
	case s.exploresAfter(e):
		s.failures.last = e.cause
		s.excludeFailed(e)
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
	switch {
	case e.cause == failure.SiteReset && s.inSession() && !e.spent && !e.isFinal() && !e.ClientLeft:
		e.blame = exits.BlameNobody
	case e.blame == exits.BlameID && (s.left(unservedIDs) <= 1 || e.late):
		e.blame = exits.BlameAllIDs
	}
	s.addFailure(e, wait)

	a := s.remedy(e)
	turnedAway := e.unreachable || e.cause == failure.SiteReset && !e.SiteHasWorked
	if turnedAway && s.spent() > 1 && a.Rule != retryTierFailed {
		// The site may be restarting, or may enforce a rate limit by closing connections.
		a.NotBefore = s.resumeAfter(forRecovery.After(s.spent()-1), e.Now)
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

func (s *State) afterUnreachable(e *Event, awaitsVerdict bool) Action {
	e.blame = exits.BlameNobody // the verdict will say
	a := stop(stopNoTriesLeft)
	if awaitsVerdict {
		a = Action{Step: AwaitVerdict}
		s.forgetFailures()
		s.failures.last = e.cause
	}
	a.Suspect = s.suspicion(e, awaitsVerdict)
	return a
}

// remedy returns the retry that could help after the failed try e, which has been charged.
func (s *State) remedy(e *Event) Action {
	switch {
	case e.blame == exits.BlameSite:
		return stop(stopSiteFault)
	case s.Binding == Pinned && e.blame != exits.BlameNobody:
		return stop(stopPinned)
	case e.blame == exits.BlameNobody && e.cause == failure.SiteReset:
		// A new connection through the session's exit shows whether its proxy has died.
		return retryBy(retrySessionWasReset)
	case e.blame == exits.BlameNobody && s.left(cutTries) <= 0:
		return stop(stopCutTooOften)
	case e.blame == exits.BlameNobody:
		// An idle connection turned out to be closed, or the gateway itself has aborted the try.
		return retryBy(retryNewConnection)
	case e.blame == exits.BlameID:
		return retryBy(retryOtherID)
	case s.tries.last.charged&unroutableExits != 0 && !e.late && !s.inSession():
		// An exit of the other address family may have a route.
		return retryBy(retryNoRoute)
	case s.inspected() && e.mayCountAtSite() && !e.blame.Certain():
		// The site may be the cause, so the Site's maxTries limits the retries.
		if e.spent {
			return stop(stopNoTriesLeft)
		}
		if s.inSession() {
			return stop(stopKeepsExit)
		}
		return s.otherExit(e, retrySiteMayHaveFailed)
	case e.mayBeForged() && s.tries.used(failedExits) < maxForged && !e.late && !s.inSession():
		// In a proxy list, many proxies may forge certificates. Tries through them do not reach the
		// site, so more exits are tried.
		return s.otherExit(e, retryForgedCertificate)
	case s.left(failedExits) <= 0:
		return stop(stopFailedExits)
	case e.blame == exits.BlameRequest:
		return retryBy(retryVendorRefusal)
	case e.late:
		return stop(stopConnectTime)
	case s.Binding == StrictSession:
		return stop(stopStrictSession)
	case e.OutsideSession && !e.showsBrokenProxy():
		// The request is for a host outside the session's site, and the exit may still work for the
		// session's own site.
	case !s.inSession(), e.blame.Certain():
		return s.otherExit(e, retryProxyFailed)
	case !e.sent, e.blame == exits.BlameRoute:
		// The session moves only if another exit reaches the site, so a site that is down moves none.
		s.need.TunnelTest = true
		return retryBy(retryTestTunnel)
	}
	return stop(stopKeepsExit)
}

// otherExit tries another exit after the failed try e. If the request has a session, the session moves.
func (s *State) otherExit(e *Event, rule Rule) Action {
	s.failures.again = e.isWorthRepeating()
	if s.tries.used(failedExits) >= triesPerTier && e.HasDearer && e.blame != exits.BlameCertificate {
		return s.moveUp(e, retryTierFailed)
	}
	return retryBy(rule)
}

// addFailure charges the failed try e, and records which exits the next try uses and waits for.
func (s *State) addFailure(e *Event, wait exits.Wait) {
	s.failures.again = false
	s.excludeFailed(e)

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
	case e.blame == exits.BlameID:
		s.tries.charge(unservedIDs)
		return
	case e.blame == exits.BlameAllIDs:
		s.tries.charge(unservedIDs | failedExits)
	case e.blame == exits.BlameRoute && s.left(unroutableExits) > 0:
		s.tries.charge(unroutableExits)
	default:
		s.tries.charge(failedExits)
	}

	s.need.Wait = wait
	if !s.need.TunnelTest { // the client gets the error of its session's exit
		s.failures.last = e.cause
	}
}
