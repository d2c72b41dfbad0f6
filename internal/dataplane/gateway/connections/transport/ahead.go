package transport

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// longestAhead bounds connecting ahead, in case the caller's context does not end sooner.
const longestAhead = time.Minute

// Opener opens connections to sites ahead of the requests that will use them. Like Sender, it can
// be simulated. Only an attempt whose route has TakesAhead gets such a connection.
type Opener interface {
	// WantsAhead reports whether the route's proxy has no idle connection to the server, for any
	// owner, and has room for an unused one. It does not block.
	WantsAhead(to Server, r *Route) bool
	// OpenAhead opens a tunnel and completes the gateway's own TLS handshake. It blocks until then,
	// and returns soon after ctx ends. It does not use r.User.
	OpenAhead(ctx context.Context, to Server, r *Route) (AheadConn, *Fault)
}

// Server is the server of a site that is reached with TLS. Its fields are as in message.Destination.
type Server struct{ Address, ServerName string }

func (s Server) request() *message.Request {
	to := message.Destination{Address: s.Address, Inside: message.TLSTunnel, ServerName: s.ServerName}
	return &message.Request{Destination: to}
}

// AheadConn is a connection that was opened ahead.
type AheadConn interface {
	// Discard closes the connection, unless a request has taken it. It does not block.
	Discard()
}

// WantsAhead implements Opener.
func (t *Transport) WantsAhead(to Server, r *Route) bool {
	a := t.attemptAhead(to, r)
	return t.room.allowsUnused(a) && !t.idle.hasOpen(r.ProxyID, to.Address)
}

// OpenAhead implements Opener. The connection waits among the idle ones, so that it is closed like
// them when a proxy, a vendor's account or the --via proxy is full.
func (t *Transport) OpenAhead(ctx context.Context, to Server, r *Route) (AheadConn, *Fault) {
	a, user := t.attemptAhead(to, r), &aheadUser{}
	a.User = user
	a.ConnectTimeout = longestAhead

	stop := context.AfterFunc(ctx, user.cut)
	conn, fault := t.connectAhead(ctx, to.request(), a, user)
	stop()
	if fault != nil {
		return nil, fault
	}

	waiting := &aheadConn{Conn: conn, t: t, proxyID: r.ProxyID}
	a.key.pool = aheadPool
	t.idle.put(&a.key, waiting, true)
	return waiting, nil
}

// connectAhead makes room after a refusal, as RoundTrip does. Nothing else would find out that a
// vendor's account is full, because the requests get connections that are already open.
func (t *Transport) connectAhead(
	ctx context.Context, req *message.Request, a *Attempt, user *aheadUser,
) (*wire.Conn, *Fault) {
	for {
		conn, err := t.connectWith(ctx, req, a, true, t.ownHandshake)
		if err == nil {
			return conn, nil
		}

		t.o.Unused(user.takeTraffic())
		if fault := a.fault(err); !t.room.makeFor(ctx, req, a, fault) {
			return nil, fault
		}
		a.progress = Dialing
	}
}

// attemptAhead returns an attempt with the key that a client's request to the server would have.
func (t *Transport) attemptAhead(to Server, r *Route) *Attempt {
	a := &Attempt{Route: *r, opened: socketClock.Now()}
	a.key = keyOf(to.request(), r, true)
	a.key.behindVia = t.o.isBehindVia(r.Proxy)
	return a
}

// takeAhead returns the connection that was opened ahead for the attempt, or nil if there is none or
// the site has closed it. The bytes of its handshakes count for the attempt.
func (t *Transport) takeAhead(a *Attempt) *wire.Conn {
	if !a.TakesAhead || !a.Reuse {
		return nil
	}

	key := a.key
	key.pool = aheadPool
	if waiting, found := t.idle.get(&key).(*aheadConn); found {
		return waiting.Conn
	}
	return nil
}

// closeIfTimedOut turns a 408, with which some sites close a connection that has waited too long
// for its first request, into the failure of an idle connection that was closed.
func closeIfTimedOut(conn *wire.Conn, resp *message.Response) (*message.Response, *message.RoundTripError) {
	if resp.Status != http.StatusRequestTimeout {
		return resp, nil
	}
	conn.Cut()
	resp.Body.Close()
	return nil, &message.RoundTripError{Progress: message.Sent, Err: net.ErrClosed}
}

// aheadConn is an idle connection that has carried no request yet.
type aheadConn struct {
	*wire.Conn
	t       *Transport
	proxyID string
}

// Cut implements idler. It counts the bytes of the handshakes, which belong to no request.
func (c *aheadConn) Cut() {
	c.Conn.Cut()
	c.t.o.Unused(c.TakeTraffic())
}

// Discard implements AheadConn.
func (c *aheadConn) Discard() {
	idle := c.t.idle
	idle.mu.Lock()
	defer idle.mu.Unlock()
	idle.dropLocked(c.proxyID, func(other *idleConn) bool { return other.conn == idler(c) })
}

// aheadUser is the User of a connection that is being opened ahead. Connecting calls only Attach
// and WasCut.
type aheadUser struct {
	User
	mu     sync.Mutex
	stream Stream
	isCut  bool
}

// Attach implements User.
func (u *aheadUser) Attach(s Stream) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stream = s
	return !u.isCut
}

// WasCut implements User.
func (u *aheadUser) WasCut() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.isCut
}

func (u *aheadUser) cut() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.isCut = true
	if u.stream != nil {
		u.stream.Cut()
	}
}

func (u *aheadUser) takeTraffic() (sent, received int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.stream == nil {
		return 0, 0
	}
	return u.stream.TakeTraffic()
}
