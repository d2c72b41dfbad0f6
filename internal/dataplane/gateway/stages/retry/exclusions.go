package retry

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// with returns list with value appended. It never writes to the backing array of list, so that a copy
// of a State can be changed without changing the original.
func with[T any](list []T, value T) []T { return append(slices.Clip(list), value) }

// exclude keeps the next tries of the request from the proxy of t.
func (s *State) exclude(t *exits.Try, until exits.Lapse) {
	s.need.Exclusions.Failed = with(s.need.Exclusions.Failed, exits.Failure{Try: t, Until: until})
}

// excludeFailed excludes the proxy of a try that has got no usable response, unless another connection
// through that proxy may do better.
func (s *State) excludeFailed(e *Event) {
	switch isWholeProxy := e.blame.Certain() || e.blame == exits.BlameRoute; {
	case e.blame == exits.BlameNobody, e.blame == exits.BlameID:
	case e.blame == exits.BlameRequest:
		s.exclude(e.Try, exits.RequestEnds)
	case e.Rotating && !isWholeProxy:
		// Single exits of a vendor often fail, so its proxy stays a candidate.
	case e.blame == exits.BlameUnclear && s.inspected() && !e.SiteHasWorked:
		s.exclude(e.Try, exits.SiteWorks)
	default:
		s.exclude(e.Try, exits.Readmission)
	}
}

// readmit lets further tries use the proxies through which the request has already failed.
func (s *State) readmit() {
	failed := &s.need.Exclusions.Failed
	*failed = slices.DeleteFunc(slices.Clone(*failed), func(f exits.Failure) bool { return f.Until != exits.RequestEnds })
}

// pass excludes the exit of a rejected try from the request's further tries, although the cause of
// the rejection may have been the URL.
func (s *State) pass(e *Event) {
	switch excluded := &s.need.Exclusions; {
	case e.Rotating:
		excluded.PassedIDs = with(excluded.PassedIDs, e.Try)
	case s.inSession():
		s.exclude(e.Try, exits.ExitIsServed)
	default:
		excluded.Passed = with(excluded.Passed, e.Try)
	}
}

// addVerdict updates the exclusions after the verdict on a rejected try.
func (s *State) addVerdict(e *Event) {
	excluded := &s.need.Exclusions
	if e.Basis == rules.EarlierExit {
		*excluded = exits.Exclusions{Failed: excluded.Failed}
	}
	if e.Basis != rules.OwnRejection {
		return
	}

	if e.pausesExit() {
		// The request waits for an exit from now on. The exits that it has left earlier are allowed
		// again, because they may be the only exits that work.
		excluded.Passed = nil
	}
	if s.passesExit(e) {
		s.pass(e)
	}
	if e.ExitNotCleared || e.Verdict == blocks.Unknown && e.LacksControl {
		excluded.Unproven = with(excluded.Unproven, e.Try)
	}
}

func (e *Event) pausesExit() bool {
	return e.Verdict == blocks.Paused || e.Verdict == blocks.PausedOnSuspicion
}

// passesExit reports whether a rejected request goes on through another exit after the verdict e,
// even if its present exit stays usable for other requests.
func (s *State) passesExit(e *Event) bool {
	switch v := e.Verdict; {
	case v == blocks.Undecided, v == blocks.ExitRefused:
		return false
	case e.pausesExit():
		// A request normally waits for its paused exit. Only a new session moves on instead, and
		// only if the site serves other exits of the group.
		return e.GroupHasWorked && e.SessionHasBetterExit
	case e.SessionHasBetterExit && v != blocks.Forbidden:
		return true
	case s.inSession() && (v == blocks.Unknown || v == blocks.Forbidden):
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
