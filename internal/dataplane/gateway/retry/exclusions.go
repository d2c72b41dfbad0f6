package retry

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// exclusions has the exits that the next try of a request must not use.
type exclusions struct{ exits.Exclusions }

func (x *exclusions) exclude(t *exits.Try, until exits.Lapse) {
	x.Failed = with(x.Failed, exits.Failure{Try: t, Until: until})
}

// addFailure excludes the proxy of a try that has got no usable response, unless another connection
// through that proxy may do better.
func (x *exclusions) addFailure(e *Event, blame exits.Blame, was tryKind) {
	isWholeProxy := blame.Certain() || blame == exits.BlameRoute
	switch {
	case blame == exits.BlameNobody, blame == exits.BlameChance, blame == exits.BlameID, blame == exits.BlameLimit:
	case blame == exits.BlameRequest:
		x.Failed = with(x.Failed, exits.Failure{Try: e.Try, Final: true})
	case e.Rotating && !isWholeProxy:
		// Single exits of a vendor often fail, so its proxy stays a candidate.
	case blame == exits.BlameUnclear && was.inspected && !e.SiteHasWorked:
		x.exclude(e.Try, exits.SiteWorks)
	default:
		x.exclude(e.Try, exits.NeverLapses)
	}
}

// readmit lets further tries use the proxies through which the request has already failed.
func (x *exclusions) readmit() {
	x.Failed = slices.DeleteFunc(slices.Clone(x.Failed), func(f exits.Failure) bool { return !f.Final })
}

// pass excludes the exit of a rejected try from the request's further tries, although the cause of
// the rejection may have been the URL.
func (x *exclusions) pass(e *Event, was tryKind) {
	switch {
	case e.Rotating:
		x.PassedIDs = with(x.PassedIDs, e.Try)
	case was.inSession:
		x.exclude(e.Try, exits.ExitIsServed)
	default:
		x.Passed = with(x.Passed, e.Try)
	}
}

// addVerdict updates the exclusions after the verdict on a rejected try. If passesExit says so,
// further tries avoid the exit although it was not shown to be the cause of the rejection, because
// that exit has not helped.
func (x *exclusions) addVerdict(e *Event, was tryKind) {
	switch e.Basis {
	case rules.ConcurrentPage, rules.IdleExit:
		return
	case rules.EarlierExit:
		*x = exclusions{exits.Exclusions{Failed: x.Failed}}
		return
	case rules.OwnRejection:
	}

	if e.Verdict == blocks.Paused || e.Verdict == blocks.PausedOnSuspicion {
		// The request waits for an exit from now on. The exits that it has left earlier are allowed
		// again, because they may be the only exits that work.
		x.Passed = nil
	}

	if passesExit(e, was) {
		x.pass(e, was)
	}
	if e.ExitNotCleared || e.Verdict == blocks.Unknown && e.LacksControl {
		x.Unproven = with(x.Unproven, e.Try)
	}
}

// passesExit reports whether a rejected request goes on through another exit after the verdict e,
// even if its present exit stays usable for other requests.
func passesExit(e *Event, was tryKind) bool {
	switch v := e.Verdict; {
	case v == blocks.Undecided, v == blocks.ExitRefused:
		return false
	case v == blocks.Paused, v == blocks.PausedOnSuspicion:
		// A request normally waits for its paused exit. Only a new session moves on instead, and
		// only if the site serves other exits of the group.
		return e.GroupHasWorked && e.SessionHasBetterExit
	case e.SessionHasBetterExit && v != blocks.Forbidden:
		return true
	case was.inSession && (v == blocks.Unknown || v == blocks.Forbidden):
		// A rejection that may be caused by the URL is no reason to move a session.
		return false
	case e.Rotating:
		return true
	case v == blocks.ProbablyOccasional, v == blocks.Occasional, v == blocks.Unknown && e.LacksControl:
		// The exit stays allowed, because it may be the last usable exit, and other requests will
		// soon show whether it works.
		return false
	}
	return !e.MayRotate
}
