package exits

import (
	"maps"
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// connectionTTL is how far ahead a lease is extended while it has connections. It bounds how long a gateway that has died keeps
	// the slot of a capped proxy, and how long the operator can be away before such a connection is closed.
	connectionTTL = gatewayapi.CappedValidity
	// shortestTTL leaves time for the first extension.
	shortestTTL = 2 * time.Second
	// expiryMargin is how long before its lease ends a connection to a capped proxy is closed.
	expiryMargin = 200 * time.Millisecond
	// longestCall is longer than any request for a lease can take. A retired lease is remembered for that long.
	longestCall = MaxWait + 2*callTimeout
	// maxReleased bounds the releases that are kept while the operator is away.
	maxReleased = 100_000
)

type sessionKey struct{ principal, id string }

// lease is one that the operator has granted.
type lease struct {
	id string
	// exit has a vendor's exit only for a session.
	exit
	// session has no id unless this is the current lease of a session. Any other lease is released with its last connection.
	session  sessionKey
	selector string
	ttl      time.Duration
	users    int
	// granted is until when the gateway may use the lease. On a capped proxy that is at most connectionTTL ahead, while the ledger keeps
	// a session's lease until kept. Both are zero once the lease has ended.
	granted, kept time.Time
	// wanted is when the session ends without further use.
	wanted time.Time
	// doubted says that the ledger may have ended or moved the session, so it is asked before the next use.
	doubted bool
	// served says that the lease has carried something other than rejections.
	served bool
	// expiry closes the connections to a capped proxy.
	expiry clock.Timer
}

// alive reports whether the session of l is in use or has not ended yet.
func (l *lease) alive(now time.Time) bool { return l.users > 0 || l.wanted.After(now) }

// needsConfirmation reports whether the operator should be asked before l is used again. An idle lease on a capped proxy could end
// before a new connection under it is reported.
func (l *lease) needsConfirmation(now time.Time) bool {
	runningOut := l.proxy.spec.Capped && l.users == 0 && l.granted.Sub(now) < min(l.ttl, connectionTTL)*2/3
	return l.doubted || runningOut || l.vendor != nil && !l.vendor.expires.After(now)
}

type leases struct {
	clock     clock.WithDelayedExecution
	reportDue timing.Signal
	tries     openTries
	vendor    *vendorExits
	// expire is called, without the mutex, when a lease on a capped proxy may have run out.
	expire func(*lease)

	byID     map[string]*lease
	sessions map[sessionKey]*lease
	// perPrincipal counts the sessions.
	perPrincipal map[string]int
	// binding has the sessions that the operator is being asked for. A channel is closed when it has responded.
	binding map[sessionKey]chan struct{}
	// retired has the leases that were retired, and when. The response that grants one can still be on its way.
	retired map[string]time.Time
	// released are the leases that the next report gives back.
	released []string
}

func newLeases(o Options, tries openTries, vendor *vendorExits, expire func(*lease)) *leases {
	return &leases{
		clock: o.Clock, reportDue: o.ReportDue, tries: tries, vendor: vendor, expire: expire,
		byID: map[string]*lease{}, sessions: map[sessionKey]*lease{}, perPrincipal: map[string]int{},
		binding: map[sessionKey]chan struct{}{}, retired: map[string]time.Time{},
	}
}

// accept records the lease that was granted to c for call. It returns nil if the lease is retired, or v does not have its proxy.
func (all *leases) accept(v *view, c *Client, call *leaseCall, resp *gatewayapi.LeaseResponse, now time.Time) *lease {
	p, l := v.picker.instance(resp.Name, resp.Proxy), all.byID[resp.ID]
	_, retired := all.retired[resp.ID]
	if retired || resp.Epoch != v.epoch || p == nil {
		if l == nil && (retired || c.Session == "") {
			all.release(resp.ID)
		}
		return nil
	}
	if l == nil {
		l = &lease{id: resp.ID}
		all.byID[l.id] = l
	}
	l.proxy = p
	if resp.Exit != nil && l.vendor == nil {
		l.vendor = all.vendor.useGranted(resp.Exit, p, c.Principal, now)
	}
	// The notice that the exit is spent can have overtaken the response.
	l.doubted = l.vendor != nil && call.notices != all.vendor.notices
	if c.Session != "" {
		all.joinSession(l, c, now)
	}
	all.grant(l, call.sent, call.request.TTL, resp.Valid, now)
	return l
}

