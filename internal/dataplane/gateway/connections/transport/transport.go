// Package transport sends one request through one proxy. It owns all connections to proxies and
// sites: it opens them, secures them, and keeps idle and spare connections. It knows neither why a
// request is sent nor how its proxy was chosen.
//
// The site chooses the HTTP version of a connection, and sendOn speaks it. Its callers see only
// messages, a Stream and a Fault.
//
// A gateway replica keeps up to 256 idle connections to a proxy. It also opens up to eight in
// advance, unless the proxy is capped, rotating, priced per GB or covered by a Budget. Those spares
// lead only to the proxy, whereas a connection that is opened ahead (ahead.go) leads to one site.
//
// A missing intermediate certificate is fetched through the same exit, if the client may reach its
// address. Those bytes count for the site. An inspected site may renegotiate.
package transport

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net/netip"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

// socketClock is the real clock, which times idle connections and a proxy's reactions to them. As
// with the deadlines of sockets, an injected clock would not affect the peer.
var socketClock clock.RealClock

// Options configure a Transport.
type Options struct {
	// SiteRoots are the root certificates that verify sites. Nil means the system's roots.
	SiteRoots *x509.CertPool
	// Via, unless it is nil, is the proxy through which the other proxies are reached, as in
	// upstream.Dialer.
	Via *upstream.Via
	// ConnectTimeout bounds connecting to a proxy.
	ConnectTimeout time.Duration
	// IdleTime is how long an unused connection is kept. Zero means the default.
	IdleTime time.Duration
	// RoomPatience is how long a new connection waits before unused ones are closed for it. Zero means
	// half of ConnectTimeout.
	RoomPatience time.Duration
	// Unused is called with the bytes of spare connections that have carried no request. It must
	// not block.
	Unused func(up, down int64)
	// Backlog bounds the memory in which HTTP/2 responses are buffered for slow clients. That
	// buffering lets the other streams of those clients go on.
	Backlog *fair.Quota
	Clock   clock.WithDelayedExecution
}

// Sender sends requests. It is what the callers of a Transport need, so that they can also be run
// against a simulated site.
type Sender interface {
	RoundTrip(ctx context.Context, req *message.Request, a *Attempt) (*message.Response, *Fault)
}

// Transport sends requests through proxies, and owns the connections to them. It is safe for
// concurrent use.
type Transport struct {
	o      Options
	dialer upstream.Dialer
	// external is the dial policy for External proxies.
	external  atomic.Pointer[func(netip.Addr) error]
	idle      *idleConnections
	spares    *spares
	shared    *sharedConnections
	browsers  *browserLimits
	workers   http2.Workers
	room      *room
	verifier  *sitecert.Verifier
	fallbacks *fallbacks
	versions  siteVersions
}

// New returns a transport that connects to no External proxy in an internal network.
func New(o Options) *Transport {
	mostIdle, mostSpares := unusedLimits(openfiles.Limit())
	t := &Transport{o: o, idle: newIdleConnections(cmp.Or(o.IdleTime, idleTime), mostIdle)}
	t.verifier = sitecert.New(o.SiteRoots, o.Clock)
	t.fallbacks = newFallbacks(o.Clock)
	t.versions = newSiteVersions()
	t.dialer.Policy = func(a netip.Addr) error { return (*t.external.Load())(a) }
	t.dialer.Via = o.Via
	t.shared = newSharedConnections(t.idle)
	t.browsers = &browserLimits{byKey: map[browserKey]*browserLimit{}}
	t.spares = newSpares(o, &t.dialer, mostSpares)
	t.room = newRoom(t.idle, t.spares, cmp.Or(o.RoomPatience, o.ConnectTimeout/2))
	t.AllowExternal(nil)
	return t
}

// AllowExternal sets the internal networks in which External proxies may be. It closes the spares
// that were opened under other rules.
func (t *Transport) AllowExternal(allowed []netip.Prefix) {
	t.external.Store(new(upstream.RefuseInternal(allowed)))
	t.spares.discardAll()
}

// CloseSpares closes the spare connections, and allows no new one.
func (t *Transport) CloseSpares() { t.spares.stop() }

// Close closes the connections that carry no request, and waits for spares that are connecting.
func (t *Transport) Close() {
	t.spares.stop()
	t.spares.connecting.Wait()
	t.idle.close()
	t.workers.Stop()
}

// RoundTrip sends req, or opens its tunnel. It blocks until the head of the response has arrived,
// and returns soon after ctx ends or the stream is cut. The attempt a must not change until the
// response's body is closed.
func (t *Transport) RoundTrip(ctx context.Context, req *message.Request, a *Attempt) (*message.Response, *Fault) {
	viaTunnel := a.Tunnels(req)
	a.progress = Dialing
	a.idle = t.idle
	a.key = keyOf(req, &a.Route, viaTunnel)
	a.key.pool = a.TakeFrom
	a.key.behindVia = t.o.isBehindVia(a.Proxy)
	if a.Mirrors && req.Mirror != nil {
		a.mirror = req.Mirror
		a.key.mirror = req.Mirror.ID
		a.unshared = a.Capped || req.BindsConnection()
	}

	a.refusals = refusals{}
	for {
		resp, fault := t.send(ctx, req, a, viaTunnel)
		if fault == nil {
			if !viaTunnel {
				t.room.notePlainResponse(a, resp.Status)
			}
			if a.slot != nil {
				resp.Body = limitedBody{resp.Body, a}
			}
			return resp, nil
		}

		if !t.room.makeFor(ctx, req, a, fault) {
			a.releaseSlot()
			return nil, fault
		}
		a.progress = Dialing
	}
}

