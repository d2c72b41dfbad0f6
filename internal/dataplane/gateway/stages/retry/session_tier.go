package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// sessionTier tracks whether a request has moved its session to another tier of proxies. If there
// are no other requests, only a try in a higher tier can show that the site blocks a whole group of
// exits. A new session would pay more for all of its later pages in that tier, so it moves back
// down if that try gets no page either.
type sessionTier uint8

const (
	sessionUnmoved sessionTier = iota
	sessionMovedUp
	sessionReturned
)

// sessionHasVerdict reports whether the request has asked for a verdict on a rejection of its session.
// The session must then be able to act on that verdict, even in a broad crawl.
func (s *State) sessionHasVerdict() bool { return s.inSession() && s.blocked.sign != site.Sign{} }

// mayMoveSessionUp reports whether a higher tier could help the session against a rejection of the kind
// sign.
func (s *State) mayMoveSessionUp(e *Event, sign site.Sign) bool {
	mayBeNetwork := sign.Outcome == site.Refused && !sign.HasRetryAfter && !blocks.IsRobots(s.Path)
	return mayBeNetwork && e.SessionHasDearerExit && s.sessionTier == sessionUnmoved
}

// hasMovedSessionUp reports whether the session may be bound to the tier that it has moved up to. An
// event of the kind NoExit names no tier, so it counts as possibly being in the higher tier.
func (s *State) hasMovedSessionUp(e *Event) bool {
	return s.sessionTier == sessionMovedUp && (e.Tier > 0 || e.Kind == NoExit)
}

// moveSessionDown returns the action for one more try, which binds the session to its old tier again.
func (s *State) moveSessionDown() Action {
	s.sessionTier = sessionReturned
	s.forgetFailures()
	s.need.Wait = exits.NoWait
	s.need.Tiers.Floor, s.need.Tiers.Dearer = 0, policy.Above(s.sessionLeft)
	return retryBy(retrySessionMovesDown)
}
