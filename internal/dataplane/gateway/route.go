package gateway

import (
	"cmp"
	"context"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const maxTries = 3

// route carries one tunnel or plain request of a client, through as many tries as that takes. It implements forwardproxy.Route.
type route struct {
	*client
	g    *Gateway
	host string
	// try is the current or last one. It is nil before the first.
	try *try
	// tried names the proxies that have failed the request, and last explains the last of those failures.
	tried []string
	last  *failure
	// cuts counts the tries that the gateway itself has ended.
	cuts int
}

// Dial implements forwardproxy.Route.
func (r *route) Dial(ctx context.Context, d forwardproxy.Destination) (forwardproxy.Hop, *failure) {
	r.host = canonical(d.Host)
	if internal(r.host, r.g.o.Destinations) {
		return forwardproxy.Hop{}, prohibited
	}
	for {
		t, rejected := r.choose(ctx)
		if rejected != nil {
			return forwardproxy.Hop{}, cmp.Or(r.last, rejected)
		}
		r.try = t
		hop, err := r.g.connect(ctx, t, d)
		if err == nil {
			return hop, nil
		}
		why, blame := judge(err, t.connected)
		if again := r.failed(why, blame); !again || ctx.Err() != nil {
			return forwardproxy.Hop{}, why
		}
	}
}

// failed ends a try whose connection is closed, and reports whether another proxy should be tried.
func (r *route) failed(why *failure, blame fault) (again bool) {
	g, t := r.g, r.try
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	g.endLocked(t, now)
	if t.cut { // by a ban, a verdict or the end of a session, which the next choice takes into account
		r.cuts++
		return r.cuts < maxTries
	}
	if blame >= faultSuspected {
		t.proxy.avoidance.fail(now)
		g.failing[t.spec.Name] = struct{}{}
		g.totals.upstreamFailures++
	}
	r.last = why
	r.tried = append(r.tried, t.spec.Name)
	g.usage.row(t.usageKey()).Failures++
	if r.session != "" && (r.strict || blame != faultProxy) {
		return false
	}
	return blame != faultFinal && len(r.tried) < maxTries
}

// Failed implements forwardproxy.Route. A request that was sent is repeated only if the proxy has rejected it.
func (r *route) Failed(a forwardproxy.Attempt) *failure {
	why, blame := judge(a.Err, true)
	rejected := errors.Is(a.Err, forwardproxy.ErrProxyRejected)
	if a.Sent && !rejected {
		blame = faultSuspected
		if why == forwardproxy.ProtocolError || r.try.spec.Upstream.Scheme == upstream.SOCKS5 {
			blame = faultFinal // the response, or its absence, is the site's
		}
	}
	if again := r.failed(why, blame); again && (!a.Sent || rejected && a.Repeatable) {
		return nil
	}
	return why
}

// Count implements forwardproxy.Route.
func (r *route) Count(up, down int) { r.try.count(up, down) }

// LogValues implements forwardproxy.Route.
func (r *route) LogValues() []any {
	values := []any{"principal", r.principal}
	if r.session != "" {
		values = append(values, "session", r.session)
	}
	if r.try != nil {
		values = append(values, "proxy", r.try.spec.Name, "failedTries", len(r.tried))
	}
	return values
}

// Close implements forwardproxy.Route.
func (r *route) Close(idle *wire.Conn) {
	g, t := r.g, r.try
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dismissLocked(r.client)
	if t == nil || t.ended {
		return
	}
	if idle != nil {
		g.recycleLocked(t, idle)
	}
	now := g.o.Clock.Now()
	t.proxy.avoidance.succeed(now)
	g.endLocked(t, now)
}