// acquire finds or opens a connection for req, attaches it to a.User, and returns it.
func (t *Transport) acquire(ctx context.Context, req *message.Request, a *Attempt, viaTunnel bool) (connection, error) {
	a.Reused = false
	a.OpenedAhead = false
	if err := t.browsers.admit(ctx, req, a); err != nil {
		return connection{}, err
	}
	if conn := t.takeAhead(a); conn != nil {
		a.Reused = true
		a.OpenedAhead = true
		return connection{exclusive: conn}, a.attach(conn)
	}

	switch {
	case !a.Reuse || req.IsTunnel():
	case a.mayMultiplex() && !a.unshared:
		return t.acquireShared(ctx, req, a)
	case !a.mayMultiplex():
		if conn, found := t.idle.get(&a.key).(*wire.Conn); found {
			a.Reused = true
			return connection{exclusive: conn}, a.attach(conn)
		}
	}
	return t.acquireNew(ctx, req, a, viaTunnel)
}

func (t *Transport) acquireNew(
	ctx context.Context, req *message.Request, a *Attempt, viaTunnel bool,
) (connection, error) {
	a.opened = socketClock.Now()
	opening := t.room.begin(a)
	conn, err := t.connect(ctx, req, a, viaTunnel)
	opening.end(err == nil)
	if err == nil && !req.IsTunnel() && a.mayMultiplex() && conn.Protocol() == http2.Protocol {
		return t.multiplex(conn, req, a)
	}
	return connection{exclusive: conn}, err
}

// send does the work of RoundTrip, except for making room at a proxy that is full and trying again.
func (t *Transport) send(
	ctx context.Context, req *message.Request, a *Attempt, viaTunnel bool,
) (*message.Response, *Fault) {
	for sends := 1; ; sends++ {
		conn, err := t.acquire(ctx, req, a, viaTunnel)
		if err != nil && t.completeChain(ctx, a, err) {
			a.progress = Dialing
			conn, err = t.acquire(ctx, req, a, viaTunnel)
		}

		if err != nil {
			return nil, a.fault(err)
		}
		if a.Connected != nil {
			a.Connected()
		}
		if req.IsTunnel() {
			return wire.Established(conn.exclusive), nil
		}

		resp, failed := t.sendOn(ctx, conn, req, a, viaTunnel)
		if failed == nil && a.OpenedAhead {
			resp, failed = closeIfTimedOut(conn.exclusive, resp)
		}
		if failed == nil && resp.Informed || failed != nil && failed.Progress == message.Informed {
			// Some clients accept only a few interim responses, so they get the interim responses
			// of only one try.
			req.Inform = nil
		}

		switch {
		case failed == nil:
			a.progress = Sent
			return resp, nil
		case failed.Progress != message.NotSent || !errors.Is(failed.Err, http2.ErrRefused):
			a.progress = progressOf[failed.Progress]
			return nil, a.fault(failed.Err)
		case errors.Is(failed.Err, http2.ErrNeedsHTTP1):
			// Stop mirroring, because the client's own handshake would offer HTTP/2 again.
			a.mirror = nil
			a.key.mirror = ""
		case sends == maxRefusedStreams: // the site is the cause, and not the proxy or an idle connection
			a.progress = Sent
			a.Reused = false
			return nil, a.fault(afterLastRefusal(failed.Err))
		case sends == maxRefusedStreams-1:
			a.unshared = true
		}
		a.progress = Dialing
	}
}

var progressOf = [...]Progress{
	message.NotSent:  Connected,
	message.Sent:     Sent,
	message.Informed: Sent,
	message.Answered: Answered,
}

// sendOn sends req on conn, in the HTTP version of that connection.
func (t *Transport) sendOn(
	ctx context.Context, conn connection, req *message.Request, a *Attempt, viaTunnel bool,
) (*message.Response, *message.RoundTripError) {
	if conn.shared != nil {
		a.releaseSlot()
		return t.sendStream(ctx, req, a, conn)
	}

	if req.Style != (message.Style{}) {
		req = http2.ForHTTP1(req)
	}
	hop := http1.Hop{Conn: conn.exclusive, Timeout: a.ResponseTimeout, Meter: (*exchange)(a), Keeper: (*exchange)(a)}
	if viaTunnel {
		return http1.RoundTrip(ctx, req, hop)
	}
	return a.forward(ctx, req, hop)
}

// exchange is a view of an Attempt whose request is being sent. It has the callbacks that the HTTP
// packages need.
type exchange Attempt

// Moved implements wire.Meter.
func (x *exchange) Moved(int) { x.User.Received() }

// Keep implements http1.Keeper.
func (x *exchange) Keep(conn *wire.Conn) {
	x.key.pool = x.KeepIn
	// Few connections that have carried only one request are kept idle (maxUsedOncePerProxy). A
	// browser's connections, which hold a slot, are exempt from that limit, because it opens
	// several for the files of one page and needs them again for the next page.
	usedOnce := (*Attempt)(x).IsFirstUse() && x.slot == nil
	if !x.User.Detach(func() { x.idle.put(&x.key, conn, usedOnce) }) {
		conn.Cut()
	}
}

// IsFailedLookup reports whether a proxy's own error page says that it has not found the site's address.
func IsFailedLookup(response *message.Head) bool { return upstream.SaysUnresolved(response) }
