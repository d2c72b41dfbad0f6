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
	// maxFailedExits bounds the exits that may fail one request in a row, and also the tries that the gateway itself cuts.
	maxFailedExits = 3
	// maxUnserved bounds the IDs that one request tries although their vendor has no exit for them.
	maxUnserved = 5
	// maxForged bounds the exits that may show one request a bad certificate for a site that has worked.
	maxForged = 6
	// connectTimeouts is how many dial timeouts those tries may take together.
	connectTimeouts = 2
	// maxForbidden is through how many exits a URL is tried although their controls are normal. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many tries that have failed, or were blocked without refusing an exit, a request moves up a tier. Some
	// sites drop the packets of whole networks.
	triesPerTier = 2

	// maxFree bounds the tries that do not count against maxTries, because their exit or their login was the cause.
	// The first quickFree of them follow each other at once, or quickEnds if the site has stated an end.
	maxFree, quickFree, quickEnds = 32, 8, 4
)

// Decide says what follows e for a request in the state s. The rules for failures are in decide_failures.go and chance.go, and those for rejections
// in decide_rejections.go. effort.go shortens or extends both, and stated_tries.go has the last word.
// diagnose says what a failure means.
func Decide(s State, e Event) (State, Action) {
	var a Action
	if e.Rank.Watched { // the tries from before the site had ever worked say nothing about the URL
		s.blocked.spent -= s.blocked.early
		s.blocked.early = 0
	}
	spent := s.blocked.spent
	s.stated.update(&e)
	switch e.Kind {
	case NoExit:
		a = s.afterRefusal(&e)
	case Failed, BrokenOff:
		a = s.afterFailure(&e)
	case Opened, Normal:
		a.Step = Relay
		if s.testsTunnel() { // the site is up, so the session moves
			s.failures.tunnelTestFor = nil
			a.Step = Retry
		}
	case Rejected:
		a = s.afterRejection(&e)
	case Judged:
		a = s.afterVerdict(&e)
	}
	if !e.Rank.Watched && e.Verdict != blocks.Forbidden && e.Verdict != blocks.Unknown {
		s.blocked.early += s.blocked.spent - spent
	}
	a = s.withinStatedTries(&e, a)
	return s, a
}

// giveUp ends the tries, with response unless the site has given a better one. A session that has moved up in vain returns first.
func (s *State) giveUp(e *Event, response *message.Failure) Action {
	response = cmp.Or(s.failures.tunnelTestFor, response)
	s.failures.tunnelTestFor = nil
	switch {
	case s.sessionTier.isInHigherTier(e) && !e.ClientLeft && e.Fault.Progress != transport.Answered:
		s.failures = failures{}
		s.blocked.wait = exits.NoWait
		return s.sessionTier.moveDown()
	case s.phase == owingResponse && !e.ClientLeft:
		s.phase = lastResort
		s.failures = failures{}
		s.blocked.wait = exits.NoWait
		return Action{Step: LastResort}
	case s.kept && e.Fault.Progress != transport.Answered:
		return Action{Step: Replay}
	}
	return Action{Step: Fail, Response: response}
}

func (s *State) afterRefusal(e *Event) Action {
	if e.Refusal.Code == failure.CodeBudgetExhausted { // it may be why the last try was cut
		return s.giveUp(e, e.Refusal)
	}
	mayGoOn := !e.ClientLeft && !s.testsTunnel()
	// Without another exit, the exits that have failed may be worth another try.
	if pause := s.failures.retry; pause > 0 && mayGoOn && e.Now.Add(pause).Before(s.Deadline) {
		s.failures.retry = 0
		s.failures.again = false
		return Action{Step: Retry, SameExits: true, NotBefore: e.Now.Add(pause)}
	}
	if s.failures.again && mayGoOn {
		s.failures.again = false
		return Action{Step: Retry, SameExits: true}
	}
	return s.giveUp(e, cmp.Or(s.failures.last, e.Refusal))
}
