package gateway

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

// route carries one tunnel or plain request of a client, through as many tries as that takes. It implements forwardproxy.Route.
type route struct {
	*client
	g    *Gateway
	from forwardproxy.Client
	host string
	// tunnel is false for a plain request.
	tunnel bool
	// inside says that the request is inside an inspected tunnel, whose own route has admitted the client.
	inside bool
	// page is nil unless the request is inspected.
	page *page
	// queued is when the request first waited for a turn, or zero.
	queued time.Time
	// floor is the lowest tier that further tries may use.
	floor policy.Tier
	// try is the current or last one. It is nil before the first.
	try *try
	history
	story story
	// scouted is the try through which another proxy has reached the site, if the session is to move there.
	scouted *try
}

// history is what the failed tries of a request have left.
type history struct {
	// tried names the proxies that have failed the request, and last explains the last of those failures.
	tried []string
	last  *failure
	// suspects are the failed tries that count against their proxies if another proxy reaches the site.
	suspects []*try
	// failedExits counts the exits of rotating proxies that have failed the request, and unserved the IDs that a vendor had no exit for.
	failedExits, unserved int
	// cuts counts the tries that the gateway itself has ended.
	cuts int
	// patient says that the next try waits for an exit, although one has failed.
	patient bool
	// noReuse keeps the next try from using an idle connection.
	noReuse bool
	// deadline is when the tries must be over.
	deadline time.Time
}

func (h *history) failures() int { return len(h.tried) + h.failedExits }

// Dial implements forwardproxy.Route.
func (r *route) Dial(ctx context.Context, from forwardproxy.Client, d forwardproxy.Destination) (forwardproxy.Hop, *failure) {
	if r.story.arrived.IsZero() {
		r.story.begin(d, r.g.o.Clock.Now())
	}
	hop, failed := r.reach(ctx, from, d)
	if failed != nil {
		r.story.ending = failedWith(failed)
	}
	if failed != nil && failed.Status == http.StatusServiceUnavailable && from.Left() {
		r.story.ending = gatewayapi.Ending{Result: gatewayapi.Failed, Error: codeClientLeft}
	}
	return hop, failed
}

// reach returns the next hop of the request.
func (r *route) reach(ctx context.Context, from forwardproxy.Client, d forwardproxy.Destination) (forwardproxy.Hop, *failure) {
	r.from = from
	r.host = canonical(d.Host)
	r.tunnel = d.Tunnel
	if internal(r.host, r.g.o.Destinations) {
		return forwardproxy.Hop{}, prohibited
	}
	if d.ServerName != "" {
		r.host = canonical(d.ServerName)
	}
	if r.page == nil && !d.Tunnel && (r.inside || r.inspect && !r.Exempt(d.Host)) {
		r.page = r.newPage(d)
	}
	if r.page != nil {
		return r.dialPage(ctx)
	}
	hop, failed := r.dial(ctx, d)
	if failed == nil && r.tunnel {
		r.Count(0, 0) // the tunnel is not quiet before the client could use it
		r.try.established.Store(true)
		r.story.add(r.try, gatewayapi.Ending{Result: gatewayapi.Relayed})
	}
	return hop, failed
}

// dial makes tries until one has a connection, or judge gives up.
func (r *route) dial(ctx context.Context, d forwardproxy.Destination) (forwardproxy.Hop, *failure) {
	for {
		t, rejected := r.chooseInTurn(ctx)
		if rejected != nil && rejected.Code == codeBudgetExhausted { // it may be why the last try was cut
			return forwardproxy.Hop{}, rejected
		}
		if rejected != nil {
			return forwardproxy.Hop{}, cmp.Or(r.last, rejected)
		}
		r.try = t
		hop, err := r.g.connect(ctx, t, d, r.timeForTry(), !r.noReuse)
		if err == nil {
			if r.tunnel {
				r.reachedSite()
			}
			return hop, nil
		}
		v := r.fail(forwardproxy.Attempt{Err: err}, ctx.Err() != nil)
		if v.remedy == giveUp || v.remedy == scoutFirst && !r.scout(ctx, d) {
			return forwardproxy.Hop{}, v.response
		}
	}
}

