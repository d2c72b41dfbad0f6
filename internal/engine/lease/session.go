package lease

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// maxDormant limits how many sessions are remembered after their lease has ended.
const maxDormant = 20_000

// session is a series of leases that one principal holds under one ID, one lease at a time.
type session struct {
	name     keyName
	id       string
	selector [16]byte
	target   string
	// lease is the session's live lease. It is nil while the session is dormant.
	lease *record
	// lastID is the ID of the session's current or last lease. It is kept for late reports.
	lastID string
	// proxy is the proxy of the lease lastID. It can be unknown after a restart.
	proxy types.NamespacedName
	// country is that of the proxy, or "" if it is unknown. After a restart, it is unknown until the
	// session is used again.
	country string
	// before is the session's previous lease, the one before its current or last lease (lastID). It
	// can be unknown after a restart.
	before stay
	// exit identifies the exit of the lease lastID. After a restart, it is empty for a session that
	// has no live lease.
	exit string
	// movedFrom is the proxy of the session's previous lease. It is set only if the session was
	// still alive and had another exit, which means that the session has moved.
	movedFrom types.NamespacedName
	// lostUntil is set if the session's proxy has gone. It is the time at which the session's lease
	// would have expired.
	lostUntil time.Time
	// left is the proxy that the session had when it was ended explicitly, as by EndSession.
	left   types.NamespacedName
	forget time.Time
	// place is the session's position in the queue of all dormant sessions, which are those whose
	// lease has ended.
	place int
	// amongOwn is the session's position in the queue of its principal's dormant sessions, which
	// are those whose lease has ended.
	amongOwn int
}

// stay records one lease of a session, and the proxy that the lease was on.
type stay struct {
	proxy types.NamespacedName
	lease string
}

// leaseOn returns the ID of the session's last lease on the named proxy, or "" if neither of the
// session's last two leases was on that proxy.
func (s *session) leaseOn(proxy types.NamespacedName) string {
	switch proxy {
	case s.proxy:
		return s.lastID
	case s.before.proxy:
		return s.before.lease
	}
	return ""
}

// sessionTable holds the sessions. A session whose lease has ended is called dormant, and is
// remembered for a while.
type sessionTable struct {
	// window is how long a session is remembered after its lease has ended.
	window  time.Duration
	journal *journal
	byName  map[keyName]*session
	dormant queue[*session]
	// dormantOf holds the dormant sessions, whose leases have ended, by principal.
	dormantOf holdings[*session]
}

func newSessionTable(window time.Duration, journal *journal) *sessionTable {
	forget := func(s *session) time.Time { return s.forget }
	return &sessionTable{
		window: window, journal: journal,
		byName:    map[keyName]*session{},
		dormant:   newQueue(forget, func(s *session) *int { return &s.place }),
		dormantOf: newHoldings(forget, func(s *session) *int { return &s.amongOwn }),
	}
}

// alive returns the named session unless it has expired or was ended.
func (t *sessionTable) alive(name keyName, now time.Time) *session {
	if s := t.byName[name]; s != nil && (s.lease != nil || now.Before(s.lostUntil)) {
		return s
	}
	return nil
}

func (t *sessionTable) hasLease(name keyName) bool {
	s := t.byName[name]
	return s != nil && s.lease != nil
}

// leftProxy reports whether the named session was ended explicitly, as by EndSession, and returns
// the proxy that the session had then.
func (t *sessionTable) leftProxy(name keyName) (_ types.NamespacedName, ended bool) {
	if s := t.byName[name]; s != nil {
		return s.left, s.left.Name != ""
	}
	return types.NamespacedName{}, false
}

// bind makes r the lease of the named session. It returns the lease that the session had until now,
// or nil.
func (t *sessionTable) bind(r *record, name keyName, selector [16]byte) (previous *record) {
	old, wasAlive := t.byName[name], t.alive(name, r.start) != nil
	switch {
	case old == nil:
	case old.lease != nil:
		previous = old.lease
		previous.session = nil
	default:
		t.drop(old)
		t.journal.session(name)
	}

	r.session = &session{
		name:     name,
		id:       name.key[len(sessionKeyPrefix):],
		selector: selector,
		target:   r.target,
		lease:    r,
		lastID:   r.id,
		proxy:    r.proxy,
	}

	r.session.exit = r.account.key.ID()
	if r.exit != nil {
		r.session.exit = r.exit.Name
	}
	if wasAlive && old.exit != r.session.exit {
		r.session.movedFrom = old.proxy
	}
	if old != nil {
		r.session.before = stay{old.proxy, old.lastID}
	}

	t.byName[name] = r.session
	return previous
}

// unbind detaches the ending lease r from its session, if it has one. The session becomes dormant:
// it has no lease, but is remembered for a while.
func (t *sessionTable) unbind(r *record, how ending, at time.Time) {
	s := r.session
	if s == nil {
		return
	}

	r.session = nil
	s.lease = nil
	s.forget = at.Add(t.window)
	switch how {
	case endGone:
		s.lostUntil = r.expires
		if s.forget.Before(r.expires) {
			s.forget = r.expires
		}
	case endReleased:
		s.left = r.proxy
	case endNone, endExpired:
	}

	t.journal.session(s.name)
	t.addDormant(s)
}

// addDormant remembers the session s, which has no lease, until s.forget. It can be forgotten
// earlier if there are too many such sessions and its principal has the most.
func (t *sessionTable) addDormant(s *session) {
	t.byName[s.name] = s
	t.dormant.push(s)
	t.dormantOf.push(s.name.principal, s)
	if t.dormant.Len() > maxDormant {
		t.drop(t.dormantOf.firstOfLargest(s.name.principal))
	}
}

// endDormant ends a session that has lost its proxy and has no lease, so that the next use of its
// ID starts a new session.
func (t *sessionTable) endDormant(s *session) {
	s.lostUntil = time.Time{}
	t.journal.session(s.name)
}

// drop forgets a session whose lease has ended.
func (t *sessionTable) drop(s *session) {
	t.dormant.remove(s)
	t.dormantOf.remove(s.name.principal, s)
	delete(t.byName, s.name)
}

func (t *sessionTable) expire(now time.Time) {
	for s, ok := t.dormant.first(); ok && !s.forget.After(now); s, ok = t.dormant.first() {
		t.drop(s)
	}
}
