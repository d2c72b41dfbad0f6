package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// sessionTier says where a request has taken its new session. Without other requests, only a try in a higher tier can show that the site
// blocks a whole group. The session would pay for all of its later pages there, so it returns if that try is rejected too.
type sessionTier uint8

const (
	sessionStayed sessionTier = iota
	sessionMovedUp
	sessionReturned
)

// mayMoveSessionUp reports whether a higher tier could help the request's session against sign.
func (s *State) mayMoveSessionUp(e *Event, sign site.Sign) bool {
	mayBeNetwork := sign.Outcome == site.Refused && !sign.NamesEnd && !blocks.IsRobots(s.Path)
	return mayBeNetwork && e.Rank.SessionMayMoveUp && s.sessionTier == sessionStayed
}

// afterLastTry gives up, unless a new session has been refused by a group that the site has never served.
func (s *State) afterLastTry(e *Event) Action {
	groupMayBeBlocked := e.Verdict == blocks.Unknown && e.Rank.Unpromising
	if !groupMayBeBlocked || !s.mayMoveSessionUp(e, s.blocked.sign) {
		return s.abandon(e)
	}
	s.sessionTier = sessionMovedUp
	return Action{Step: Retry, MoveUp: true}
}

// returnSession sends one more try, which binds the session to a lower tier again.
func (s *State) returnSession() Action {
	s.sessionTier = sessionReturned
	s.blocked.wait = exits.NoWait
	return Action{Step: Retry, MoveDown: true}
}
