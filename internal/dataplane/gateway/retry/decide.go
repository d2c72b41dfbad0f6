package retry

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"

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
// bounds of bounds.go, and ending.go has the last word. history.go then works out which exits the next
// try may use. Each action has the name of its rule, from rules.go.
func Decide(s State, e Event) (State, Action) {
	was := s.nextTry()
	s.history.learn(&e, was)
	var a Action
	if e.Advice != exits.NoAdvice {
		a = s.afterAdvice(&e)
	} else {
		s.noteTry(&e)
		a = s.settle(&e, s.applyRules(&e))
		a = s.history.link.steer(&e, s.blocked.sign, a)
	}

	s.history.follow(&e, &a, was)
	if was.tunnelTest && !s.testsTunnel() {
		// The tunnel test, which checks whether another exit reaches the site, has ended. The test
		// may have moved to higher tiers of proxies, but its session has not.
		s.history.returnToLowest()
	}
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
	case NoExit, HostServes, HostStillFails:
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
	case HostServes:
		return retryBy(retryHostServes)
	case HostStillFails:
		return retryBy(retryBriefly)
	case Opened, Normal:
	}

	if e.RetryAfter > 0 {
		return afterUsedUpQuota(e)
	}
	if s.testsTunnel() {
		// The tunnel test has shown that the site is up, so the session moves to another exit.
		s.failures.tunnelTestFor = nil
		return retryBy(retryTunnelOpened)
	}
	return stop(stopNoRetryNeeded)
}

// settle classes the try of e, and completes the action that the rules want.
func (s *State) settle(e *Event, wanted Action) Action {
	if e.Kind.isAboutTry() {
		s.tries.last.class = s.classOf(e)
	}
	if e.cause != nil && wanted.Suspect == nil && s.tries.last.class.MayBeURLs() {
		s.tries.charge(statedTries)
	}

	a := s.end(e, wanted)
	if s.outage.state == roundFailed {
		s.wait = exits.NoWait
	}
	a.Suspect = wanted.Suspect
	a.Cause = e.cause
	a.Blame = e.blame
	if a.Step.sendsAgain() && e.mayHideVendorsLimit() {
		a.NotBefore = s.resumeAfter(vendorPause, e.Now)
	}
	return a
}

func retryBy(rule Rule) Action { return Action{Step: Retry, Rule: rule} }

// afterAdvice acts on the advice that package exits returns when the situation has changed while
// the request was looking for an exit.
func (s *State) afterAdvice(e *Event) Action {
	a := Action{Step: ChooseAgain}
	switch e.Advice {
	case exits.LastResort:
		a.Rule = retryAllExitsRefused
		s.phase = lastResort
	case exits.HigherTier:
		a.Rule = retryTierIsBusy
		a.next = higherTier
	case exits.WaitAfterAll:
		a.Rule = retryWaitForExit
		s.wait = exits.WaitForAny
		a.next = passedExits
	case exits.NoAdvice:
	}
	return a
}

func (s *State) afterRefusal(e *Event) Action {
	if e.isOverBudget() {
		return stop(stopBudget)
	}

	if e.ClientLeft || s.testsTunnel() || !s.failures.again {
		return stop(stopNoExit)
	}

	// Without another exit, the exits that have failed are worth another try.
	s.failures.again = false
	return Action{Step: Retry, Rule: retryFailedExits, next: sameExits}
}
