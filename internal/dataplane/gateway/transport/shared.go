package transport

import (
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// sharedConn is an HTTP/2 connection to a site. It is among the idle connections while it has no request.
type sharedConn struct {
	*http2.Client
	key idleKey
	// users counts its requests, and served all that it has had. The mutex of sharedConnections guards both.
	users, served int
}

// Quiet implements idler.
func (c *sharedConn) Quiet() bool { return c.Usable() }

// PeerClosed implements idler.
func (c *sharedConn) PeerClosed() bool { return !c.Usable() }

// connection is what carries one request: an HTTP/1.1 connection, or a stream of a shared one. It is zero if there is none.
type connection struct {
	exclusive *wire.Conn
	shared    *sharedConn
	call      *http2.Call
}

// sharedConnections are the HTTP/2 connections that have requests.
type sharedConnections struct {
	idle *idleConnections

	// mu is taken before the mutex of idle.
	mu    sync.Mutex
	byKey map[idleKey][]*sharedConn
	// opening has a channel for each key for which a request opens a connection. That is closed when it has done so.
	opening map[idleKey]chan struct{}
}

func newSharedConnections(idle *idleConnections) *sharedConnections {
	return &sharedConnections{idle: idle, byKey: map[idleKey][]*sharedConn{}, opening: map[idleKey]chan struct{}{}}
}

// lookup is the result of take. If it has no connection, another request is opening one unless awaited is nil. The caller opens one
// otherwise, and must then call opened.
type lookup struct {
	connection
	awaited <-chan struct{}
}

func (all *sharedConnections) take(key *idleKey) lookup {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, c := range all.byKey[*key] {
		if call := c.Reserve(); call != nil {
			return lookup{connection: all.useLocked(c, call)}
		}
	}
	switch idle := all.idle.get(key).(type) {
	case *wire.Conn:
		return lookup{connection: connection{exclusive: idle}}
	case *sharedConn:
		if call := idle.Reserve(); call != nil {
			return lookup{connection: all.useLocked(idle, call)}
		}
		idle.Cut()
	}
	awaited := all.opening[*key]
	if awaited == nil {
		all.opening[*key] = make(chan struct{})
	}
	return lookup{awaited: awaited}
}

func (all *sharedConnections) opened(key *idleKey) {
	all.mu.Lock()
	defer all.mu.Unlock()
	close(all.opening[*key])
	delete(all.opening, *key)
}

// add offers a new connection to other requests.
func (all *sharedConnections) add(c *sharedConn, call *http2.Call) connection {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.useLocked(c, call)
}

func (all *sharedConnections) useLocked(c *sharedConn, call *http2.Call) connection {
	if c.users == 0 {
		all.byKey[c.key] = append(all.byKey[c.key], c)
	}
	c.users++
	c.served++
	return connection{shared: c, call: call}
}

// release follows each request. After the last, the connection is kept if keep is set, and is otherwise closed.
func (all *sharedConnections) release(c *sharedConn, keep bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c.users--
	if c.users > 0 {
		return
	}
	if rest := slices.DeleteFunc(all.byKey[c.key], func(other *sharedConn) bool { return other == c }); len(rest) > 0 {
		all.byKey[c.key] = rest
	} else {
		delete(all.byKey, c.key)
	}
	if keep && c.Usable() {
		all.idle.put(&c.key, c, c.served == 1)
	} else {
		c.Drain()
	}
}
