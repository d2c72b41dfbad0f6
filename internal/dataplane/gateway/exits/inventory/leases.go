package inventory

import (
	"maps"
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// connectionTTL is how far ahead a lease is extended while it has connections. It bounds how
	// long a gateway that has died keeps the slot of a capped proxy, and how long the operator can
	// be away before such a connection is closed.
	connectionTTL = gatewayapi.CappedValidity
	// shortestTTL is the shortest lifetime that is requested for a session's lease. It leaves time
	// for the first extension.
	shortestTTL = 2 * time.Second
	// expiryMargin is how long before the end of its lease a connection to a capped proxy is closed.
	expiryMargin = 200 * time.Millisecond
	// LongestCall is longer than any request for a lease can take. A lease that the operator has
	// withdrawn is remembered for that long.
	LongestCall = MaxWait + 2*operatorclient.CallTimeout
	// maxReleased bounds the releases that are kept while the operator is away.
	maxReleased = 100_000
)

type sessionKey struct{ principal, id string }

// Lease is a lease that the operator has granted.
type Lease struct {
	ID string
	// Exit is the leased exit. Its Vendor is set only if the lease belongs to a session.
	Exit Exit
	// Session is nil unless the lease was granted to a session.
	Session *Session
	// Selector is the proxy selector, from the client's user name, with which the session was started.
	Selector string
	// Served says that the lease has carried something other than the site's rejections. The code
	// that uses the lease sets this field.
	Served bool

	// session identifies the lease's session. Its id is empty unless this is the current lease of a
	// session. Any other lease is released with its last connection.
	session sessionKey
	ttl     time.Duration
	users   int
	// granted is until when the gateway may use the lease. On a capped proxy, that is at most
	// connectionTTL ahead. It is zero once the lease has ended.
	granted time.Time
	// kept is until when the operator's ledger keeps a session's lease, which on a capped proxy can
	// be later than granted. It is zero once the lease has ended.
	kept time.Time
	// wanted is when the session will end if it is not used again.
	wanted time.Time
	// doubted says that the ledger may have ended or moved the session, so the operator is asked
	// before the next use.
	doubted bool
	// expiry is the timer that closes the connections to a capped proxy when the lease ends.
	expiry clock.Timer
}

// IsAlive reports whether the session of l is in use or has not ended yet.
func (l *Lease) IsAlive(now time.Time) bool { return l.users > 0 || l.wanted.After(now) }

// HasExpired reports whether l is on a capped proxy, whose slot the gateway may no longer use.
func (l *Lease) HasExpired(now time.Time) bool {
	return l.Exit.Proxy.Spec.Capped && !l.granted.After(now)
}

// NeedsConfirmation reports whether the operator should be asked before l is used again. An idle
// lease on a capped proxy could end before a new connection under it is reported.
func (l *Lease) NeedsConfirmation(now time.Time) bool {
	runningOut := l.Exit.Proxy.Spec.Capped && l.users == 0 && l.granted.Sub(now) < min(l.ttl, connectionTTL)*2/3
	idHasExpired := l.Exit.Vendor != nil && l.Exit.Vendor.HasExpired(now)
	return l.doubted || runningOut || idHasExpired
}

// SetTTL sets for how long the session lasts after its last use.
func (l *Lease) SetTTL(ttl time.Duration) { l.ttl = ttl }

// Leases has the leases of one gateway.
type Leases struct {
	clock          clock.WithDelayedExecution
	reportDue      timing.Signal
	view           *View
	vendor         *VendorExits
	cut            func(*Lease)
	mayHaveExpired func(*Lease)

	byID     map[string]*Lease
	sessions map[sessionKey]*Lease
	unleased unleasedSessions
	// perPrincipal counts the sessions of each principal.
	perPrincipal map[string]int
	// pendingCalls has the sessions for which the operator is being asked. A channel is closed when the
	// operator has responded.
	pendingCalls map[sessionKey]chan struct{}
	// retired has the IDs of the leases that the operator has withdrawn, and when. The response
	// that grants such a lease can still be on its way.
	retired map[string]time.Time
	// pendingMoves has the moves that Accept has not passed on yet, by the ID of the new lease.
	pendingMoves map[string]pendingMove
	// released has the leases that the next report gives back.
	released []string
}

