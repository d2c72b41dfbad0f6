package gateway

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
)

const (
	// connectionTTL is how far ahead a lease is extended while it has connections. It bounds how long a gateway that has died keeps
	// the slot of a capped proxy, and how long the operator can be away before such a connection is closed.
	connectionTTL = 15 * time.Second
	// shortestTTL leaves time for the first extension.
	shortestTTL = 2 * time.Second
	// expiryMargin is how long before its lease ends a connection to a capped proxy is closed.
	expiryMargin = 200 * time.Millisecond
	// retiredMemory is how long a retired lease is remembered. It is longer than any request for a lease can take.
	retiredMemory = 2 * (maxWait + callTimeout)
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

func (f *flow) sessionKey() sessionKey { return sessionKey{f.principal, f.session} }

// hold is one lease.
type hold struct {
	id    string
	proxy *proxy
	// session has no id unless this is the current lease of a session. Any other lease is released with its last connection.
	session  sessionKey
	selector string
	ttl      time.Duration
	users    int
	// granted is a time before which the lease surely lasts. wanted is when the session ends without further use.
	granted, wanted time.Time
	// doubted says that the ledger may have ended or moved the session, so it is asked before the next use.
	doubted bool
	// expiry closes the connections to a capped proxy.
	expiry *time.Timer
}

func newHolds() holds {
	return holds{
		leases: map[string]*hold{}, sessions: map[sessionKey]*hold{}, binding: map[sessionKey]chan struct{}{}, retired: map[string]time.Time{},
	}
}

// accept records a lease that was requested at sent, and attaches f to it if the view agrees. g.mu is held.
func (g *Gateway) accept(f *flow, resp *gatewayapi.LeaseResponse, sent time.Time) bool {
	now, p, h := time.Now(), g.proxies[resp.Name], g.leases[resp.ID]
	_, retired := g.retired[resp.ID]
	if retired || resp.Epoch != g.epoch || p == nil || p.spec.ID != resp.Proxy {
		if h == nil && (retired || f.session == "") {
			g.release(resp.ID)
		}
		return false
	}
	if h == nil {
		h = &hold{id: resp.ID}
		g.leases[h.id] = h
	}
	h.proxy, h.doubted = p, false
	if f.session != "" {
		if old := g.sessions[f.sessionKey()]; old != nil && old != h {
			g.disown(old)
		}
		if h.session.id == "" {
			h.session, h.selector = sessionKey{f.principal, strings.Clone(f.session)}, f.selector
			g.sessions[h.session] = h
			f.account.sessions++
		}
		h.ttl, h.wanted = f.ttl, now.Add(f.ttl)
	}
	g.grant(h, sent.Add(resp.Valid.Duration()))
	if !g.usable(f, h, now) {
		g.dropIfUnused(h)
		return false
	}
	g.attach(f, p, h)
	return true
}

// grant records until when h lasts, and makes sure that a capped proxy is not used beyond that.
func (g *Gateway) grant(h *hold, until time.Time) {
	if until = until.Add(-expiryMargin); until.After(h.granted) {
		h.granted = until
	}
	switch {
	case h.expiry != nil:
		h.expiry.Reset(time.Until(h.granted))
	case h.proxy.spec.Capped:
		h.expiry = time.AfterFunc(time.Until(h.granted), func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			if !h.granted.After(time.Now()) {
				g.lose(h)
			}
		})
	}
}

// lose handles a lease that has ended in the ledger. On an uncapped proxy its connections go on, and the session is restored with its
// next use.
func (g *Gateway) lose(h *hold) {
	if h.doubted, h.granted = true, (time.Time{}); h.proxy.spec.Capped {
		g.cutHold(h)
	}
}

func (g *Gateway) cutHold(h *hold) {
	if h.users > 0 {
		g.cutFlows(func(f *flow) bool { return f.hold == h })
	}
}

// doubtHolds follows a gap in the watch. In a new epoch, the ledger knows none of the leases.
func (g *Gateway) doubtHolds(newEpoch bool) {
	for _, h := range g.leases {
		if h.doubted = true; newEpoch {
			h.granted = time.Time{}
		}
	}
	if newEpoch {
		g.cutFlows(func(f *flow) bool { return f.hold != nil && f.proxy.spec.Capped })
	}
}

func (g *Gateway) retire(r gatewayapi.Retired, now time.Time) {
	g.retired[r.ID] = now
	h := g.leases[r.ID]
	if h == nil {
		g.release(r.ID)
		return
	}
	if r.Cut {
		g.cutHold(h)
	}
	g.disown(h)
}

// disown separates h from its session, if it has one, and releases it with its last connection.
func (g *Gateway) disown(h *hold) {
	g.leaveSession(h)
	g.dropIfUnused(h)
}

func (g *Gateway) leaveSession(h *hold) {
	if h.session.id != "" {
		delete(g.sessions, h.session)
		g.accounts[h.session.principal].sessions--
		h.session = sessionKey{}
	}
}

func (g *Gateway) unuse(h *hold, now time.Time) {
	h.users--
	h.wanted = now.Add(h.ttl)
	g.dropIfUnused(h)
}

func (g *Gateway) dropIfUnused(h *hold) {
	if h.users == 0 && h.session.id == "" {
		g.forget(h)
		g.release(h.id)
	}
}

func (g *Gateway) forget(h *hold) {
	if delete(g.leases, h.id); h.expiry != nil {
		h.expiry.Stop()
	}
}

func (g *Gateway) release(id string) {
	g.released = append(g.released, id)
	g.reportSoon() // another request may be waiting for the slot
}

// tendHolds forgets the sessions that have ended, and returns the leases to extend. g.mu is held.
func (g *Gateway) tendHolds(now time.Time) map[string]gatewayapi.Millis {
	for id, at := range g.retired {
		if now.Sub(at) > retiredMemory {
			delete(g.retired, id)
		}
	}
	extend := map[string]gatewayapi.Millis{}
	for _, h := range g.leases {
		wanted, ttl := h.wanted, h.ttl
		if h.users > 0 {
			if ttl = max(ttl, shortestTTL); h.session.id == "" {
				ttl = connectionTTL
			}
			wanted = now.Add(ttl)
		}
		switch {
		case !wanted.After(now):
			// It is not released: another gateway may keep it alive, and a release could overtake this one's next request for it.
			g.leaveSession(h)
			g.forget(h)
		case h.granted.IsZero(): // it has ended
		case wanted.Sub(h.granted) > 2*expiryMargin && h.granted.Sub(now) < max(ttl*2/3, shortestTTL):
			extend[h.id] = gatewayapi.MillisOf(wanted.Sub(now))
		}
	}
	return extend
}
