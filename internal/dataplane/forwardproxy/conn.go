package forwardproxy

import (
	"container/list"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// answerTime is how long a client whose connection was aborted may take to receive the reason.
const answerTime = time.Second

// conn is one client connection.
type conn struct {
	// Conn changes when the proxy ends the client's TLS, so other goroutines use socket.
	*wire.Conn
	socket *wire.Conn
	server *Server
	// anonymous is its entry in server.anonymous until it has authenticated.
	anonymous    *list.Element
	displaceable time.Time
	// waiting is true between two requests.
	waiting atomic.Bool
	idle    idleWatch

	// route and rec belong to the current tunnel or request.
	route Route
	rec   record
	// inspected is nil unless the connection is a tunnel that its route wants to inspect.
	inspected *inspected
	// directions counts the directions of a tunnel that have not ended.
	directions atomic.Int32

	mu sync.Mutex
	// hop is the current connection towards the destination, and aborted the reason for which abort was called.
	hop     *wire.Conn
	aborted *Failure
}

// next is what happens to a connection after a request.
type next uint8

const (
	closeNow next = iota
	// closeGently is for a client that may still be sending.
	closeGently
	keepAlive
	startTunnel
	startInspection
	serveInspected
)

// run carries out one phase of the connection, and starts the next.
func (c *conn) run(phase func() next) {
	then := closeNow
	defer func() {
		// A fault that one client's input triggers must not end the connections of all others.
		if v := recover(); v != nil {
			c.server.cfg.Log.Error(nil, "panic while serving a connection", "panic", fmt.Sprintf("%T", v), "stack", string(debug.Stack()))
			then = closeNow
		}
		switch then {
		case startTunnel:
			c.tunnel()
		case serveInspected: // an idle connection would keep the stack that the handshake has grown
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

// serve handles requests until the connection ends or becomes a tunnel.
func (c *conn) serve() next {
	_ = c.SetDeadline(deadline(c.server.cfg.HeaderTimeout))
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

// awaitRequest waits for the first byte of another request. The idle watch bounds the wait.
func (c *conn) awaitRequest() bool {
	c.waiting.Store(true)
	defer c.waiting.Store(false)
	if c.server.closing.Load() || len(c.Buffered()) == 0 && c.Fill() != nil {
		return false
	}
	c.idle.touch()
	return true
}

// request reads, authenticates and serves one HTTP request. timed applies the header timeout, which a head that has arrived whole does not need.
func (c *conn) request(timed bool) next {
	x := newExchange(c)
	defer x.recycle()
	if err := x.readHead(timed); err != nil {
		return x.refuseHead(err)
	}
	if f := c.authenticate(parseProxyAuthorization(&x.request.Head)); f != nil {
		x.request.Close = true // idle connections without credentials would take the slots of those with them
		return x.refuse(f)
	}
	if timed {
		c.clearDeadline()
	}
	return x.serve()
}

// authenticate gives the connection a route for its current request, or returns why the backend rejects it.
func (c *conn) authenticate(username, password string, ok bool) *Failure {
	route, f := c.server.cfg.Backend.Admit(username, password, ok)
	if f != nil {
		return f
	}
	c.route = route
	c.server.identified(c)
	return nil
}

// clearDeadline leaves it to the idle watch to bound the connection.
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

// setDeadline bounds what follows, and reports false if the connection has been aborted already.
func (c *conn) setDeadline(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aborted == nil {
		_ = c.SetDeadline(deadline(d))
	}
	return c.aborted == nil
}

// dial asks the route for a hop. The route bounds the time that this takes.
func (c *conn) dial(d Destination) (Hop, *Failure) {
	c.idle.suspend()
	hop, f := c.route.Dial(c.server.killed, c, d)
	c.idle.touch()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hop = hop.Conn
	if c.aborted != nil {
		return hop, c.aborted
	}
	return hop, f
}

// Left implements Client.
func (c *conn) Left() bool { return c.socket.PeerClosed() }

func (c *conn) onIdle() { c.abort(noResponse) }

// abort makes everything that the connection waits for fail soon. It does not block.
func (c *conn) abort(why *Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aborted == nil {
		c.aborted = why
	}
	_, _ = c.socket.SetReadDeadline(deadline(0)), c.socket.SetWriteDeadline(deadline(answerTime))
	if c.hop != nil {
		c.hop.Cut()
	}
}

// returnHop detaches the hop, which belongs to the route again.
func (c *conn) returnHop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hop = nil
}

// dropHop detaches the hop, and returns it if keep is set and it is still usable. Otherwise it closes it.
func (c *conn) dropHop(keep bool) (idle *wire.Conn, aborted *Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle = c.hop
	c.hop = nil
	if idle != nil && (!keep || c.aborted != nil) {
		idle.Cut()
		idle = nil
	}
	return idle, c.aborted
}

// finish ends the current request or tunnel, if there is one.
func (c *conn) finish(keepHop bool) {
	idle, _ := c.dropHop(keepHop)
	c.logRequest()
	if c.route != nil && (c.inspected == nil || c.route != c.inspected.tunnel) {
		c.route.Close(idle)
	}
	c.route = nil
}

func (c *conn) close(how next) {
	c.finish(false)
	if c.inspected != nil {
		c.inspected.tunnel.Close(nil)
	}
	c.idle.stop()
	if how == closeGently {
		linger(c.Conn, maxLingerTime)
	}
	_ = c.Close()
	c.server.forget(c)
}

// sent and received count the content that a connection moves in each direction.
type (
	sent     conn
	received conn
)

// Moved implements wire.Meter.
func (m *sent) Moved(n int) {
	m.rec.up.Add(int64(n))
	m.route.Count(n, 0)
	m.idle.touch()
}

// Moved implements wire.Meter.
func (m *received) Moved(n int) {
	m.rec.down.Add(int64(n))
	m.route.Count(0, n)
	m.idle.touch()
}
