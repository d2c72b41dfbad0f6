package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// sessionTier tracks whether a request has moved its session to another tier of proxies. If there
// are no other requests, only a try in a higher tier can show that the site blocks a whole group of
// exits. A new session would pay more for all of its later pages in that tier, so it moves back
// down if that try gets no page either.
type sessionTier uint8

const (
	// sessionUnjudged means that the request has not asked for a verdict on a rejection of its
	// session. It is also the state of a request without a session.
	sessionUnjudged sessionTier = iota
	// sessionJudged means that the request has asked for a verdict on a rejection, and that its
	// session is still in the original tier.
	sessionJudged
	sessionMovedUp
	sessionReturned
)

// askForVerdict notes that a rejection of the session is being judged.
func (t *sessionTier) askForVerdict() {
	if *t == sessionUnjudged {
		*t = sessionJudged
	}
}

// hasAskedForVerdict reports whether the request has asked for a verdict on a rejection of its
// session. The session must then be able to act on that verdict, even in a broad crawl.
func (t *sessionTier) hasAskedForVerdict() bool { return *t != sessionUnjudged }

// mayMoveUp reports whether moving the session to a higher tier could help against a rejection of
// the kind sign for the given path.
func (t *sessionTier) mayMoveUp(e *Event, sign site.Sign, path string) bool {
	mayBeNetwork := sign.Outcome == site.Refused && !sign.HasRetryAfter && !blocks.IsRobots(path)
	return mayBeNetwork && e.SessionHasDearerExit && *t < sessionMovedUp
}

func (t *sessionTier) moveUp() Action {
	*t = sessionMovedUp
	return Action{Step: Retry, Rule: retrySessionMovesUp, next: higherTier}
}

// isInHigherTier reports whether the session may be bound to the tier that it has moved up to. An
// event of the kind NoExit names no tier, so it counts as possibly being in the higher tier.
func (t *sessionTier) isInHigherTier(e *Event) bool {
	return *t == sessionMovedUp && (e.Tier > 0 || e.Kind == NoExit)
}

// moveSessionDown returns the action for one more try, which binds the session to a lower tier of
// proxies again.
func (s *State) moveSessionDown() Action {
	s.sessionTier = sessionReturned
	s.forgetFailures()
	s.wait = exits.NoWait
	return Action{Step: Retry, Rule: retrySessionMovesDown, next: lowerTier}
}
