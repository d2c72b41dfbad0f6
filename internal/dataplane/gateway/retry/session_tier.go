package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// sessionTier says where a request has taken its session. Without other requests, only a try in a higher tier can show that the site
// blocks a whole group. A new session would pay for all of its later pages there, so it returns if that try gets no page either.
type sessionTier uint8

const (
	// sessionUnjudged is also the state of a request without a session.
	sessionUnjudged sessionTier = iota
	// sessionJudged has asked for a verdict, and is still in its tier.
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

// hasAskedForVerdict reports whether the session must be able to act on one, even in a broad crawl.
func (t *sessionTier) hasAskedForVerdict() bool { return *t != sessionUnjudged }

// mayMoveUp reports whether a higher tier could help the session against a sign for that path.
func (t *sessionTier) mayMoveUp(e *Event, sign site.Sign, path string) bool {
	mayBeNetwork := sign.Outcome == site.Refused && !sign.HasRetryAfter && !blocks.IsRobots(path)
	return mayBeNetwork && e.SessionHasDearerExit && *t < sessionMovedUp
}

func (t *sessionTier) moveUp() Action {
	*t = sessionMovedUp
	return Action{Step: Retry, next: higherTier}
}

// isInHigherTier reports whether the session may be bound to the tier that it has moved up to. An event without an exit names no tier.
func (t *sessionTier) isInHigherTier(e *Event) bool {
	return *t == sessionMovedUp && (e.Tier > 0 || e.Kind == NoExit)
}

// moveDown sends one more try, which binds the session to a lower tier again.
func (t *sessionTier) moveDown() Action {
	*t = sessionReturned
	return Action{Step: Retry, next: lowerTier}
}