func newLeases(o *Options, view *View, vendor *VendorExits) *Leases {
	return &Leases{
		clock: o.Clock, reportDue: o.ReportDue, view: view, vendor: vendor,
		cut: o.Cut, mayHaveExpired: o.MayHaveExpired,
		byID: map[string]*Lease{}, sessions: map[sessionKey]*Lease{}, perPrincipal: map[string]int{},
		pendingCalls: map[sessionKey]chan struct{}{}, retired: map[string]time.Time{},
		pendingMoves: map[string]pendingMove{},
	}
}

// OfSession returns the current lease of the session of c, or nil.
func (all *Leases) OfSession(c *Client) *Lease { return all.sessions[c.sessionKey()] }

// Sessions counts all sessions.
func (all *Leases) Sessions() int { return len(all.sessions) }

// SessionsOf counts the sessions of a principal.
func (all *Leases) SessionsOf(principal string) int { return all.perPrincipal[principal] }

// Use increases the count of the open tries that use l.
func (all *Leases) Use(l *Lease) { l.users++ }

// Unuse undoes Use.
func (all *Leases) Unuse(l *Lease, now time.Time) {
	l.users--
	l.wanted = now.Add(l.ttl)
	all.DropIfUnused(l)
}

// DropIfUnused releases l, unless a try uses it or it is the current lease of a session.
func (all *Leases) DropIfUnused(l *Lease) {
	if l.users == 0 && l.session.id == "" {
		all.forget(l)
		all.release(l.ID)
	}
}

// Expire closes the connections under l if it is on a capped proxy, and could not be extended.
func (all *Leases) Expire(l *Lease, now time.Time) {
	if l.HasExpired(now) {
		all.cutUsers(l)
	}
}

// DisownAll detaches every lease from its session, so that each is released when its last
// connection closes.
func (all *Leases) DisownAll() {
	for _, l := range all.byID {
		all.disown(l)
	}
}

// grant records that the operator has made l valid for the duration valid. The gateway had asked for the
// duration ttl at the time sent. grant makes sure that a capped proxy is not used after the lease's end.
func (all *Leases) grant(l *Lease, sent time.Time, ttl, valid gatewayapi.Millis, now time.Time) {
	sent = sent.Add(-expiryMargin)
	l.granted = policy.Later(l.granted, sent.Add(valid.Duration()))
	capped := l.Exit.Proxy.Spec.Capped
	switch {
	case !capped:
		l.kept = l.granted
	case valid > 0:
		l.kept = sent.Add(max(ttl, valid).Duration())
	}

	switch {
	case l.expiry != nil:
		l.expiry.Reset(l.granted.Sub(now))
	case capped:
		// Use a new goroutine, because a fake clock holds its own lock during the callback.
		l.expiry = all.clock.AfterFunc(l.granted.Sub(now), func() { go all.mayHaveExpired(l) })
	}
}

func (all *Leases) cutUsers(l *Lease) {
	if l.users > 0 {
		all.cut(l)
	}
}

// doubt marks all leases as needing to be checked with the operator before their next use, after a
// gap in the operator's updates. newEpoch says that the operator has a new ledger, which knows none
// of the leases.
func (all *Leases) doubt(newEpoch bool) {
	for _, l := range all.byID {
		l.doubted = true
		if newEpoch {
			all.lose(l)
		}
	}
}

// lose records that l has ended in the operator's ledger. If the proxy has no cap on concurrent
// leases, the lease's connections stay open, and its session is restored with the next use.
func (all *Leases) lose(l *Lease) {
	l.doubted = true
	l.granted, l.kept = time.Time{}, time.Time{}
	if l.Exit.Proxy.Spec.Capped {
		all.cutUsers(l)
	}
}