// joinSession makes l the current lease of the session of c.
func (all *leases) joinSession(l *lease, c *Client, now time.Time) {
	if old := all.sessions[c.sessionKey()]; old != nil && old != l {
		all.disown(old)
	}
	if l.session.id == "" {
		l.session = sessionKey{c.Principal, strings.Clone(c.Session)}
		l.selector = c.Selector
		all.sessions[l.session] = l
		all.perPrincipal[c.Principal]++
	}
	l.ttl = c.TTL
	l.wanted = now.Add(c.TTL)
}

// grant records that the operator, asked at sent for ttl, has made l valid for that long. It makes sure that a capped proxy is not
// used beyond that.
func (all *leases) grant(l *lease, sent time.Time, ttl, valid gatewayapi.Millis, now time.Time) {
	sent = sent.Add(-expiryMargin)
	l.granted = policy.Later(l.granted, sent.Add(valid.Duration()))
	switch {
	case !l.proxy.spec.Capped:
		l.kept = l.granted
	case valid > 0:
		l.kept = sent.Add(max(ttl, valid).Duration())
	}
	switch {
	case l.expiry != nil:
		l.expiry.Reset(l.granted.Sub(now))
	case l.proxy.spec.Capped:
		// A fake clock holds its own lock during the callback.
		l.expiry = all.clock.AfterFunc(l.granted.Sub(now), func() { go all.expire(l) })
	}
}

// extend takes the response to a report that was sent at sent. On an uncapped proxy, the connections of a lease that has ended go on, and
// its session is restored with the next use.
func (all *leases) extend(asked, granted map[string]gatewayapi.Millis, sent, now time.Time) {
	for id, ttl := range asked {
		l := all.byID[id]
		if l == nil {
			continue
		}
		if valid, ok := granted[id]; ok {
			all.grant(l, sent, ttl, valid, now)
			continue
		}
		l.doubted = true
		l.granted, l.kept = time.Time{}, time.Time{}
		if l.proxy.spec.Capped {
			all.cut(l)
		}
	}
}

func (all *leases) cut(l *lease) {
	if l.users > 0 {
		all.tries.cut(func(t *Try) bool { return t.lease == l })
	}
}

// doubt follows a gap in the watch. In a new epoch, the ledger knows none of the leases.
func (all *leases) doubt(newEpoch bool) {
	for _, l := range all.byID {
		l.doubted = true
		if newEpoch {
			l.granted, l.kept = time.Time{}, time.Time{}
		}
	}
	if newEpoch {
		all.tries.cut(func(t *Try) bool { return t.lease != nil && t.proxy.spec.Capped })
	}
}

func (all *leases) retire(r gatewayapi.Retired, now time.Time) {
	all.retired[r.ID] = now
	l := all.byID[r.ID]
	if l == nil {
		all.release(r.ID)
		return
	}
	if r.Cut {
		all.cut(l)
	}
	all.disown(l)
}

// disown separates l from its session, if it has one, and releases it with its last connection.
func (all *leases) disown(l *lease) {
	all.leaveSession(l)
	all.dropIfUnused(l)
}

func (all *leases) leaveSession(l *lease) {
	if l.session.id != "" {
		delete(all.sessions, l.session)
		all.perPrincipal[l.session.principal]--
		l.session = sessionKey{}
	}
}

func (all *leases) unuse(l *lease, now time.Time) {
	l.users--
	l.wanted = now.Add(l.ttl)
	all.dropIfUnused(l)
}

func (all *leases) dropIfUnused(l *lease) {
	if l.users == 0 && l.session.id == "" {
		all.forget(l)
		all.release(l.id)
	}
}

func (all *leases) forget(l *lease) {
	delete(all.byID, l.id)
	all.vendor.release(l.vendor, all.clock.Now())
	l.vendor = nil
	if l.expiry != nil {
		l.expiry.Stop()
	}
}

func (all *leases) release(id string) {
	all.released = append(all.released, id)
	all.reportDue.Send() // another request may be waiting for the slot
}

// due forgets the sessions that have ended, and returns the leases to extend.
func (all *leases) due(now time.Time) map[string]gatewayapi.Millis {
	maps.DeleteFunc(all.retired, func(_ string, at time.Time) bool { return now.Sub(at) > longestCall })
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
		switch {
		case !wanted.After(now):
			// It is not released: another gateway may keep it alive, and a release could overtake this one's next request for it.
			all.leaveSession(l)
			all.forget(l)
		case l.kept.IsZero(): // it has ended
		case wanted.Sub(l.kept) > 2*expiryMargin && l.kept.Sub(now) < max(ttl*2/3, shortestTTL),
			l.users > 0 && ttl > connectionTTL && l.granted.Sub(now) < connectionTTL*2/3:
			extend[l.id] = gatewayapi.MillisOf(wanted.Sub(now))
		}
	}
	return extend
}
