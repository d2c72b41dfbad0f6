package lease

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// maxDormant bounds the sessions that are remembered after their lease has ended.
const maxDormant = 20_000

// Session asks for the one lease that a principal holds under an ID. The ledger moves a session only if, at that moment, its current
// proxy cannot serve the request. Gateways that ask at the same time therefore get the same lease.
type Session struct {
	ID string
	// Selector stands for the selector as the client wrote it. It must not change while the session lives.
	Selector [16]byte
	// Target is the site that a new session is for. It defaults to the request's target.
	Target string
	// Strict fails a request instead of moving the session.
	Strict bool
	// Previous is the proxy that a gateway last knew the session to be on. It is used if the ledger has forgotten the session.
	Previous types.NamespacedName
}

// session is guarded by the ledger's mutex.
type session struct {
	name     keyName
	id       string
	selector [16]byte
	target   string
	// lease is nil while the session is dormant. lastID is the ID of the current or last lease, for late reports.
	lease  *record
	lastID string
	// lostUntil is when a session whose proxy has gone would have expired.
	lostUntil time.Time
	// left is the proxy of a session that was ended on request.
	left   types.NamespacedName
	forget time.Time
	place  int
}

// aliveSession returns the session of req unless it has expired or was ended. l.mu is held.
func (l *Ledger) aliveSession(req *Request, now time.Time) *session {
	if s := l.sessions[req.keyName()]; s != nil && (s.lease != nil || now.Before(s.lostUntil)) {
		return s
	}
	return nil
}

// prepare turns the target of req into the one to pick for. l.mu is held.
func (l *Ledger) prepare(req *Request, now time.Time) {
	req.leaseTarget = cmp.Or(req.Session.Target, req.Target)
	if s := l.aliveSession(req, now); s != nil {
		req.leaseTarget = cmp.Or(s.target, req.leaseTarget)
	}
	if req.Gateway != "" {
		req.host, req.Target = withParents(req.Target), withParents(req.Target, req.leaseTarget)
	} else {
		req.Target = cmp.Or(req.Target, req.leaseTarget)
		req.host = req.Target
	}
}

// resume answers req with its session's lease. ok is false if the session needs a new one. l.mu is held.
func (l *Ledger) resume(req Request, now time.Time) (_ Lease, ok bool, err error) {
	s := l.aliveSession(&req, now)
	if s == nil {
		return Lease{}, false, nil
	}
	if s.selector != req.Session.Selector {
		return Lease{}, true, ErrSessionMismatch
	}
	if r, p, err := l.find(s.lastID, req.Principal, now); err == nil && r == s.lease && p.Serving() && req.matches(p) && l.usable(r, req, now) {
		if l.journal.withholds(p) {
			return Lease{}, true, ErrStoreUnavailable
		}
		r.heldBy(req.Gateway)
		l.setTTL(r, req.TTL, now)
		return r.lease(p), true, nil
	}
	if req.Session.Strict {
		return Lease{}, true, ErrSessionLost
	}
	return Lease{}, false, nil
}

func (l *Ledger) usable(r *record, req Request, now time.Time) bool {
	s := r.account.seat()
	return s != nil && !r.account.withdrawn && !slices.Contains(req.Avoid, r.proxy) && s.cooled(standing{}, req.host, now).hindrance == hindranceNone
}

// restore puts a session that a gateway has kept through a restart of the operator back on its proxy. l.mu is held.
func (l *Ledger) restore(req Request, now time.Time) (_ Lease, ok bool, err error) {
	previous := req.Session.Previous
	if s := l.sessions[req.keyName()]; previous.Name == "" || l.aliveSession(&req, now) != nil || s != nil && s.left.Name != "" {
		return Lease{}, false, nil
	}
	if s := l.seats[previous]; s != nil && req.matches(s.proxy) && !slices.Contains(req.Avoid, previous) {
		if lease, ok, err := l.tryAcquire(s, req, now); ok || err != nil {
			return lease, ok, err
		}
	}
	if req.Session.Strict {
		return Lease{}, false, ErrSessionLost
	}
	return Lease{}, false, nil
}

// pickFor is pick for a request. After EndSession, it prefers another proxy than the session had. For a gateway, it prefers one
// without a cap. l.mu is held.
func (l *Ledger) pickFor(req Request, now time.Time) (*seat, *NoMatchError) {
	pick := func(avoid []types.NamespacedName) (*seat, *NoMatchError) {
		if q := req.Query; req.Gateway != "" {
			q.uncapped = true
			if best, _ := l.pick(q, now, avoid...); best != nil {
				return best, nil
			}
		}
		return l.pick(req.Query, now, avoid...)
	}
	if s := l.sessions[req.keyName()]; s != nil && s.left.Name != "" {
		if best, _ := pick(append(slices.Clip(req.Avoid), s.left)); best != nil {
			return best, nil
		}
	}
	return pick(req.Avoid)
}

// bind makes r the lease of the request's session. l.mu is held.
func (l *Ledger) bind(r *record, req Request, now time.Time) {
	name := req.keyName()
	if s := l.sessions[name]; s != nil && s.lease != nil {
		s.lease.session = nil
		l.retire(s.lease, false, now)
	} else if s != nil {
		l.dormant.remove(s)
		l.journal.session(name)
	}
	l.attachSession(r, name, req.Session.Selector)
}

func (l *Ledger) attachSession(r *record, name keyName, selector [16]byte) {
	r.session = &session{name: name, id: name.key[len(sessionKeyPrefix):], selector: selector, target: r.target, lease: r, lastID: r.id}
	l.sessions[name] = r.session
}

// unbind makes the session of r dormant, if r has one. l.mu is held.
func (l *Ledger) unbind(r *record, how ending, at time.Time) {
	s := r.session
	if s == nil {
		return
	}
	r.session, s.lease, s.forget = nil, nil, at.Add(l.o.CooldownWindow)
	switch how {
	case endGone:
		if s.lostUntil = r.expires; s.forget.Before(r.expires) {
			s.forget = r.expires
		}
	case endReleased:
		s.left = r.proxy
	case endNone, endExpired:
	}
	l.journal.session(s.name)
	l.keepDormant(s)
}

func (l *Ledger) keepDormant(s *session) {
	if l.dormant.push(s); l.dormant.Len() > maxDormant {
		oldest, _ := l.dormant.first()
		l.dormant.remove(oldest)
		delete(l.sessions, oldest.name)
	}
}

func (l *Ledger) forgetSessions(now time.Time) {
	for s, ok := l.dormant.due(now); ok; s, ok = l.dormant.due(now) {
		delete(l.sessions, s.name)
	}
}

func (l *Ledger) sessionNamed(principal, id string) *session {
	return l.sessions[sessionName(principal, id)]
}

// SessionLease returns the ID of the current or last lease of a session, for Get and Report. It returns "" for an unknown session.
func (l *Ledger) SessionLease(principal, id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	if s := l.sessionNamed(principal, id); s != nil {
		return s.lastID
	}
	return ""
}

// EndSession ends a session, and has gateways close its connections. Its next use gets another proxy if one is free. Ending an
// unknown session changes nothing. Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) EndSession(ctx context.Context, principal, id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	if !l.o.MayGrant() {
		return ErrMayNotGrant
	}
	if s := l.sessionNamed(principal, id); s != nil && s.lease != nil {
		l.retire(s.lease, true, now)
		l.serve(now)
	} else if s != nil {
		s.lostUntil = time.Time{}
		l.journal.session(s.name)
	}
	return l.commit(ctx, false)
}