// timeForTry returns how long the try that begins now may take. The time for all tries counts from the first one that fails.
func (r *route) timeForTry() time.Duration {
	now, limit := r.g.o.Clock.Now(), r.g.o.DialTimeout
	if r.failures()+r.unserved == 0 {
		r.deadline = now.Add(triesTimeouts * limit)
	}
	return min(max(r.deadline.Sub(now), limit/3), limit)
}

// scout opens a tunnel to d without the session, through a proxy that has not failed r, and closes it again. It reports whether that
// has worked. No data of the client passes through it.
func (r *route) scout(ctx context.Context, d forwardproxy.Destination) bool {
	alone := *r.client
	alone.session = ""
	s := route{client: &alone, g: r.g, from: r.from, host: r.host, tunnel: true, history: r.history, queued: r.queued}
	d.Tunnel = true // for an inspected request, the handshake with the site must work too
	hop, failed := s.dial(ctx, d)
	r.history = s.history
	if failed != nil {
		return false
	}
	hop.Conn.Cut()
	r.scouted = s.try
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	r.g.endLocked(s.try, r.g.o.Clock.Now())
	r.g.giveUpLocked(r.try.exit)
	return true
}

// fail ends the current try, whose connection is closed, and carries out the verdict as far as it concerns the proxy.
func (r *route) fail(a forwardproxy.Attempt, stopping bool) verdict {
	g, t := r.g, r.try
	abandoned := stopping || r.from.Left()
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	g.endLocked(t, now)
	s := setback{
		Attempt: a, connected: t.connected, reused: t.reused, cut: t.cut, socks: t.spec.Upstream.Scheme == proxyspec.SOCKS5,
		tunnel: r.tunnel, session: r.session != "", strict: r.strict, failures: r.failures(), cuts: r.cuts, unserved: r.unserved,
		late: r.deadline.Sub(now) < g.o.DialTimeout/3, abandoned: abandoned, pinned: r.pin != "",
	}
	if p := r.page; p != nil {
		s.inspected = true
		s.Repeatable = a.Repeatable && p.to.Request.Length == 0
		s.tunnel = p.to.Inside != forwardproxy.NoTunnel
		p.retry.MaxTries = t.site.MaxTries()
		closedWhileIdle := t.reused && !forwardproxy.IsTimeout(a.Err)
		s.spent = a.Sent && !t.cut && !closedWhileIdle && !p.retry.Spend()
	}
	v := judge(s)
	r.story.add(t, failedWith(v.response))
	r.assignLocked(v, a.Sent, now)
	r.patient = v.patient && r.hasUntriedLocked()
	if v.remedy == tryAnother && r.failures() >= failuresPerTier && r.hasDearerLocked(t.spec.Tier, now) {
		r.leaveTier(t)
	}
	return v
}

// hasUntriedLocked reports whether a proxy that has not failed r could serve it, now or later.
func (r *route) hasUntriedLocked() bool {
	g := r.g
	for _, p := range g.proxies {
		if r.wants(p) && g.sees(r.client, p) && !r.hasTried(p) && p.tier >= r.floor && g.siteAllows(p, r.host) {
			return true
		}
	}
	return false
}

// assignLocked holds the failure of the current try against whoever v blames, and adds it to the history.
func (r *route) assignLocked(v verdict, sent bool, now time.Time) {
	g, t := r.g, r.try
	switch v.blame {
	case blameNobody:
		r.noReuse = true
		if t.cut {
			r.cuts++
		}
		if t.cut && sent { // the client has been waiting already
			r.last = v.response
		}
		return
	case blameSite:
	case blameUnclear:
		r.suspects = append(r.suspects, t)
	case blameSuspected:
		r.suspects = append(r.suspects, t)
		g.avoidLocked(t.proxy, now)
	case blameProxy:
		g.avoidLocked(t.proxy, now)
		g.blameLocked(t)
	case blameExit:
		g.giveUpLocked(t.exit)
		r.unserved++
		if v.remedy == startOver {
			return
		}
	case blameProhibition:
		if r.pin != "" {
			break
		}
		g.openSiteLocked(t, now).Prohibit(t.spec.Group, now)
		g.announceLocked()
	}
	r.last = v.response
	if t.exit == nil || v.blame.certain() {
		r.tried = append(r.tried, t.spec.Name)
		return
	}
	// Single exits of a vendor often fail, so the proxy stays a candidate. A session keeps its exit until another has reached the site.
	r.failedExits++
	if r.session == "" && v.blame != blameSite {
		g.giveUpLocked(t.exit)
	}
}

