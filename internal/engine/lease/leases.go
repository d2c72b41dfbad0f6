package lease

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// leaseTable holds the live leases. It also remembers ended leases, so that reports on them can
// still arrive late.
type leaseTable struct {
	o        *Options
	roster   *roster
	sessions *sessionTable
	feeds    *feedSet
	journal  *journal

	byID map[string]*record
	// byKey has the leases whose request had an idempotency key.
	byKey map[keyName]*record
	// byExit holds the leases that have an exit of a rotating proxy, keyed by the exit's name.
	byExit map[string]*record
	live   queue[*record]
	held   fair.Counts
	moved  moveTable
	ended  tombstoneTable
	// grants counts the leases that have been granted, which gives each grant a sequence number.
	grants uint64
	// endings counts the leases that have ended, by how they ended.
	endings Ended
}

func newLeaseTable(o *Options, roster *roster, sessions *sessionTable, feeds *feedSet, journal *journal) *leaseTable {
	return &leaseTable{
		o: o, roster: roster, sessions: sessions, feeds: feeds, journal: journal,
		byID:   map[string]*record{},
		byKey:  map[keyName]*record{},
		byExit: map[string]*record{},
		live:   newQueue(func(r *record) time.Time { return r.expires }, func(r *record) *int { return &r.inLive }),
		moved:  moveTable{},
		ended:  newTombstoneTable(o.MaxRemembered, o.Clock.Now()),
	}
}

// grant records a new lease on the proxy s for the request c.
func (t *leaseTable) grant(s *seat, c *claim, now time.Time) *record {
	ttl := min(c.TTL, t.o.MaxLifetime)
	r := &record{
		id: rand.Text(), principal: c.Principal, target: c.leaseTarget, account: t.roster.account(s.key),
		proxy: s.proxy.Key, start: now, expires: now.Add(ttl), ttl: ttl,
	}
	r.account.ids.Seed(t.o.Seed)
	r.exit = exitFor(s.proxy, r.account, c, now)
	r.heldBy(c.Gateway, now)
	if c.Session.ID != "" {
		if previous := t.sessions.bind(r, c.keyName(), c.Session.Selector); previous != nil {
			t.retire(previous, finishConnections, now)
		}
		r.session.country = countryOf(s.proxy)
	} else if c.Key != "" {
		r.key = c.keyName()
		r.body = c.Body
	}

	t.grants++
	r.account.lastLeased = t.grants
	s.lastUsed = now
	t.add(r, now)
	return r
}

// add puts the lease r into all indexes and counts of live leases.
func (t *leaseTable) add(r *record, now time.Time) {
	t.byID[r.id] = r
	if r.key != (keyName{}) {
		t.byKey[r.key] = r
	}
	t.addExit(r)
	t.live.push(r)
	t.held.Add(r.principal, 1)
	r.account.held.push(r)
	t.journal.lease(r)
	t.roster.refresh(r.account.seat(), now)
}

// owned returns the live lease id if it belongs to principal, and otherwise nil.
func (t *leaseTable) owned(id, principal string) *record {
	if r := t.byID[id]; r != nil && r.principal == principal {
		return r
	}
	return nil
}

// find returns the live lease id of principal, and the fleet's current snapshot of its proxy. If
// that proxy has gone or lost its address, find ends the lease.
func (t *leaseTable) find(id, principal string, now time.Time) (*record, *fleet.Proxy, error) {
	if r := t.owned(id, principal); r != nil && !r.retired {
		p := t.o.Fleet.Get(r.proxy)
		if p != nil && p.LeaseKey() == r.account.key && p.OwnsAddress() {
			return r, p, nil
		}
		t.end(r, endGone, now)
	}

	_, left := t.ended.find(id, principal, now)
	switch left.how {
	case endExpired:
		return nil, nil, ErrExpired
	case endGone:
		return nil, nil, ErrProxyGone
	default:
		return nil, nil, ErrUnknownLease
	}
}

// setTTL makes r expire ttl from now, within its maximum lifetime. It never shortens a lease that a
// gateway relies on.
func (t *leaseTable) setTTL(r *record, ttl time.Duration, now time.Time) {
	if len(r.gateways) > 0 {
		ttl = max(ttl, r.expires.Sub(now))
	}
	r.ttl = min(ttl, r.start.Add(t.o.MaxLifetime).Sub(now))
	t.setExpiry(r, now.Add(r.ttl), now)
}

func (t *leaseTable) setExpiry(r *record, expires, now time.Time) {
	r.expires = expires
	t.journal.lease(r)
	t.live.moved(r)
	r.account.held.moved(r)
	t.roster.refresh(r.account.seat(), now)
}

// releaseBy removes gateway from the holders of the lease id. The lease ends if that was its last
// gateway, unless a session still needs the lease.
func (t *leaseTable) releaseBy(id, gateway string, now time.Time) {
	r := t.byID[id]
	if r == nil || !slices.Contains(r.gateways, gateway) {
		return
	}

	t.journal.lease(r)
	r.gateways = slices.DeleteFunc(r.gateways, func(holder string) bool { return holder == gateway })
	if len(r.gateways) == 0 && r.session == nil {
		t.end(r, endReleased, now)
	}
}

// retirement says what gateways do with the open connections of a retired lease.
type retirement uint8

const (
	finishConnections retirement = iota
	cutConnections
)

// retire ends the lease r and tells the gateways that hold it. On a capped proxy, the lease keeps
// its slot until these gateways have released it or may no longer use it.
func (t *leaseTable) retire(r *record, how retirement, now time.Time) {
	if len(r.gateways) > 0 {
		t.feeds.leaseRetired(Retired{ID: r.id, Cut: how == cutConnections})
	}
	if len(r.gateways) == 0 || !r.account.capped() || !r.gatewayUntil.After(now) {
		t.end(r, endReleased, now)
		return
	}

	r.retired = true
	r.direct = false
	t.setExpiry(r, earlier(r.expires, r.gatewayUntil), now)
	t.sessions.unbind(r, endReleased, now)
}

// end removes the live lease r from all indexes and counts, and remembers it for late reports.
func (t *leaseTable) end(r *record, how ending, now time.Time) {
	at := now
	if how == endExpired {
		at = r.expires
	}
	delete(t.byID, r.id)
	if r.key != (keyName{}) {
		delete(t.byKey, r.key)
	}

	t.removeExit(r)
	t.live.remove(r)
	t.held.Add(r.principal, -1)
	t.moved.remove(r.moved)
	r.account.held.remove(r)
	t.roster.refresh(r.account.seat(), now)
	t.sessions.unbind(r, how, at)
	t.journal.leaseEnded(r, how, at)
	t.endings.count(how)
	t.ended.add(r, how, at.Add(t.o.CooldownWindow))
}

// endAllOn ends the leases on a proxy that has left the fleet.
func (t *leaseTable) endAllOn(a *account, now time.Time) {
	for r, ok := a.held.first(); ok; r, ok = a.held.first() {
		t.end(r, endGone, now)
	}
}

// expire ends the leases that have expired by now, and forgets the leases that ended more than the
// cooldown window ago.
func (t *leaseTable) expire(now time.Time) {
	for r, ok := t.live.first(); ok && !r.expires.After(now); r, ok = t.live.first() {
		t.end(r, endExpired, now)
	}
	t.ended.expire(now)
}
