package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
)

// This file has the rules for proxies with a price per request. Such a vendor retries and changes
// addresses by itself.

const (
	// maxPaidTries limits how many tries of one request go through proxies that charge per request.
	// Such a vendor can return a block page and still bill it.
	maxPaidTries = 2
	// paidResponseTime is the default response timeout for a proxy that charges per request. It is
	// longer than the vendors' own retries take, because a vendor can bill a request that the
	// gateway has given up. Bright Data asks for 180 seconds, and Zyte allows 200.
	paidResponseTime = 210 * time.Second
	// vendorPause is the pause after a vendor has rejected a single try because of its own limit.
	// It is also the pause after the vendor's other errors, which can be limits that no rule
	// recognizes.
	vendorPause = time.Second
)

func perRequestUseOf(req *pipeline.Request) exits.PerRequestUse {
	switch {
	case req.IsTunnel():
		return exits.Uncountable
	case !req.Reason.MayPayPerRequest(), req.Continues != nil:
		return exits.NotWorthPaying
	case req.Reason == send.Robots:
		return exits.PayIfOnlyChoice
	case req.From.Session == "" && req.IsPartOfPage():
		// The case above excludes requests of a session, because a session can use only its own exit.
		return exits.PayIfOnlyChoice
	}
	return exits.WorthPaying
}

// paidTries counts the tries of a request that were sent at a price per request, even if the vendor
// has then billed nothing. It leaves out tries that the vendor has rejected because of its own
// limit.
type paidTries int

func (n *paidTries) update(e *Event) {
	if e.Paid && !e.isVendorsLimit() {
		*n++
	}
}

// restrict changes the plan of a try that is charged per request: it turns off everything that
// would send an additional request.
func (n *paidTries) restrict(p *tries.Plan) {
	p.Races = false
	p.Duplicates = 0
	p.MayGiveUp = false
	p.Patience = 0
	p.MayResend = false
	p.Attempt.Filter = nil
	p.Repeatable = p.Repeatable && *n+1 < maxPaidTries
	if !p.Exit.Site().Streams() {
		p.Attempt.ResponseTimeout = cmp.Or(p.Exit.Proxy().Rotating.ResponseTimeout(), paidResponseTime)
	}
}

// afterPaidRejection handles a rejection through a proxy that charges per request. It asks for no
// verdict, because a verdict would need control requests. The rejection therefore does not count as
// evidence about the site.
func afterPaidRejection(s *State, e *Event) Action {
	s.stated.unjudged++
	resume := e.Now.Add(e.RetryAfter)
	isForbiddenURL := s.blocked.extra.Has(e.Tier)
	switch {
	case s.paid >= maxPaidTries:
		return Action{Step: Relay, Rule: stopPaidTries}
	case !s.mayRepeat(e.MaxTries):
		return Action{Step: Relay, Rule: s.whyNotRepeated()}
	case !s.stated.hasLeft(1):
		return Action{Step: Relay, Rule: stopStatedTries}
	case s.sessionTier.isInHigherTier(e):
		return s.abandon(e, stopHigherTierFailed)
	case isForbiddenURL:
		return Action{Step: Relay, Rule: stopForbidden}
	case e.Effort == breadth.Single:
		return Action{Step: Relay, Rule: stopBriefEffort}
	case e.RetryAfter > 0 && resume.After(s.Deadline):
		return Action{Step: Relay, Rule: stopPauseIsTooLong}
	}

	s.blocked.responses++
	s.failures = failures{}
	a := Action{Step: Retry, Rule: retryPaidRejection, NotBefore: resume, PassExit: e.Rotating}
	if e.HasDearer {
		a.next = higherTier
	}
	return a
}

// withinPaidTries enforces maxPaidTries. It returns the action a, or an action that fails the
// request if the last try that it may pay for has failed.
func withinPaidTries(s *State, e *Event, a Action) Action {
	switch {
	case !e.Paid, e.isVendorsLimit(), !a.Step.sendsAgain():
	case s.paid >= maxPaidTries:
		return Action{
			Step: Fail, Rule: stopPaidTries, Response: cmp.Or(a.Cause, failure.UpstreamFailed),
			Cause: a.Cause, Blame: a.Blame,
		}
	case e.Fault.Cause == transport.Explained && !e.isVendorsRefusal():
		a.NotBefore = s.resumeAfter(vendorPause, e.Now)
	}
	return a
}
