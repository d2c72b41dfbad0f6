package gateway

import (
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

const (
	// connectionTTL is how far ahead a lease is extended while it has connections. It bounds how long a gateway that has died keeps
	// the slot of a capped proxy, and how long the operator can be away before such a connection is closed.
	connectionTTL = gatewayapi.CappedValidity
	// shortestTTL leaves time for the first extension.
	shortestTTL = 2 * time.Second
	// expiryMargin is how long before its lease ends a connection to a capped proxy is closed.
	expiryMargin = 200 * time.Millisecond
	// retiredMemory is how long a retired lease is remembered. It is longer than any request for a lease can take.
	retiredMemory = maxInspectedWait + 2*callTimeout
)

// holds are the leases that the gateway holds. The gateway's mutex guards them.
type holds struct {
	leases   map[string]*hold
	sessions map[sessionKey]*hold
	// binding has the sessions that the operator is being asked for. A channel is closed when it has responded.
	binding map[sessionKey]chan struct{}
	// retired has the leases that were retired, and when. The response that grants one can still be on its way.
	retired map[string]time.Time
	// released are the leases that the next report gives back.
	released []string
}

type sessionKey struct{ principal, id string }

// hold is one lease.
type hold struct {
	id string
	// outlet has an exit only for a session.
	outlet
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
	// expiry closes the connections to a capped proxy.
	expiry clock.Timer
}

// alive reports whether the session of h is in use or has not ended yet.
func (h *hold) alive(now time.Time) bool { return h.users > 0 || h.wanted.After(now) }

// runningOut reports whether h is an idle lease on a capped proxy that could end before a new connection under it is reported.
func (h *hold) runningOut(now time.Time) bool {
	return h.proxy.spec.Capped && h.users == 0 && h.granted.Sub(now) < min(h.ttl, connectionTTL)*2/3
}

func (h *hold) exitTooOld(now time.Time) bool { return h.exit != nil && !h.exit.expires.After(now) }

func newHolds() holds {
	return holds{
		leases: map[string]*hold{}, sessions: map[sessionKey]*hold{}, binding: map[sessionKey]chan struct{}{}, retired: map[string]time.Time{},
	}
}

// acceptLocked records a lease that was granted for q. It returns the lease if, by the view, r can use it, and otherwise nil.
func (g *Gateway) acceptLocked(r *route, q *question, resp *gatewayapi.LeaseResponse, now time.Time) *hold {
	p, h := g.proxies[resp.Name], g.leases[resp.ID]
	_, retired := g.retired[resp.ID]
	if retired || resp.Epoch != g.epoch || p == nil || p.spec.ID != resp.Proxy {
		if h == nil && (retired || r.session == "") {
			g.releaseLocked(resp.ID)
		}
		return nil
	}
	if h == nil {
		h = &hold{id: resp.ID}
		g.leases[h.id] = h
	}
	h.proxy = p
	if resp.Exit != nil && h.exit == nil {
		h.exit = g.sessionExitLocked(resp.Exit, p, r.principal, now)
	}
	// The notice that the exit is spent can have overtaken the response.
	h.doubted = h.exit != nil && q.notices != g.exits.notices
	if r.session != "" {
		g.joinSessionLocked(h, r.client, now)
	}
	g.grantLocked(h, q.sent, q.request.TTL, resp.Valid, now)
	if !g.usableLocked(r, h, now) {
		g.dropIfUnusedLocked(h)
		return nil
	}
	return h
}

// joinSessionLocked makes h the current lease of the session of c.
func (g *Gateway) joinSessionLocked(h *hold, c *client, now time.Time) {
	if old := g.sessions[c.sessionKey()]; old != nil && old != h {
		g.disownLocked(old)
	}
	if h.session.id == "" {
		h.session = sessionKey{c.principal, strings.Clone(c.session)}
		h.selector = c.selector
		g.sessions[h.session] = h
		c.account.sessions++
	}
	h.ttl = c.ttl
	h.wanted = now.Add(c.ttl)
}

// grantLocked records that the operator, asked at sent for ttl, has made h valid for that long. It makes sure that a capped proxy is not
// used beyond that.
func (g *Gateway) grantLocked(h *hold, sent time.Time, ttl, valid gatewayapi.Millis, now time.Time) {
	sent = sent.Add(-expiryMargin)
	if until := sent.Add(valid.Duration()); until.After(h.granted) {
		h.granted = until
	}
	switch {
	case !h.proxy.spec.Capped:
		h.kept = h.granted
	case valid > 0:
		h.kept = sent.Add(max(ttl, valid).Duration())
	}
	switch {
	case h.expiry != nil:
		h.expiry.Reset(h.granted.Sub(now))
	case h.proxy.spec.Capped:
		// A fake clock holds its own lock during the callback.
		h.expiry = g.o.Clock.AfterFunc(h.granted.Sub(now), func() { go g.expire(h) })
	}
}

func (g *Gateway) expire(h *hold) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if h.proxy.spec.Capped && !h.granted.After(g.o.Clock.Now()) {
		g.cutHoldLocked(h)
	}
}