// reachedSite notes that the current try has reached the site, so that earlier failures were not the site's.
func (r *route) reachedSite() {
	r.try.reachedSite.Store(true)
	if len(r.suspects) == 0 {
		return
	}
	g := r.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	for _, t := range r.suspects {
		g.blameLocked(t)
		if t.exit == nil || t.proxy != r.try.proxy {
			g.strikeLocked(t, now)
		}
	}
	r.suspects = nil
}

// Failed implements forwardproxy.Route.
func (r *route) Failed(a forwardproxy.Attempt) *failure {
	v := r.fail(a, false)
	if r.page != nil {
		return r.pageFailed(a, v)
	}
	if v.remedy == giveUp {
		return v.response
	}
	return nil
}

// Review implements forwardproxy.Route. Outside a tunnel, an error status can be from an HTTP proxy itself.
func (r *route) Review(resp forwardproxy.Response) forwardproxy.Review {
	if r.inside || resp.Head.Status < http.StatusBadRequest || r.try.spec.Upstream.Scheme == proxyspec.SOCKS5 {
		r.reachedSite()
	}
	if r.page != nil {
		return r.reviewPage(resp)
	}
	r.story.add(r.try, gatewayapi.Ending{Result: gatewayapi.Relayed, Status: resp.Head.Status})
	return forwardproxy.Review{}
}

// Count implements forwardproxy.Route.
func (r *route) Count(up, down int) {
	r.try.count(up, down)
	if !r.tunnel {
		return
	}
	now := int64(r.g.o.Clock.Since(r.g.started))
	r.try.moved.Store(now)
	if up > 0 {
		r.try.sent.Store(now)
	}
}

// LogValues implements forwardproxy.Route.
func (r *route) LogValues() []any {
	values := []any{"principal", r.principal}
	if r.session != "" {
		values = append(values, "session", r.session)
	}
	if r.try != nil {
		values = append(values, "proxy", r.try.spec.Name, "failedTries", r.failures()+r.unserved)
	}
	if r.try != nil && r.try.exit != nil {
		values = append(values, "exit", r.try.exit.Name)
	}
	if p := r.page; p != nil && p.tries > 0 {
		values = append(values, "tries", p.tries, "result", p.verdict.Result, "rule", p.verdict.Rule)
	}
	return values
}

// Close implements forwardproxy.Route.
func (r *route) Close(idle *wire.Conn) {
	g, t := r.g, r.try
	g.mu.Lock()
	defer g.mu.Unlock()
	if !r.inside {
		g.dismissLocked(r.client)
	}
	if t == nil && r.host == gatewayapi.CheckHost {
		return
	}
	now := g.o.Clock.Now()
	if r.story.ending.Result != "" { // an inspected tunnel has no story of its own
		g.rememberLocked(r, now)
	}
	if t == nil {
		g.countUnservedLocked(r)
		return
	}
	g.countEndLocked(r)
	if t.ended {
		return
	}
	if idle != nil {
		g.recycleLocked(t, idle, now)
	}
	if r.page != nil && r.page.afterwards != nil {
		r.page.afterwards(now)
	}
	if r.tunnel && !t.cut && t.awaiting.Load() && !t.responded.Load() { // some proxies accept every CONNECT and then relay nothing
		g.strikeLocked(t, now)
	}
	g.endLocked(t, now)
}
