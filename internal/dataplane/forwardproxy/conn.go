package forwardproxy

import (
	"container/list"
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// answerTime is how long a client whose connection was aborted may take to receive the error
// response that says why.
const answerTime = time.Second

// conn is one client connection.
type conn struct {
	// Conn is replaced by the decrypted connection when the proxy terminates the client's TLS, so
	// other goroutines use socket instead.
	*wire.Conn
	socket *wire.Conn
	server *Server
	// vouching is nil unless such a listener has accepted the connection.
	vouching VouchingListener
	// anonymous is the connection's entry in the server's list of unauthenticated connections,
	// until the client has authenticated.
	anonymous    *list.Element
	displaceable time.Time
	// waiting is true while the connection is between two requests.
	waiting atomic.Bool
	// awaitsInTLS says that the proxy terminates the client's TLS, and that the current request has
	// no body.
	awaitsInTLS atomic.Bool
	idle        idleWatch
	// memo is passed to all requests of the connection as message.Request.Memo, in which a
	// RoundTripper may keep its own state.
	memo atomic.Value

	// ctx is canceled when the connection is aborted.
	ctx    context.Context //nolint:containedctx // it lasts as long as the connection
	cancel context.CancelFunc

	// route is the Route that carries the current tunnel or request.
	route Route
	// body is the body of the response to the current request or CONNECT.
	body message.Body
	// tunnelMeter is the meter of the current response. Only the two directions of a tunnel use it,
	// because they begin after it is set. An upload may run before and after that.
	tunnelMeter message.TunnelMeter
	// rec is the access log's entry for the current tunnel or request.
	rec record
	// inspected is nil unless the connection is a tunnel that its route wants to inspect.
	inspected *inspected
	// streams is nil unless the client speaks HTTP/2 inside an inspected tunnel.
	streams atomic.Pointer[http2.Server]
	// directions counts the directions of a tunnel that have not ended.
	directions atomic.Int32

	mu sync.Mutex
	// hop is the connection at the other end of a tunnel.
	hop *wire.Conn
	// aborted is the reason for which abort was called.
	aborted *message.Failure
}

// next is what happens to a connection after a request.
type next uint8

const (
	closeNow next = iota
	// closeGently reads and drops the client's remaining data before closing. It is for a client
	// that may still be sending.
	closeGently
	keepAlive
	startTunnel
	startInspection
	serveInspected
)

// run carries out one phase of the connection, such as serving requests, and then starts the phase
// that it returns.
func (c *conn) run(phase func() next) {
	then := closeNow
	defer func() {
		// A panic that one client's input triggers must not end the connections of all other
		// clients.
		if v := recover(); v != nil {
			logPanic(&c.server.cfg, v)
			then = closeNow
		}

		switch then {
		case startTunnel:
			c.tunnel()
		case serveInspected:
			// Continue on a new goroutine. Otherwise an idle connection would keep the large stack
			// that the handshake needed.
			go c.run(c.serveInspected)
		default:
			c.close(then)
		}
	}()

	then = phase()
	if then == startInspection {
		then = c.startInspection()
	}
}

func logPanic(cfg *Config, v any) {
	cfg.Log.Error(nil, "panic while serving a connection", "panic",
		fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
}

// serve handles requests until the connection ends or becomes a tunnel.
func (c *conn) serve() next {
	_ = c.SetDeadline(wire.Deadline(c.server.cfg.HeaderTimeout))
	if c.Fill() != nil {
		return closeNow
	}
	if c.server.cfg.SOCKS5 && c.Buffered()[0] == socksVersion {
		return c.socks()
	}

	then := c.request(true)
	for then == keepAlive {
		if !c.awaitRequest() {
			return closeNow
		}
		then = c.request(!http1.Complete(c.Buffered()))
	}
	return then
}

// awaitRequest waits for the first byte of another request. The idle timeout bounds the wait.
func (c *conn) awaitRequest() bool {
	c.waiting.Store(true)
	hasArrived := !c.server.closing.Load() && (len(c.Buffered()) > 0 || c.Fill() == nil)
	isStillOpen := c.waiting.Swap(false)
	if !hasArrived || !isStillOpen {
		return false
	}
	c.idle.touch()
	return true
}

// closeIfIdle reports whether it has closed c between two requests. A request that is just arriving
// then gets no response. Many clients expect that on a reused connection and send the request
// again, whereas they would take an error page for its result.
func (c *conn) closeIfIdle(why *message.Failure) bool {
	wasIdle := c.waiting.Swap(false)
	if wasIdle {
		c.abort(why)
	}
	return wasIdle
}

// request reads, authenticates and serves one HTTP request. If timed is set, the header timeout
// applies. A head that has already arrived in full needs no timeout.
func (c *conn) request(timed bool) next {
	x := newExchange(c)
	defer x.recycle()

	if err := x.readHead(timed); err != nil {
		return x.refuseHead(err)
	}
	if f := c.authenticate(c.credentials(&x.request.Head)); f != nil {
		// Close the connection. Otherwise idle connections without credentials would take the
		// connection slots of authenticated clients.
		x.request.Close = true
		return x.refuse(f)
	}

	if timed {
		c.clearDeadline()
	}
	return x.serve()
}

// authenticate gives the connection a route for its current request, or returns why the backend
// rejects it.
func (c *conn) authenticate(username, password string, ok bool) *message.Failure {
	if !ok {
		c.server.cfg.OnEvent(clientevent.SentNoCredentials)
	}
	route, f := c.server.cfg.Backend.Admit(username, password, ok)
	if f != nil {
		switch {
		case f.Code == c.server.cfg.Overloaded.Code:
			c.server.cfg.OnEvent(clientevent.MetConnectionLimit)
		case f.Status >= http.StatusInternalServerError:
			c.server.cfg.OnEvent(clientevent.FoundUnavailable)
		case ok:
			c.server.cfg.OnEvent(clientevent.SentWrongCredentials)
		}
		return f
	}

	c.server.cfg.observe(route, clientevent.Authenticated)
	c.route = route
	c.server.identified(c)
	return nil
}

// clearDeadline removes the socket's deadline, so that only the idle timeout bounds the connection.
func (c *conn) clearDeadline() {
	if !c.idle.started() {
		c.idle.start(c.server.cfg.Clock, c.server.cfg.IdleTimeout, c)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aborted == nil {
		_ = c.SetDeadline(time.Time{})
	}
}

// setDeadline gives the following reads and writes a deadline of d from now. It reports false if
// the connection has been aborted already.
func (c *conn) setDeadline(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aborted == nil {
		_ = c.SetDeadline(wire.Deadline(d))
	}
	return c.aborted == nil
}

// roundTrip passes req to the route. The idle timeout is suspended until the route sends the
// request, because the route bounds that wait itself. The response is closed later, by conn.finish.
func (c *conn) roundTrip(req *message.Request) (*message.Response, *message.Failure) {
	req.Client = c
	req.Memo = &c.memo
	c.awaitsInTLS.Store(c.Conn != c.socket && req.Length == 0)
	c.Suspend()
	c.server.cfg.observe(c.route, clientevent.BeganRequest)
	resp, f := c.route.RoundTrip(c.ctx, req)
	c.server.cfg.observe(c.route, endOf(resp, f))
	c.Touch()

	c.mu.Lock()
	defer c.mu.Unlock()

	if resp != nil {
		c.body = resp.Body
		c.tunnelMeter = resp.Meter
	}

	if resp != nil && resp.Tunnel != nil {
		c.hop = wire.New(resp.Tunnel)
	}
	if c.aborted != nil {
		return nil, c.aborted
	}
	return resp, f
}

// Left implements message.Client.
func (c *conn) Left() bool {
	if c.awaitsInTLS.Load() {
		return c.socket.PeerClosedTLS()
	}
	return c.socket.PeerClosed()
}

// Socket returns the socket that Left tests, so that a waiting request can watch it.
func (c *conn) Socket() syscall.RawConn { return c.socket.Socket() }

// Aborted implements message.Client.
func (c *conn) Aborted() *message.Failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.aborted
}

// Suspend implements message.Client.
func (c *conn) Suspend() { c.idle.suspend() }

// Touch implements message.Client.
func (c *conn) Touch() { c.idle.touch() }

func (c *conn) onIdle() { c.abort(noResponse) }

// abort makes everything that the connection waits for fail soon. It does not block.
func (c *conn) abort(why *message.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.aborted == nil {
		c.aborted = why
	}
	_, _ = c.socket.SetReadDeadline(wire.Deadline(0)), c.socket.SetWriteDeadline(wire.Deadline(answerTime))
	c.cancel()
	if c.hop != nil {
		c.hop.Cut()
	}
}

func (c *conn) dropHop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hop = nil
}

// finish ends the current request or tunnel, if there is one.
func (c *conn) finish() {
	c.dropHop()
	if body := c.body; body != nil {
		c.body = nil
		c.tunnelMeter = nil
		body.Close()
	}

	c.rec.log(&c.server.cfg, c.route)
	if c.route != nil && (c.inspected == nil || c.route != c.inspected.tunnel) {
		c.route.Close()
	}
	c.route = nil
}

func (c *conn) close(how next) {
	c.finish()
	if c.inspected != nil {
		c.inspected.tunnel.Close()
	}
	c.idle.stop()
	c.cancel()
	if how == closeGently {
		linger(c.Conn, maxLingerTime)
	}

	_ = c.Close()
	c.server.forget(c)
}

// These types are views of a conn that implement wire.Meter, one for each direction.
type (
	// sent counts the content that goes from the client to the destination.
	sent conn
	// received counts the content that goes from the destination to the client.
	received conn
)

// Moved implements wire.Meter.
func (m *sent) Moved(n int) {
	m.rec.up.Add(int64(n))
	m.idle.touch()
}

// Moved implements wire.Meter.
func (m *received) Moved(n int) {
	m.rec.down.Add(int64(n))
	m.idle.touch()
}
