package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// This file has the rules for proxies with a price per request. Such a vendor retries and changes
// addresses by itself.

// paidResponseTime is the default response timeout for a proxy that charges per request. It is longer
// than the vendors' own retries take, because a vendor can bill a request that the gateway has given
// up. Bright Data asks for 180 seconds, and Zyte allows 200.
const paidResponseTime = 210 * time.Second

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

// restrictPaid changes the plan of a try that is charged per request: it turns off everything that
// would send an additional request.
func (s *State) restrictPaid(p *tries.Plan) {
	p.Races = false
	p.Duplicates = 0
	p.MayGiveUp = false
	p.CheckAfter = 0
	p.MayResend = false
	p.Attempt.Filter = nil
	p.Repeatable = p.Repeatable && s.left(paidTries) > 1
	if !p.Exit.Site().Streams() {
		p.Attempt.ResponseTimeout = cmp.Or(p.Exit.Proxy().Rotating.ResponseTimeout(), paidResponseTime)
	}
}

// afterPaidRejection handles a rejection through a proxy that charges per request. It asks for no
// verdict, because a verdict would need control requests. The rejection therefore does not count as
// evidence about the site.
func (s *State) afterPaidRejection(e *Event) Action {
	s.tries.charge(statedTries)
	resume := e.Now.Add(e.RetryAfter)
	switch {
	case !s.mayRepeat():
		return stop(s.whyNotRepeated())
	case s.hasMovedSessionUp(e):
		return s.moveSessionDown()
	case s.need.Tiers.Extra.Has(e.Tier):
		return stop(stopForbidden)
	case e.Effort == breadth.Single:
		return stop(stopBriefEffort)
	case e.RetryAfter > 0 && resume.After(s.Deadline):
		return stop(stopPauseIsTooLong)
	}

	s.noteResponse()
	a := Action{Step: Retry, Rule: retryPaidRejection, NotBefore: resume, Passed: e.Rotating}
	if e.HasDearer {
		s.moveUp(e, a.Rule)
	}
	return a
}

// isVendorsLimit reports whether the vendor has turned the try away because of a limit of its own.
func (e *Event) isVendorsLimit() bool {
	return e.Fault.Vendor != nil && e.Fault.Vendor.Meaning.IsLimit()
}

// mayHideVendorsLimit reports whether a paid try has got an error of the vendor that may be a limit
// which no rule recognizes.
func (e *Event) mayHideVendorsLimit() bool {
	return e.Paid && e.Fault.Cause == transport.Explained && e.blame != exits.BlameLimit && e.blame != exits.BlameRequest
}
