package retry

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// statedTries counts the tries of a request against a maxTries that the user has set explicitly.
// The other rules stop counting a try as soon as its exit is the likely cause of the rejection.
// That is not strict enough for an explicit limit, so here a try counts until its exit has been
// shown to be the cause.
type statedTries struct {
	// limit is the Site's explicit maxTries, or 0 if the Site sets none.
	limit int
	// rejected counts the judged rejections whose exits have not been shown to be the cause. It is
	// a copy of exits.Assessment.Unexplained.
	rejected int
	// unjudged counts the tries that were sent and have got no verdict, such as parallel second
	// tries.
	unjudged int
}

func (t *statedTries) used() int { return t.rejected + t.unjudged }

// hasLeft reports whether the given number of further tries may reach the site.
func (t *statedTries) hasLeft(tries int) bool { return t.limit == 0 || t.used()+tries <= t.limit }

// update copies the Site's explicit maxTries, and the number of rejections for which no exit was
// shown to be the cause, from e. It ignores an event whose MaxTries is not set.
func (t *statedTries) update(e *Event) {
	if e.MaxTries == 0 {
		return
	}
	t.limit = 0
	if e.StatesMaxTries {
		t.limit = e.MaxTries
	}
	t.rejected = e.Unexplained
}

// mayBeURLsFailure reports whether e is a try that has reached the site, and has failed without its
// proxy being the known cause.
func mayBeURLsFailure(e *Event, a *Action) bool {
	closedWhileIdle := e.Fault.Reused && e.Fault.Cause == transport.Closed && e.Sign == site.Sign{} && !e.Cut
	switch {
	case e.Kind == BrokenOff:
		return true
	case e.Kind != Failed, e.Fault.Progress < transport.Sent:
		return false
	}

	// A failure that looks random is blamed on the proxy only if the proxy is known to be flaky.
	// Until then, that would only be a guess.
	isProxysFault := a.Blame.Certain() || e.Setback.Ordinary && e.Flaky
	return !closedWhileIdle && !isProxysFault
}

// withinStatedTries returns the action a, or an action that ends the tries if a would exceed a
// maxTries that the user has set explicitly.
func (s *State) withinStatedTries(e *Event, a Action) Action {
	if a.Suspect == nil && mayBeURLsFailure(e, &a) {
		s.stated.unjudged++
	}
	switch {
	case !a.Step.sendsAgain(), !s.inspected():
	case !s.stated.hasLeft(1) && s.kept:
		return Action{Step: Replay, Rule: stopStatedTries, Cause: a.Cause, Blame: a.Blame}
	case !s.stated.hasLeft(1):
		return Action{
			Step:     Fail,
			Rule:     stopStatedTries,
			Response: cmp.Or(a.Cause, s.failures.last, failure.NothingFree),
			Cause:    a.Cause,
			Blame:    a.Blame,
		}
	case !s.stated.hasLeft(2) && s.phase == owingResponse:
		// No try would be left for a last resort, so the client gets whatever the next try brings.
		s.phase = lastTry
	}
	return a
}

// spent returns how many tries have counted against the Site's maxTries.
func (s *State) spent() int {
	if s.stated.limit == 0 {
		return s.blocked.spent
	}
	return max(s.blocked.spent, s.stated.used())
}