func (all *Leases) retire(r gatewayapi.Retired, now time.Time) {
	all.retired[r.ID] = now
	l := all.byID[r.ID]
	if l == nil {
		all.release(r.ID)
		return
	}

	if r.Cut {
		all.cutUsers(l)
	} else if l.session.id != "" { // the session has not been ended, so it has moved or is about to
		all.unleased.add(l.session, l.Session, now.Add(l.ttl))
	}
	all.disown(l)
}

// joinSession makes l the current lease of the session of c.
func (all *Leases) joinSession(l *Lease, c *Client, now time.Time) {
	if old := all.OfSession(c); old != nil && old != l {
		all.disown(old)
	}
	if l.session.id == "" {
		l.session = sessionKey{c.Principal, strings.Clone(c.Session)}
		l.Selector = c.Selector
		all.sessions[l.session] = l
		all.perPrincipal[c.Principal]++
	}

	l.ttl = c.TTL
	l.wanted = now.Add(c.TTL)
}

// disown separates l from its session, if it has one, and releases it with its last connection.
func (all *Leases) disown(l *Lease) {
	all.leaveSession(l)
	all.DropIfUnused(l)
}

func (all *Leases) leaveSession(l *Lease) {
	if l.session.id != "" {
		delete(all.sessions, l.session)
		all.perPrincipal[l.session.principal]--
		l.session = sessionKey{}
	}
}

func (all *Leases) forget(l *Lease) {
	delete(all.byID, l.ID)
	all.vendor.Release(l.Exit.Vendor, all.clock.Now())
	l.Exit.Vendor = nil
	if l.expiry != nil {
		l.expiry.Stop()
	}
}

func (all *Leases) release(id string) {
	all.released = append(all.released, id)
	all.reportDue.Send() // another request may be waiting for the slot
}

// Due forgets the sessions that have ended, and returns the leases to extend. The caller passes the
// operator's response to Extend.
func (all *Leases) Due(now time.Time) map[string]gatewayapi.Millis {
	maps.DeleteFunc(all.retired, func(_ string, at time.Time) bool { return now.Sub(at) > LongestCall })
	maps.DeleteFunc(all.pendingMoves, func(_ string, m pendingMove) bool { return !m.ends.After(now) })

	extend := map[string]gatewayapi.Millis{}
	for _, l := range all.byID {
		wanted, ttl := l.wanted, l.ttl
		if l.users > 0 {
			ttl = max(ttl, shortestTTL)
			if l.session.id == "" {
				ttl = connectionTTL
			}
			wanted = now.Add(ttl)
		}

		endsTooSoon := wanted.Sub(l.kept) > 2*expiryMargin && l.kept.Sub(now) < max(ttl*2/3, shortestTTL)
		slotEndsSoon := l.users > 0 && ttl > connectionTTL && l.granted.Sub(now) < connectionTTL*2/3
		switch {
		case !wanted.After(now):
			// The lease is not released. Another gateway may keep it alive, and a release could
			// overtake this gateway's next request for it.
			all.leaveSession(l)
			all.forget(l)
		case l.kept.IsZero(): // the lease has ended
		case endsTooSoon, slotEndsSoon:
			extend[l.ID] = gatewayapi.MillisOf(wanted.Sub(now))
		}
	}
	return extend
}

// Extend applies the extensions that the operator has granted in response to a report, which was
// sent at the time sent. A lease that was asked for and not extended has ended.
func (all *Leases) Extend(asked, granted map[string]gatewayapi.Millis, sent, now time.Time) {
	for id, ttl := range asked {
		switch valid, extended := granted[id]; {
		case all.byID[id] == nil:
		case extended:
			all.grant(all.byID[id], sent, ttl, valid, now)
		default:
			all.lose(all.byID[id])
		}
	}
}

// TakeReleased returns the leases that the next report gives back.
func (all *Leases) TakeReleased() []string {
	released := all.released
	all.released = nil
	return released
}

// KeepReleased undoes TakeReleased for a report that was not delivered.
func (all *Leases) KeepReleased(ids []string) {
	if len(all.released) < maxReleased {
		all.released = append(all.released, ids...)
	}
}
