package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
)

// recheck is how often a waiting request looks again without a change of the view, because cooldowns and queue slots also end by time.
const recheck = 250 * time.Millisecond

// choose attaches f to a proxy. It waits up to the request's wait for one, but not after a failed try.
func (f *flow) choose(ctx context.Context) *failure {
	g, now := f.g, time.Now()
	deadline := now.Add(f.wait)
	if len(f.tried) > 0 {
		deadline = now
	}
	for asked := false; ; now = time.Now() {
		g.mu.Lock()
		failed, done := g.chooseLocally(f, now)
		if done {
			g.mu.Unlock()
			return failed
		}
		changed, limit := g.changed, deadline
		if binding := g.binding[f.sessionKey()]; binding != nil {
			// Another connection of the session is asking already. Its answer is worth waiting for, even with wait=0.
			changed, limit, failed = binding, deadline.Add(callTimeout), nothingFree
			g.mu.Unlock()
		} else if !g.connected {
			g.mu.Unlock()
		} else if failed, done = g.ask(ctx, f, deadline.Sub(now), asked); done {
			return failed
		} else if asked = true; failed == nil {
			// The ledger is ahead of the view, or behind it, and the update is on its way.
			limit, failed = deadline.Add(callTimeout), nothingFree
		}
		if !pause(ctx, changed, time.Until(limit)) {
			return failed
		}
	}
}

// pause waits for a change, and reports false if there is no time left for it.
func pause(ctx context.Context, changed <-chan struct{}, left time.Duration) bool {
	if left <= 0 {
		return false
	}
	timer := time.NewTimer(min(left, recheck))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
		return false
	}
	return true
}

// chooseLocally attaches f to a proxy or rejects it, if that is possible without the operator. Otherwise done is false, and failed
// is what to respond with if the operator cannot be asked. g.mu is held.
func (g *Gateway) chooseLocally(f *flow, now time.Time) (failed *failure, done bool) {
	login := g.logins[f.digest]
	switch {
	case !g.fresh(now):
		return notReady, true
	case login == nil || login.Name != f.principal:
		return invalidCredentials, true
	case f.session != "":
		return g.resume(f, !g.connected, now)
	}
	var few [4]map[owner]cooldown
	cooldowns := g.cooldownsFor(f.host, few[:0])
	p := g.class(login, &f.parameters).pick(now, func(p *proxy) bool {
		if len(cooldowns)+len(f.tried) == 0 {
			return true
		}
		cooling, _ := cooldowns.apply(p, now)
		return !cooling && !slices.Contains(f.tried, p.spec.Name)
	})
	if p == nil {
		return notReady, false
	}
	g.attach(f, p, nil)
	return nil, true
}

// resume attaches f to the cached lease of its session, if that can be used. alone says that the operator cannot be asked.
func (g *Gateway) resume(f *flow, alone bool, now time.Time) (failed *failure, done bool) {
	switch h := g.sessions[f.sessionKey()]; {
	case h == nil && f.account.sessions >= g.o.MaxSessions:
		return tooManySessions, true
	case h == nil, h.doubted && !alone, h.users == 0 && !h.wanted.After(now):
	case h.selector != f.selector:
		return sessionMismatch, true
	case g.usable(f, h, now):
		h.ttl = f.ttl
		g.attach(f, h.proxy, h)
		return nil, true
	}
	return notReady, false
}

// usable reports whether, by the view, f can use the lease h.
func (g *Gateway) usable(f *flow, h *hold, now time.Time) bool {
	var few [4]map[owner]cooldown
	s, login := h.proxy.spec, g.logins[f.digest]
	cooling, _ := g.cooldownsFor(f.host, few[:0]).apply(h.proxy, now)
	return !cooling && !h.proxy.removed && s.Serving && (!s.Capped || h.granted.After(now)) && !slices.Contains(f.tried, s.Name) &&
		login != nil && login.Matches(&s.Proxy) && f.filter.Matches(&s.Proxy)
}

// ask asks the operator for a lease, and attaches f to it. If done is false, the caller may wait and try again; failed is then nil
// if a lease was granted that the view does not allow yet. g.mu is held on entry, and released.
func (g *Gateway) ask(ctx context.Context, f *flow, wait time.Duration, asked bool) (failed *failure, done bool) {
	req := &gatewayapi.LeaseRequest{
		Principal: *g.logins[f.digest], Filter: f.filter, Host: f.host, Avoid: f.tried, TTL: gatewayapi.MillisOf(connectionTTL),
	}
	if wait > 0 {
		select {
		case g.queued <- struct{}{}:
			defer func() { <-g.queued }()
			req.Wait = gatewayapi.MillisOf(wait) + 1
		default:
			if asked { // it would only be refused again
				g.mu.Unlock()
				return nothingFree, false
			}
		}
	}
	key := f.sessionKey()
	if f.session != "" {
		req.Session, req.Target, req.Strict, req.TTL = f.session, f.target, f.strict, gatewayapi.MillisOf(max(f.ttl, shortestTTL))
		if h := g.sessions[key]; h != nil && h.selector == f.selector && (h.users > 0 || h.wanted.After(time.Now())) {
			req.Previous = h.proxy.spec.Name
		}
		g.binding[key] = make(chan struct{})
	}
	g.mu.Unlock()

	sent := time.Now()
	resp, err := g.operator.lease(ctx, req)

	g.mu.Lock()
	defer g.mu.Unlock()
	if f.session != "" {
		close(g.binding[key])
		delete(g.binding, key)
	}
	switch {
	case err != nil && f.session != "":
		return g.resume(f, true, time.Now())
	case err != nil:
		return notReady, false
	case resp.Refusal == "":
		return nil, g.accept(f, resp, sent)
	case refusals[resp.Refusal] == nil: // from a newer operator
		return nothingFree, true
	}
	return refusals[resp.Refusal], resp.Refusal != gatewayapi.NothingFree || !time.Now().Before(sent.Add(wait))
}