// loseLocked handles a lease that has ended in the ledger. On an uncapped proxy its connections go on, and the session is restored with its
// next use.
func (g *Gateway) loseLocked(h *hold) {
	h.doubted = true
	h.granted, h.kept = time.Time{}, time.Time{}
	if h.proxy.spec.Capped {
		g.cutHoldLocked(h)
	}
}

func (g *Gateway) cutHoldLocked(h *hold) {
	if h.users > 0 {
		g.cutLocked(func(t *try) bool { return t.hold == h })
	}
}

// doubtHoldsLocked follows a gap in the watch. In a new epoch, the ledger knows none of the leases.
func (g *Gateway) doubtHoldsLocked(newEpoch bool) {
	for _, h := range g.leases {
		h.doubted = true
		if newEpoch {
			h.granted, h.kept = time.Time{}, time.Time{}
		}
	}
	if newEpoch {
		g.cutLocked(func(t *try) bool { return t.hold != nil && t.proxy.spec.Capped })
	}
}

func (g *Gateway) retireLocked(r gatewayapi.Retired, now time.Time) {
	g.retired[r.ID] = now
	h := g.leases[r.ID]
	if h == nil {
		g.releaseLocked(r.ID)
		return
	}
	if r.Cut {
		g.cutHoldLocked(h)
	}
	g.disownLocked(h)
}

// disownLocked separates h from its session, if it has one, and releases it with its last connection.
func (g *Gateway) disownLocked(h *hold) {
	g.leaveSessionLocked(h)
	g.dropIfUnusedLocked(h)
}

func (g *Gateway) leaveSessionLocked(h *hold) {
	if h.session.id != "" {
		delete(g.sessions, h.session)
		g.accounts[h.session.principal].sessions--
		h.session = sessionKey{}
	}
}

func (g *Gateway) unuseLocked(h *hold, now time.Time) {
	h.users--
	h.wanted = now.Add(h.ttl)
	g.dropIfUnusedLocked(h)
}

func (g *Gateway) dropIfUnusedLocked(h *hold) {
	if h.users == 0 && h.session.id == "" {
		g.forgetLocked(h)
		g.releaseLocked(h.id)
	}
}

func (g *Gateway) forgetLocked(h *hold) {
	delete(g.leases, h.id)
	g.releaseExitLocked(h.exit, g.o.Clock.Now())
	h.exit = nil
	if h.expiry != nil {
		h.expiry.Stop()
	}
}

func (g *Gateway) releaseLocked(id string) {
	g.released = append(g.released, id)
	g.reportSoon() // another request may be waiting for the slot
}

// tendHoldsLocked forgets the sessions that have ended, and returns the leases to extend.
func (g *Gateway) tendHoldsLocked(now time.Time) map[string]gatewayapi.Millis {
	for id, at := range g.retired {
		if now.Sub(at) > retiredMemory {
			delete(g.retired, id)
		}
	}
	extend := map[string]gatewayapi.Millis{}
	for _, h := range g.leases {
		wanted, ttl := h.wanted, h.ttl
		if h.users > 0 {
			ttl = max(ttl, shortestTTL)
			if h.session.id == "" {
				ttl = connectionTTL
			}
			wanted = now.Add(ttl)
		}
		switch {
		case !wanted.After(now):
			// It is not released: another gateway may keep it alive, and a release could overtake this one's next request for it.
			g.leaveSessionLocked(h)
			g.forgetLocked(h)
		case h.kept.IsZero(): // it has ended
		case wanted.Sub(h.kept) > 2*expiryMargin && h.kept.Sub(now) < max(ttl*2/3, shortestTTL),
			h.users > 0 && ttl > connectionTTL && h.granted.Sub(now) < connectionTTL*2/3:
			extend[h.id] = gatewayapi.MillisOf(wanted.Sub(now))
		}
	}
	return extend
}
