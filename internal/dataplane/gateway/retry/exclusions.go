package retry

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// exclude keeps the next tries of the request from the proxy of t.
func (h *history) exclude(t *exits.Try, until exits.Lapse) {
	h.Exclusions.Failed = with(h.Exclusions.Failed, exits.Failure{Try: t, Until: until})
}

// excludeFailed excludes the proxy of a try that has got no usable response, unless another connection
// through that proxy may do better.
func (h *history) excludeFailed(e *Event, blame exits.Blame, was tryKind) {
	isWholeProxy := blame.Certain() || blame == exits.BlameRoute
	switch {
	case blame == exits.BlameNobody, blame == exits.BlameChance, blame == exits.BlameID, blame == exits.BlameLimit:
	case blame == exits.BlameRequest:
		h.Exclusions.Failed = with(h.Exclusions.Failed, exits.Failure{Try: e.Try, Final: true})
	case e.Rotating && !isWholeProxy:
		// Single exits of a vendor often fail, so its proxy stays a candidate.
	case blame == exits.BlameUnclear && was.inspected && !e.SiteHasWorked:
		h.exclude(e.Try, exits.SiteWorks)
	default:
		h.exclude(e.Try, exits.NeverLapses)
	}
}

// readmit lets further tries use the proxies through which the request has already failed.
func (h *history) readmit() {
	h.Exclusions.Failed = slices.DeleteFunc(slices.Clone(h.Exclusions.Failed), func(f exits.Failure) bool { return !f.Final })
}

// pass excludes the exit of a rejected try from the request's further tries, although the cause of
// the rejection may have been the URL.
func (h *history) pass(e *Event, was tryKind) {
	switch {
	case e.Rotating:
		h.Exclusions.PassedIDs = with(h.Exclusions.PassedIDs, e.Try)
	case was.inSession:
		h.exclude(e.Try, exits.ExitIsServed)
	default:
		h.Exclusions.Passed = with(h.Exclusions.Passed, e.Try)
	}
}

// addVerdict updates the exclusions after the verdict on a rejected try. If passesExit says so,
// further tries avoid the exit although it was not shown to be the cause of the rejection, because
// that exit has not helped.
func (h *history) addVerdict(e *Event, was tryKind) {
	switch e.Basis {
	case rules.ConcurrentPage, rules.IdleExit:
		return
	case rules.EarlierExit:
		h.Exclusions = exits.Exclusions{Failed: h.Exclusions.Failed}
		return
	case rules.OwnRejection:
	}

	if e.Verdict == blocks.Paused || e.Verdict == blocks.PausedOnSuspicion {
		// The request waits for an exit from now on. The exits that it has left earlier are allowed
		// again, because they may be the only exits that work.
		h.Exclusions.Passed = nil
	}

	if passesExit(e, was) {
		h.pass(e, was)
	}
	if e.ExitNotCleared || e.Verdict == blocks.Unknown && e.LacksControl {
		h.Exclusions.Unproven = with(h.Exclusions.Unproven, e.Try)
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
