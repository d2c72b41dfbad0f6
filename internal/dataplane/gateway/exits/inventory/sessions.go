package inventory

import (
	"cmp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxUnleased bounds the sessions of one principal that are remembered without a lease.
const maxUnleased = 4096

// Session is what a gateway knows about a session across its leases.
type Session struct {
	// Site is the host that the session is for.
	Site string
	// Exit is the exit of the session's latest lease.
	Exit Exit
	// leaving is the first reason for leaving Exit that was seen since the session last used it. It
	// is remembered because replacing the proxy can take minutes, and by then a banned proxy would
	// only appear to be gone.
	leaving gatewayapi.MoveCause
	// untold is why the session last moved to another exit. It is cleared once the client has been told.
	untold gatewayapi.MoveCause
	// served says that a site has given the session a normal response.
	served bool
	// cookiesInDoubt says that the session has moved to another exit since a request with its
	// cookies last got a page.
	cookiesInDoubt bool
	// ends is when the session ends. It is set while the session has no lease.
	ends time.Time
}

// Move is a session's change of its exit.
type Move struct {
	From  Exit
	Cause gatewayapi.MoveCause
}

// Leaves records why the session must leave its exit, unless a reason is already recorded. cause
// can be empty.
func (s *Session) Leaves(cause gatewayapi.MoveCause) { s.leaving = cmp.Or(s.leaving, cause) }

// WasRejected reports whether the session must leave its exit because of a site.
func (s *Session) WasRejected() bool {
	return s.leaving == gatewayapi.MovedRejected || s.leaving == gatewayapi.MovedCooldown
}

// Stays clears the reason for leaving the exit that Leaves has recorded.
func (s *Session) Stays() { s.leaving = "" }

// arriveAt makes e the exit of the session. It returns the zero Move if the session had no exit
// before, or had the same exit.
func (s *Session) arriveAt(e Exit) Move {
	move := Move{From: s.Exit, Cause: cmp.Or(s.leaving, gatewayapi.MovedOther)}
	s.Exit = e
	s.Stays()
	if move.From.Proxy == nil || move.From.ID() == e.ID() {
		return Move{}
	}

	s.untold = move.Cause
	s.cookiesInDoubt = s.served
	return move
}

// HasMoved notes that the session has moved here from an exit that it has used only through other
// gateways. The session probably has cookies that the site has set for that exit.
func (s *Session) HasMoved(cause gatewayapi.MoveCause) {
	s.untold = cause
	s.cookiesInDoubt = true
}

// Untold returns why the session has moved to another exit, if the client has not been told of that
// move. Otherwise it returns "".
func (s *Session) Untold() gatewayapi.MoveCause { return s.untold }

// Told notes that the client has been told of the session's last move to another exit.
func (s *Session) Told() { s.untold = "" }

// Served notes that the session has got a normal response through e. provesCookies says that the
// response was a page for a request with cookies, which shows that the site accepts those cookies
// from e.
func (s *Session) Served(e Exit, provesCookies bool) {
	s.served = true
	if provesCookies && e.ID() == s.Exit.ID() {
		s.cookiesInDoubt = false
	}
}

// HasCookiesInDoubt reports whether the session's cookies may belong to an address that it has left.
func (s *Session) HasCookiesInDoubt() bool { return s.cookiesInDoubt }

// unleasedSessions has the sessions whose leases the operator has withdrawn. They are remembered so
// that the next lease of such a session is recognized as a change of its exit.
type unleasedSessions struct {
	byKey fair.LRU[sessionKey, *Session]
}

func (all *unleasedSessions) add(key sessionKey, s *Session, ends time.Time) {
	s.ends = ends
	all.byKey.Put(key.principal, key, s, 1)
	all.byKey.Trim(key.principal, maxUnleased)
}

// get returns the session with that key, or nil if it is unknown or has ended.
func (all *unleasedSessions) get(key sessionKey, now time.Time) *Session {
	if s := all.byKey.Get(key); s != nil && s.ends.After(now) {
		return s
	}
	return nil
}

func (all *unleasedSessions) sweep(now time.Time) {
	for key, s := range all.byKey.All() {
		if !s.ends.After(now) {
			all.byKey.Delete(key)
		}
	}
}

// SessionOf returns the session of c, or nil if it has ended or has not had a lease at this gateway.
func (all *Leases) SessionOf(c *Client, now time.Time) *Session {
	if l := all.OfSession(c); l != nil && l.IsAlive(now) {
		return l.Session
	}
	return all.unleased.get(c.sessionKey(), now)
}

// continueSession passes the session of call on to the lease l, or begins a new session. site is
// the host that the session is for, and is empty if the operator has not named it.
func (all *Leases) continueSession(l *Lease, call *LeaseCall, site string) Move {
	l.Session = call.session
	if l.Session == nil {
		l.Session = &Session{Site: strings.Clone(cmp.Or(site, call.client.Target, call.Request.Host))}
	}
	all.unleased.byKey.Delete(call.client.sessionKey())
	return l.Session.arriveAt(l.Exit)
}

// Sweep forgets the sessions without a lease that have ended.
func (all *Leases) Sweep(now time.Time) { all.unleased.sweep(now) }
