package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

const (
	// maxForged limits how many exits one request tries when they present a bad certificate for a
	// site that has worked before.
	maxForged = 6
	// connectTimeouts is how many dial timeouts the failed tries of one request may take together.
	connectTimeouts = 2
	// triesPerTier is after how many unsuccessful tries a request moves up to a higher tier of
	// proxies. A try counts if it has failed, or if it was blocked without the exit being found to
	// be refused. Failed tries count because some sites drop the packets of whole networks.
	triesPerTier = 2

	// quickFree is how many of a request's tries that do not count against maxTries follow each
	// other without a pause. That gets a request past a proxy list that is mostly banned, without
	// sending one URL through every exit of a large list.
	quickFree = 8
	// quickEnds replaces quickFree, the number of retries without a pause, if the site has stated
	// how long to wait, with Retry-After or the reset time of a quota.
	quickEnds = 4
	// quickAsGuest replaces quickFree, the number of retries without a pause, for a host that has served
	// no page yet and only seems to belong to a hosting platform whose hosts share one rate limit.
	quickAsGuest = 2
)

// Decide returns the new state of a request and its next action, given its state s and the event e.
// The rules for failures are in decide_failures.go, chance.go, dead_link.go, same_exit.go and
// proxy_outage.go, and the rules for rejections are in decide_rejections.go and tied_link.go.
// effort.go shortens or extends both. All of them charge the tries in one list (list.go) against the
// bounds of bounds.go, and say which exits the next try may use (exclusions.go). ending.go has the last
// word. Each action has the name of its rule, from rules.go.
func Decide(s State, e Event) (State, Action) {
	if e.Advice != exits.NoAdvice {
		a := s.afterAdvice(&e)
		return s, a
	}

	s.noteTry(&e)
	tiers := s.need.Tiers
	a := s.steerLink(&e, tiers, s.settle(&e, s.applyRules(&e)))
	return s, a
}

// noteTry adds the try of e to the list, if e has one, and records what e shows.
func (s *State) noteTry(e *Event) {
	if e.SiteHasWorked {
		s.tries.refund(earlyTries)
	}

	switch e.Kind {
	case Failed, BrokenOff:
		s.assess(e)
		fallthrough
	case Rejected:
		s.tries.add(try{})
		fallthrough
	case Judged:
		s.unexplained = e.Unexplained
	case Opened, Normal:
		s.tries.add(try{})
	case NoExit:
	}

	if e.Kind == Judged {
		s.addVerdict(e)
		s.late.mayHitOthers = s.late.mayHitOthers || e.Verdict == blocks.Unknown
	}
	if e.OnLogin { // the site limits the request's credentials, so a higher tier does not help
		s.need.Tiers.Floor = 0
	}

	if e.Paid && !e.isVendorsLimit() {
		s.tries.charge(paidTries)
	}
	if e.Fault.ClosedWhileIdle() && !e.Cut {
		s.tries.charge(staleConnections)
	}
	s.noteErrorPage(e)
	s.noteOutage(e)
	if e.cause != nil || e.NoSearch {
		s.late.mayPass = false
	}
}

func (s *State) applyRules(e *Event) Action {
	switch e.Kind {
	case NoExit:
		return s.afterRefusal(e)
	case Failed, BrokenOff:
		return s.afterFailure(e)
	case Rejected:
		return s.afterRejection(e)
	case Judged:
		return s.afterVerdict(e)
	case Opened, Normal:
	}

	if e.RetryAfter > 0 {
		return afterUsedUpQuota(e)
	}
	if s.need.TunnelTest {
		// The tunnel test has shown that the site is up, so the session moves to another exit.
		s.endTunnelTest()
		return retryBy(retryTunnelOpened)
	}
	return stop(stopNoRetryNeeded)
}

// settle classes the try of e, and completes the action that the rules want.
func (s *State) settle(e *Event, wanted Action) Action {
	if e.Kind != NoExit {
		s.tries.last.class = s.classOf(e)
	}
	if e.cause != nil && wanted.Suspect == nil && s.tries.last.class.MayBeURLs() {
		s.tries.charge(statedTries)
	}

	a := s.end(e, wanted)
	if s.outage.state == roundFailed {
		s.need.Wait = exits.NoWait
	}
	if a.Passed {
		s.pass(e)
	}
	a.Suspect = wanted.Suspect
	a.Cause = e.cause
	a.Blame = e.blame
	if a.Step.sendsAgain() && e.mayHideVendorsLimit() {
		a.NotBefore = s.resumeAfter(exits.VendorPause, e.Now)
	}
	return a
}

func retryBy(rule Rule) Action { return Action{Step: Retry, Rule: rule} }

func retryAt(notBefore time.Time, rule Rule) Action {
	return Action{Step: Retry, Rule: rule, NotBefore: notBefore}
}

// moveUp restricts the request's further tries to the tiers above the tier of e.
func (s *State) moveUp(e *Event, rule Rule) Action {
	s.need.Tiers.Floor, s.movedForFailures = e.Tier+1, e.Kind == Failed
	return retryBy(rule)
}

// afterAdvice acts on the advice that package exits returns when the situation has changed while
// the request was looking for an exit.
func (s *State) afterAdvice(e *Event) Action {
	switch e.Advice {
	case exits.LastResort:
		s.phase, s.need.LastResort = lastTry, true
		return retryBy(retryAllExitsRefused)
	case exits.HigherTier:
		return s.moveUp(e, retryTierIsBusy)
	default:
		s.need.Wait, s.need.Exclusions.Passed = exits.WaitForAny, nil
		if s.inSession() { // The exits that a session has passed count as failed.
			s.need.Exclusions.Failed = nil
		}
		return retryBy(retryWaitForExit)
	}
}

func (s *State) afterRefusal(e *Event) Action {
	if e.isOverBudget() {
		return stop(stopBudget)
	}

	if e.ClientLeft || s.need.TunnelTest || !s.failures.again {
		return stop(stopNoExit)
	}

	// Without another exit, the exits that have failed are worth another try.
	s.failures.again = false
	s.readmit()
	return retryBy(retryFailedExits)
}
