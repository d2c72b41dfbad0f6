package lease

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// maxDormant bounds the sessions that are remembered after their lease has ended.
const maxDormant = 20_000

// session is one principal's name for a series of leases.
type session struct {
	name     keyName
	id       string
	selector [16]byte
	target   string
	// lease is nil while the session is dormant. lastID is the ID of the current or last lease, for late reports.
	lease  *record
	lastID string
	// proxy is that of the lease lastID, and before the stay that came before it. Both can be unknown after a restart.
	proxy  types.NamespacedName
	before stay
	// exit identifies the exit of the lease lastID. It is empty for a dormant session after a restart.
	exit string
	// movedFrom is the proxy of the lease before, if the session was alive and had another exit.
	movedFrom types.NamespacedName
	// lostUntil is when a session whose proxy has gone would have expired.
	lostUntil time.Time
	// left is the proxy of a session that was ended on request.
	left   types.NamespacedName
	forget time.Time
	// place and amongOwn are its positions among all dormant sessions and among those of its principal.
	place, amongOwn int
}

// stay is one lease of a session.
type stay struct {
	proxy types.NamespacedName
	lease string
}

// leaseOn returns the ID of the session's last lease on the named proxy, or "" if neither of its last two was on it.
func (s *session) leaseOn(proxy types.NamespacedName) string {
	switch proxy {
	case s.proxy:
		return s.lastID
	case s.before.proxy:
		return s.before.lease
	}
	return ""
}

// sessionTable has the sessions. One whose lease has ended is dormant, and is remembered for a while.
type sessionTable struct {
	// window is how long a dormant session is remembered.
	window  time.Duration
	journal *journal
	byName  map[keyName]*session
	dormant queue[*session]
	// dormantOf has the same sessions by principal.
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

// leftProxy returns the proxy that the named session had when it was ended on request, and whether it was.
func (t *sessionTable) leftProxy(name keyName) (_ types.NamespacedName, ended bool) {
	if s := t.byName[name]; s != nil {
		return s.left, s.left.Name != ""
	}
	return types.NamespacedName{}, false
}

// bind makes r the lease of the named session. It returns the lease that the session had until now, or nil.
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
	r.session = &session{name: name, id: name.key[len(sessionKeyPrefix):], selector: selector, target: r.target, lease: r, lastID: r.id, proxy: r.proxy}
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

// unbind makes the session of r dormant, if r has one.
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

// addDormant remembers s until s.forget, or until there are too many and its principal has the most.
func (t *sessionTable) addDormant(s *session) {
	t.byName[s.name] = s
	t.dormant.push(s)
	t.dormantOf.push(s.name.principal, s)
	if t.dormant.Len() > maxDormant {
		t.drop(t.dormantOf.firstOfLargest(s.name.principal))
	}
}

// endDormant ends a dormant session that has lost its proxy, so that its next use starts a new one.
func (t *sessionTable) endDormant(s *session) {
	s.lostUntil = time.Time{}
	t.journal.session(s.name)
}

// drop forgets a dormant session.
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
