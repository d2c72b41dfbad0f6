package gateway

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	maxTries = 3
	// A proxy that has failed is avoided for firstAvoidance, and twice as long after each further failure.
	firstAvoidance, longestAvoidance = time.Second, 32 * time.Second
)

// flow is one tunnel or plain request. It implements forwardproxy.Route.
type flow struct {
	g *Gateway
	parameters
	digest  gatewayapi.Digest
	account *account
	host    string
	// tried names the proxies that have failed the flow, and last explains the last of those failures.
	tried []string
	last  *failure
	// cuts counts the tries that the gateway itself has ended.
	cuts int
	// spec is the state of the proxy when it was chosen, and poolKey says which idle connections the flow can use.
	spec    *spec
	poolKey string
	// up and down count the bytes that are not in the gateway's usage yet.
	up, down atomic.Int64
	// responded says that the proxy has sent something for the client.
	responded atomic.Bool

	// The gateway's mutex guards the remaining fields.
	proxy *proxy
	// hold is the lease under which the proxy is used, or nil.
	hold *hold
	conn *wire.Conn
	// cut says that the gateway has closed the connection, or will close it once it exists.
	cut bool
	// counted says that the connection is in the usage.
	counted bool
}

// Dial implements forwardproxy.Route.
func (f *flow) Dial(ctx context.Context, d forwardproxy.Destination) (forwardproxy.Hop, *failure) {
	if f.host = canonical(d.Host); internal(f.host, f.g.o.Destinations) {
		return forwardproxy.Hop{}, prohibited
	}
	for {
		if failed := f.choose(ctx); failed != nil {
			return forwardproxy.Hop{}, cmp.Or(f.last, failed)
		}
		conn, connected, err := f.connect(ctx, d)
		if err == nil {
			hop := forwardproxy.Hop{Conn: conn, ResponseFields: f.spec.responseFields}
			if f.spec.Upstream.Scheme != upstream.SOCKS5 {
				hop.Proxy, hop.Authorization = true, f.spec.authorization
			}
			return hop, nil
		}
		if why, blame := judge(err, connected); !f.failed(why, blame) || ctx.Err() != nil {
			return forwardproxy.Hop{}, why
		}
	}
}

// connect opens a connection to the chosen proxy, and a tunnel if the request needs one.
func (f *flow) connect(ctx context.Context, d forwardproxy.Destination) (conn *wire.Conn, connected bool, err error) {
	via := &f.spec.Upstream
	if f.poolKey = f.spec.ID; via.Scheme == upstream.SOCKS5 {
		f.poolKey += " " + d.Address
	}
	if !d.Tunnel {
		if conn = f.g.pool.Get(f.poolKey); conn != nil {
			return conn, true, f.use(conn)
		}
	}
	start := time.Now()
	if conn, err = f.g.dialer.Dial(ctx, via, start.Add(f.g.o.DialTimeout/3)); err != nil {
		return nil, false, err
	}
	if err = f.use(conn); err == nil && (d.Tunnel || via.Scheme == upstream.SOCKS5) {
		_ = conn.SetDeadline(start.Add(f.g.o.DialTimeout))
		err = upstream.Tunnel(conn, via, d.Address, "")
		_ = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		conn.Cut()
	}
	return conn, true, err
}

// use lets the gateway cut conn.
func (f *flow) use(conn *wire.Conn) error {
	f.g.mu.Lock()
	defer f.g.mu.Unlock()
	if f.conn = conn; f.cut {
		conn.Cut()
		return net.ErrClosed
	}
	return nil
}

// failed ends a try whose connection is closed, and reports whether another proxy should be tried.
func (f *flow) failed(why *failure, blame fault) (again bool) {
	g := f.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if f.cut { // by a ban, a verdict or the end of a session, which the next choice takes into account
		g.detach(f)
		f.cuts++
		return f.cuts < maxTries
	}
	if p := f.proxy; blame >= faultSuspected {
		now := time.Now()
		if !p.avoidUntil.After(now) { // tries that fail together count once
			p.avoidUntil = now.Add(min(firstAvoidance<<min(p.failures, 8), longestAvoidance))
			p.failures++
		}
		g.failing[f.spec.Name] = struct{}{}
		g.totals.upstreamFailures++
	}
	f.last, f.tried = why, append(f.tried, f.spec.Name)
	g.usageOf(f).Failures++
	g.detach(f)
	if f.session != "" && (f.strict || blame != faultProxy) {
		return false
	}
	return blame != faultFinal && len(f.tried) < maxTries
}

// Failed implements forwardproxy.Route. A request that was sent is repeated only if the proxy has rejected it.
func (f *flow) Failed(a forwardproxy.Attempt) *failure {
	why, blame := judge(a.Err, true)
	rejected := errors.Is(a.Err, forwardproxy.ErrProxyRejected)
	if a.Sent && !rejected {
		if blame = faultSuspected; why == forwardproxy.ProtocolError || f.spec.Upstream.Scheme == upstream.SOCKS5 {
			blame = faultFinal // the response, or its absence, is the site's
		}
	}
	if again := f.failed(why, blame); again && (!a.Sent || rejected && a.Repeatable) {
		return nil
	}
	return why
}

// Count implements forwardproxy.Route.
func (f *flow) Count(up, down int) {
	if up > 0 {
		f.up.Add(int64(up))
	}
	if down > 0 {
		f.down.Add(int64(down))
		f.responded.Store(true)
	}
}

// LogValues implements forwardproxy.Route.
func (f *flow) LogValues() []any {
	values := []any{"principal", f.principal}
	if f.session != "" {
		values = append(values, "session", f.session)
	}
	if f.spec != nil {
		values = append(values, "proxy", f.spec.Name, "failedTries", len(f.tried))
	}
	return values
}

// Close implements forwardproxy.Route.
func (f *flow) Close(idle *wire.Conn) {
	g := f.g
	g.mu.Lock()
	defer g.mu.Unlock()
	f.account.flows--
	if f.proxy == nil {
		return
	}
	switch now := f.proxy.spec; {
	case idle == nil:
	case f.cut || now.Capped || !now.Serving: // a capped proxy has no connection without a lease
		idle.Cut()
	default:
		g.pool.Put(f.poolKey, idle)
	}
	if p := f.proxy; p.failures > 0 && !p.avoidUntil.After(time.Now()) {
		p.failures = 0
	}
	g.detach(f)
}

// attach lets f use p, under h if that is not nil. g.mu is held.
func (g *Gateway) attach(f *flow, p *proxy, h *hold) {
	f.proxy, f.spec, f.hold = p, p.spec, h
	p.addLoad(1)
	if g.flows[f] = struct{}{}; h != nil {
		h.users++
	}
}

// detach undoes attach. The connection is closed by now. g.mu is held.
func (g *Gateway) detach(f *flow) {
	g.account(f)
	f.proxy.addLoad(-1)
	if delete(g.flows, f); f.hold != nil {
		g.unuse(f.hold, time.Now())
	}
	f.proxy, f.hold, f.conn, f.cut, f.counted = nil, nil, nil, false, false
}
