package retry

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

// stop returns the action with which a rule gives a request up. Only the function end carries that
// out.
func stop(rule Rule) Action { return Action{Step: giveUp, Rule: rule} }

// end is the only function that ends a request. a is what the rules want after e. If they give up,
// the request may still get a reprieve. If they go on, a bound that the user has stated may still end
// it. The client gets the site's latest response that is at hand, and otherwise an error.
func (s *State) end(e *Event, a Action) Action {
	response := s.errorAfter(e)
	if a.Step == giveUp {
		s.endTunnelTest()
		a = s.reprieve(e, a)
	}

	switch {
	case !a.Step.sendsAgain():
	case s.inspected() && s.left(statedTries) <= 0:
		a = stop(stopStatedTries)
	case e.Paid && s.left(paidTries) <= 0:
		a = stop(stopPaidTries)
	case s.inspected() && s.left(statedTries) == 1 && s.phase == owingResponse:
		// No try would be left for a last resort, so the client gets whatever the next try brings.
		s.phase = lastTry
	}

	switch {
	case a.Step != giveUp:
		return a
	case e.hasResponse():
		return Action{Step: Relay, Rule: a.Rule}
	case e.ClientLeft:
		a.Rule = stopClientLeft
	}
	if s.canReplay(e) {
		return Action{Step: Replay, Rule: a.Rule}
	}
	return Action{Step: Fail, Rule: a.Rule, Response: response}
}

// reprieve returns the further try that a request gets although the rules have given it up with the
// action a. It returns a if there is none.
func (s *State) reprieve(e *Event, a Action) Action {
	switch {
	case e.ClientLeft, e.Kind == Opened, e.Kind == Normal:
		return a
	case e.Kind == Rejected:
		return s.tryLate(e, a)
	case s.testsLink(e):
		return s.testLink(e)
	case s.outlastsOutage(e):
		return s.beginRound(e)
	case s.hasMovedSessionUp(e) && e.Fault.Progress != transport.Answered:
		return s.moveSessionDown()
	}

	if late := s.tryLate(e, a); late.Step != giveUp {
		return late
	}

	if s.phase == owingResponse && !s.isToldToWaitTooLong(e) {
		return s.beginLastResort(e)
	}
	return a
}

// beginLastResort returns the action for one more try, whose result the client gets. That try may use
// a paused exit, unless the site has stated a wait.
func (s *State) beginLastResort(e *Event) Action {
	s.forgetFailures()
	s.phase = lastTry
	s.need.Tiers.Floor = 0
	s.need.Exclusions = exits.Exclusions{Unproven: s.need.Exclusions.Unproven}
	if !s.blocked.statedEnd.After(e.Now) {
		s.need.LastResort, s.need.Wait = true, exits.NoWait
	}
	return retryAt(s.blocked.statedEnd, retryLastResort)
}

// isToldToWaitTooLong reports whether the site has stated a wait that outlasts the request's own.
func (s *State) isToldToWaitTooLong(e *Event) bool {
	return s.blocked.statedEnd.After(policy.Later(s.Deadline, e.Now))
}

// canReplay reports whether the client can get a response that was held back from it.
func (s *State) canReplay(e *Event) bool { return s.kept && e.Fault.Progress != transport.Answered }

// errorAfter returns the error that best explains a request which ends after e without a response.
func (s *State) errorAfter(e *Event) *message.Failure {
	switch {
	case s.need.TunnelTest:
		return s.failures.last
	case e.isOverBudget():
		// The exhausted Budget may be why the last try was aborted.
		return e.Refusal
	case e.cause == nil && s.phase == owingResponse && s.isToldToWaitTooLong(e):
		return failure.OfRefusal(&exits.Refusal{Reason: exits.Paused, RetryAfter: s.blocked.statedEnd.Sub(e.Now)})
	}
	return cmp.Or(e.cause, s.failures.last, e.Refusal, failure.NothingFree)
}
