package transport

import (
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// maxKeysPerExit bounds the kinds of idle connection that are closed with their exit. Further ones expire by themselves.
const maxKeysPerExit = 8

// idleKey is equal for requests that may share a connection.
type idleKey struct {
	// A vendor keeps a connection on the exit that it has opened it for.
	proxyID, exit string
	owner         Owner
	// The remaining fields are empty for a connection that an HTTP proxy gets everybody's plain requests on.
	address, serverName string
	inside              message.Enclosure
}

func keyOf(req *message.Request, r *Route, viaTunnel bool) idleKey {
	key := idleKey{proxyID: r.ProxyID, exit: r.Exit, owner: r.Owner}
	if viaTunnel || key.private() {
		key.address = req.Address
		key.serverName = req.ServerName
		key.inside = req.Inside
	}
	return key
}

func (k *idleKey) private() bool { return k.owner != Owner{} }

// idleConnections wait for their next request.
type idleConnections struct {
	// Those with an owner take more memory, and have their own limit.
	shared, private *wire.Pool[idleKey]

	mu sync.Mutex
	// byExit has the keys of each exit of a rotating proxy.
	byExit map[string][]idleKey
}

func newIdleConnections() *idleConnections {
	return &idleConnections{
		shared:  wire.NewPool[idleKey](maxIdle, maxIdlePerKey, idleTime),
		private: wire.NewPool[idleKey](maxIdleToSites, maxIdlePerKey, idleTime),
		byExit:  map[string][]idleKey{},
	}
}

func (c *idleConnections) poolOf(key idleKey) *wire.Pool[idleKey] {
	if key.private() {
		return c.private
	}
	return c.shared
}

func (c *idleConnections) get(key idleKey) *wire.Conn { return c.poolOf(key).Get(key) }

func (c *idleConnections) put(key idleKey, conn *wire.Conn) {
	c.poolOf(key).Put(key, conn)
	if key.exit == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if keys := c.byExit[key.exit]; len(keys) < maxKeysPerExit && !slices.Contains(keys, key) {
		c.byExit[key.exit] = append(keys, key)
	}
}

func (c *idleConnections) close() {
	c.shared.Close()
	c.private.Close()
}

// DropExit closes the idle connections through an exit of a rotating proxy. It must be called for each exit that is not used any more.
func (t *Transport) DropExit(name string) {
	c := t.idle
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, key := range c.byExit[name] {
		c.poolOf(key).DropKey(key)
	}
	delete(c.byExit, name)
}

// DropProxies closes the idle connections through the proxies with those IDs. It takes time in proportion to all idle connections.
func (t *Transport) DropProxies(ids map[string]bool) {
	if len(ids) == 0 {
		return
	}
	which := func(key idleKey) bool { return ids[key.proxyID] }
	t.idle.shared.Drop(which)
	t.idle.private.Drop(which)
}
