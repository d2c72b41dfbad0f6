package transport

import (
	"context"
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// sharedKey is equal for requests that may use one connection at the same time. The requests of two
// clients may not, because a client that reads slowly would delay the other.
type sharedKey struct {
	idleKey
	client *message.Mirror
}

// clientOf returns the Mirror that identifies the connection of the client that has sent req, or
// nil if the gateway sends req on its own.
func clientOf(req *message.Request) *message.Mirror {
	if _, own := req.Client.(message.NoClient); own {
		return nil
	}
	return req.Mirror
}

// sharedConn is an HTTP/2 connection to a site. It is among the idle connections while it has no
// request.
type sharedConn struct {
	*http2.Client
	// key is the key of the connection's requests. The mutex of sharedConnections guards it, and
	// also users and served.
	key sharedKey
	// users counts the connection's current requests.
	users int
	// served counts all requests that the connection has carried.
	served int
}

// Quiet implements idler.
func (c *sharedConn) Quiet() bool { return c.Usable() }

// PeerClosed implements idler.
func (c *sharedConn) PeerClosed() bool { return !c.Usable() }

// connection is what carries one request: an HTTP/1.1 connection, or a stream of a shared HTTP/2
// connection. It is zero if there is none.
type connection struct {
	exclusive *wire.Conn
	shared    *sharedConn
	call      *http2.Call
}

// sharedConnections tracks the HTTP/2 connections to sites that are currently carrying requests.
type sharedConnections struct {
	idle *idleConnections

	// mu is taken before the mutex of idle.
	mu    sync.Mutex
	byKey map[sharedKey][]*sharedConn
	// opening has the keys for which a request is opening a connection.
	opening map[sharedKey]*pendingConn
}

// pendingConn is a connection to a site that is being opened, and for which other requests can
// wait. multiplexed says that the site has chosen HTTP/2, and is set before done is closed.
type pendingConn struct {
	done        chan struct{}
	multiplexed bool
}

// wait blocks until the connection is open or has failed, or until ctx ends. It reports whether the
// site has chosen HTTP/2.
func (p *pendingConn) wait(ctx context.Context) bool {
	select {
	case <-p.done:
		return p.multiplexed
	case <-ctx.Done():
		return false
	}
}

func newSharedConnections(idle *idleConnections) *sharedConnections {
	return &sharedConnections{idle: idle, byKey: map[sharedKey][]*sharedConn{}, opening: map[sharedKey]*pendingConn{}}
}

// lookup is the result of take. If it has no connection but awaited is set, another request is
// opening a connection. If it has neither, the caller opens a connection, and must then call
// opened.
type lookup struct {
	connection
	awaited *pendingConn
}

func (all *sharedConnections) take(key *sharedKey) lookup {
	all.mu.Lock()
	defer all.mu.Unlock()

	for _, c := range all.byKey[*key] {
		if call := c.Reserve(); call != nil {
			return lookup{connection: all.useLocked(key, c, call)}
		}
	}

	switch idle := all.idle.get(&key.idleKey).(type) {
	case *wire.Conn:
		return lookup{exclusive: idle}
	case *sharedConn:
		if call := idle.Reserve(); call != nil {
			return lookup{connection: all.useLocked(key, idle, call)}
		}
		idle.Cut()
	}

	awaited := all.opening[*key]
	if awaited == nil {
		all.opening[*key] = &pendingConn{done: make(chan struct{})}
	}
	return lookup{awaited: awaited}
}

func (all *sharedConnections) opened(key *sharedKey, multiplexed bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	pending := all.opening[*key]
	pending.multiplexed = multiplexed
	close(pending.done)
	delete(all.opening, *key)
}

// add makes a new connection available to other requests.
func (all *sharedConnections) add(key *sharedKey, c *sharedConn, call *http2.Call) connection {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.useLocked(key, c, call)
}

func (all *sharedConnections) useLocked(key *sharedKey, c *sharedConn, call *http2.Call) connection {
	if c.users == 0 {
		c.key = *key
		all.byKey[c.key] = append(all.byKey[c.key], c)
	}
	c.users++
	c.served++
	return connection{shared: c, call: call}
}

// release is called after each request on c. After the last request, the connection is kept if keep
// is set, and is otherwise closed.
func (all *sharedConnections) release(c *sharedConn, keep bool) {
	all.mu.Lock()
	defer all.mu.Unlock()

	c.users--
	if c.users > 0 {
		return
	}

	all.removeLocked(c)
	if keep && c.Usable() {
		all.idle.put(&c.key.idleKey, c, c.served == 1)
	} else {
		c.Drain()
	}
}

// move transfers c, which still carries a request, to the pool to, where the gateway's own requests
// can use it.
func (all *sharedConnections) move(c *sharedConn, to Pool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.removeLocked(c)
	c.key.pool = to
	c.key.client = nil
	all.byKey[c.key] = append(all.byKey[c.key], c)
}

func (all *sharedConnections) removeLocked(c *sharedConn) {
	if rest := slices.DeleteFunc(all.byKey[c.key], func(other *sharedConn) bool { return other == c }); len(rest) > 0 {
		all.byKey[c.key] = rest
	} else {
		delete(all.byKey, c.key)
	}
}
