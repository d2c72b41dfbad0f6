package lease

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// existing responds to a request whose session or idempotency key already has a live lease. decided
// is false if the request needs a new lease.
func (g *granter) existing(c *claim, now time.Time) (_ outcome, decided bool) {
	if c.Session.ID != "" {
		return g.resumeSession(c, now)
	}

	first := g.leases.byKey[c.keyName()]
	if first == nil {
		return outcome{}, false
	}
	if first.body != c.Body {
		return outcome{err: ErrKeyReused}, true
	}

	r, p, err := g.leases.find(first.id, c.Principal, now)
	if err == nil {
		return outcome{lease: r.lease(p)}, true
	}

	// If the proxy of the idempotency key's lease was replaced during this call, the request gets a
	// new lease, as it would if the proxy had been replaced just before the call.
	if p = g.o.Fleet.Get(first.proxy); p == nil || p.LeaseKey() != first.account.key {
		g.roster.follow(now)
		return outcome{}, false
	}
	return outcome{err: err}, true
}

// resumeSession renews the lease of the request's session, if the session can stay on its proxy.
func (g *granter) resumeSession(c *claim, now time.Time) (_ outcome, decided bool) {
	s := g.sessions.alive(c.keyName(), now)
	if s == nil {
		return outcome{}, false
	}
	if s.selector != c.Session.Selector {
		return outcome{err: ErrSessionMismatch}, true
	}

	r, p, err := g.leases.find(s.lastID, c.Principal, now)
	live := err == nil && r == s.lease
	stays := live && canStay(c, r, p, now)
	switch {
	case !stays && c.Session.Strict:
		return outcome{err: ErrSessionLost}, true
	case !stays:
		if live && !r.exitWorks(p, now) && p.Cap > 0 && r.account.held.Len() >= int(p.Cap) {
			// The session's exit no longer works. Its rotating proxy can give it another exit, but
			// the proxy is at its cap, so the session's current lease must free its slot first.
			g.leases.retire(r, finishConnections, now)
		}
		return outcome{}, false
	case g.journal.withholds(p):
		return outcome{err: g.journal.whyWithheld()}, true
	}

	s.country = countryOf(p)
	g.leases.setTTL(r, c.TTL, now)
	r.heldBy(c.Gateway, now)
	resumed := r.lease(p)
	resumed.Resumed = true
	return outcome{lease: resumed}, true
}

// canStay reports whether the request c can use its session's current lease r, which is on the proxy p.
func canStay(c *claim, r *record, p *fleet.Proxy, now time.Time) bool {
	s := r.account.seat()
	if s == nil || !c.matches(p) || !r.exitWorks(p, now) {
		return false
	}

	state := policy.Exit{
		Serving:  p.Serving() && !s.withdrawn(),
		Failed:   slices.Contains(c.Avoid, r.proxy),
		Cooldown: s.cooldownFor(policy.Target{Host: c.target.Host}, now),
	}
	return state.KeepsSession()
}

// restoreSession puts a session back on its previous proxy, if a gateway has kept the session
// through a restart of the operator and the ledger has forgotten it.
func (g *granter) restoreSession(c *claim, now time.Time) (_ outcome, decided bool) {
	previous := c.Session.Previous
	if previous.Name == "" || g.sessions.alive(c.keyName(), now) != nil {
		return outcome{}, false
	}
	if _, ended := g.sessions.leftProxy(c.keyName()); ended {
		return outcome{}, false
	}

	back := *c
	back.restored = c.Session.PreviousExit
	if !g.lostExit(previous, back.restored, now) {
		if result, decided := g.grantNamed(previous, &back, now); decided {
			return result, true
		}
	}

	if c.Session.Strict {
		return outcome{err: ErrSessionLost}, true
	}
	return outcome{}, false
}

// lostExit reports whether the named proxy is a rotating proxy on which a session cannot get its
// previous exit e back.
func (g *granter) lostExit(name types.NamespacedName, e *VendorExit, now time.Time) bool {
	s := g.roster.seats[name]
	return s != nil && s.proxy.Rotating != nil && (e == nil || !e.Expires.After(now) || !s.proxy.Rotating.Has(e.Exit))
}

// moveSession puts a session on the proxy Session.MoveTo, which a gateway has tested for it under a
// separate lease. The session takes over the slot of that lease, even if other requests wait for
// the slot.
func (g *granter) moveSession(c *claim, now time.Time) (_ outcome, decided bool) {
	if c.Session.MoveTo.Name == "" {
		return outcome{}, false
	}
	g.leases.releaseBy(c.Session.Replaces, c.Gateway, now)
	return g.grantNamed(c.Session.MoveTo, c, now)
}

// grantNamed grants a lease on the named proxy. decided is false, and the request c is neither
// granted nor refused, if that proxy cannot serve it.
func (g *granter) grantNamed(name types.NamespacedName, c *claim, now time.Time) (_ outcome, decided bool) {
	s := g.roster.seats[name]
	if s == nil || !c.matches(s.proxy) || slices.Contains(c.Avoid, name) {
		return outcome{}, false
	}
	return g.grantOn(s, c, now)
}
