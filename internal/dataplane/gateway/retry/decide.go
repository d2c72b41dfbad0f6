package retry

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

const (
	// maxFailedExits limits how many exits in a row may fail for one request. It also limits the
	// request's tries that the gateway itself aborts.
	maxFailedExits = 3
	// maxUnserved limits how many IDs of a rotating proxy one request tries when the vendor
	// responds that it has no exit for the ID.
	maxUnserved = 5
	// maxForged limits how many exits one request tries when they present a bad certificate for a
	// site that has worked before.
	maxForged = 6
	// connectTimeouts is how many dial timeouts the failed tries of one request may take together.
	connectTimeouts = 2
	// maxForbidden is through how many exits a rejected URL is tried when control requests through
	// those exits get normal responses. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many unsuccessful tries a request moves up to a higher tier of
	// proxies. A try counts if it has failed, or if it was blocked without the exit being found to
	// be refused. Failed tries count because some sites drop the packets of whole networks.
	triesPerTier = 2

	// maxFree limits the tries of a request that do not count against maxTries, because their exit
	// or their login was the cause of the rejection or failure.
	maxFree = 32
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
// effort.go shortens or extends both, and stated_tries.go and per_request.go can override all the
// other rules. history.go then works out which exits the next try may use. Each action has the
// name of its rule, from rules.go.
func Decide(s State, e Event) (State, Action) {
	was := s.nextTry()
	s.history.learn(&e, was)
	var a Action
	if e.Advice != exits.NoAdvice {
		a = s.afterAdvice(&e)
	} else {
		s.waitsAfterAll = false
		a = s.applyRules(&e)
		a = s.history.link.steer(&e, s.blocked.sign, a)
	}

	s.history.follow(&e, &a, was)
	if was.tunnelTest && !s.testsTunnel() {
		// The tunnel test, which checks whether another exit reaches the site, has ended. The test
		// may have moved to higher tiers of proxies, but its session has not.
		s.history.tiers.returnToLowest()
	}
	return s, a
}

func (s *State) applyRules(e *Event) Action {
	if e.SiteHasWorked {
		// Tries from before the site had ever worked say nothing about the URL, so they no longer
		// count against maxTries.
		s.blocked.spent -= s.blocked.early
		s.blocked.early = 0
	}

	spent := s.blocked.spent
	s.stated.update(e)
	s.paid.update(e)
	s.errorPages.update(e)
	s.noteOutage(e)

	var a Action
	switch e.Kind {
	case NoExit:
		a = s.afterRefusal(e)
	case Failed, BrokenOff:
		a = s.afterFailure(e)
	case Opened, Normal:
		a = Action{Step: Relay, Rule: stopNoRetryNeeded}
		if s.testsTunnel() {
			// The tunnel test has shown that the site is up, so the session moves to another exit.
			s.failures.tunnelTestFor = nil
			a = Action{Step: Retry, Rule: retryTunnelOpened}
		}
	case Rejected:
		a = s.afterRejection(e)
	case Judged:
		a = s.afterVerdict(e)
	case HostServes:
		a = Action{Step: Retry, Rule: retryHostServes}
	case HostStillFails:
		a = Action{Step: Retry, Rule: retryBriefly}
	}

	if !e.SiteHasWorked && e.Verdict != blocks.Forbidden && e.Verdict != blocks.Unknown {
		s.blocked.early += s.blocked.spent - spent
	}
	if s.probeWait.outlasts(e, &a, &s.Request) {
		s.failures.wait = exits.WaitForAny
		s.blocked.wait = exits.WaitForAny
		a = Action{
			Step: Retry, Rule: retryDuringProbes, next: sameExits, NotBefore: e.Now.Add(probePause),
			Cause: a.Cause, Blame: a.Blame,
		}
	}
	return withinPaidTries(s, e, s.withinStatedTries(e, a))
}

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
		s.waitsAfterAll = true
		a.next = passedExits
	case exits.NoAdvice:
	}
	return a
}

// giveUp ends the tries by the given rule. The client gets the error in the argument response,
// unless an earlier try has got a better response from the site. Before that, a request whose
// proxies have an outage waits for the outage to end, and a session that has moved to a higher tier
// without success moves back down.
func (s *State) giveUp(e *Event, rule Rule, response *message.Failure) Action {
	response = cmp.Or(s.failures.tunnelTestFor, response)
	s.failures.tunnelTestFor = nil
	if e.ClientLeft {
		rule = stopClientLeft
	}

	switch {
	case s.outlastsOutage(e):
		return s.beginRound(e)
	case s.sessionTier.isInHigherTier(e) && !e.ClientLeft && e.Fault.Progress != transport.Answered:
		s.failures = failures{}
		s.blocked.wait = exits.NoWait
		return s.sessionTier.moveDown()
	case s.phase == owingResponse && !e.ClientLeft:
		s.phase = lastResort
		s.failures = failures{}
		s.blocked.wait = exits.NoWait
		return Action{Step: LastResort, Rule: retryLastResort, next: allExits}
	case s.kept && e.Fault.Progress != transport.Answered:
		return Action{Step: Replay, Rule: rule}
	}
	return Action{Step: Fail, Rule: rule, Response: response}
}

func (s *State) afterRefusal(e *Event) Action {
	if e.Refusal.Code == failure.CodeBudgetExhausted {
		// The exhausted Budget may be why the last try was aborted, so the client is told about the
		// Budget.
		return s.giveUp(e, stopBudget, e.Refusal)
	}

	mayGoOn := !e.ClientLeft && !s.testsTunnel()
	// Without another exit, the exits that have failed may be worth another try.
	if pause := s.failures.retry; pause > 0 && mayGoOn && e.Now.Add(pause).Before(s.Deadline) {
		s.failures.retry = 0
		s.failures.again = false
		return Action{Step: Retry, Rule: retryFailedExits, next: sameExits, NotBefore: e.Now.Add(pause)}
	}

	if s.failures.again && mayGoOn {
		s.failures.again = false
		return Action{Step: Retry, Rule: retryFailedExits, next: sameExits}
	}
	return s.giveUp(e, stopNoExit, cmp.Or(s.failures.last, e.Refusal))
}
