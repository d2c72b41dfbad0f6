package transport

import (
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	// idleTime is shorter than the time after which most proxies close an idle connection.
	idleTime = 30 * time.Second
	// maxIdle bounds the number of idle connections, each counted with its idleKey.weight.
	maxIdle = 4096
	// maxIdlePerProxy bounds the idle connections to one proxy, because vendors limit the
	// connections of an account.
	maxIdlePerProxy = 256
	// maxUsedOncePerProxy is a smaller limit for the idle connections that have carried only one
	// request. A broad crawl never uses most of its connections again.
	maxUsedOncePerProxy = 64
)

// idleKey is equal for requests that may share a connection.
type idleKey struct {
	proxyID string
	// exit is part of the key because a vendor keeps a connection on the exit for which it was
	// opened.
	exit  string
	owner Owner
	// list identifies the proxy list to which the proxy belongs, as Route.List does.
	list string
	pool Pool
	// behindVia says that the proxy is reached through the --via proxy.
	behindVia bool
	// The remaining fields are empty for a connection to an HTTP proxy that carries the plain
	// requests of all clients.
	address    string
	serverName string
	inside     message.Enclosure
	trust      sitecert.Trust
	// mirror is the ID of the client's handshake that was copied for the site, or "" if none was.
	mirror string
}

func keyOf(req *message.Request, r *Route, viaTunnel bool) idleKey {
	key := idleKey{proxyID: r.ProxyID, exit: r.Exit, owner: r.Owner, list: r.List}
	if viaTunnel || key.private() {
		key.address = req.Address
		key.serverName = req.ServerName
		key.inside = req.Inside
		key.trust = r.Trust
	}
	if viaTunnel && req.Inside == message.NoTunnel {
		key.inside = message.PlainTunnel
	}
	return key
}

func (k *idleKey) private() bool { return k.owner != Owner{} }

// weight counts a connection for inspected requests twice, because it has up to 64 KiB of TLS buffers.
func (k *idleKey) weight() int {
	if k.private() {
		return 2
	}
	return 1
}

// idler is a connection that can be kept idle: a *wire.Conn, an *aheadConn or a *sharedConn. Its
// methods behave as those of wire.Conn do.
type idler interface {
	Quiet() bool
	PeerClosed() bool
	Cut()
}

type idleConn struct {
	key      idleKey
	conn     idler
	expires  time.Time
	usedOnce bool
}

// idleList has the idle connections through one proxy, the oldest first.
type idleList struct {
	conns    []idleConn
	usedOnce int
}

// idleConnections is the pool of connections that wait for their next request.
type idleConnections struct {
	lifetime time.Duration
	// most bounds count, so that the process does not run out of open files.
	most int

	mu      sync.Mutex
	byProxy map[string]*idleList
	// proxyOfExit maps each exit of a rotating proxy that has had an idle connection to the ID of
	// that proxy.
	proxyOfExit map[string]string
	count       int
	weight      int
	// behindVia counts the connections that lead through the --via proxy.
	behindVia int
	// timer is nil while no sweep is due.
	timer  clock.Timer
	closed bool
}

func newIdleConnections(lifetime time.Duration, most int) *idleConnections {
	return &idleConnections{
		lifetime: lifetime, most: most, byProxy: map[string]*idleList{}, proxyOfExit: map[string]string{},
	}
}

// get returns a connection that its peer has not closed, or nil.
func (c *idleConnections) get(key *idleKey) idler {
	for {
		conn := c.takeNewest(key)
		if conn == nil || conn.Quiet() {
			return conn
		}
		conn.Cut()
	}
}

func (c *idleConnections) takeNewest(key *idleKey) idler {
	c.mu.Lock()
	defer c.mu.Unlock()

	list := c.byProxy[key.proxyID]
	if list == nil {
		return nil
	}

	for i, v := range slices.Backward(list.conns) {
		if v.key == *key {
			return c.removeLocked(list, i)
		}
	}
	return nil
}

// put keeps conn, in place of an old connection if there are too many.
func (c *idleConnections) put(key *idleKey, conn idler, usedOnce bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		conn.Cut()
		return
	}

	list := c.byProxy[key.proxyID]
	if list == nil {
		list = &idleList{}
		c.byProxy[key.proxyID] = list
	}

	if key.exit != "" {
		c.proxyOfExit[key.exit] = key.proxyID
	}
	list.conns = append(list.conns, idleConn{
		key:      *key,
		conn:     conn,
		expires:  wire.Deadline(c.lifetime),
		usedOnce: usedOnce,
	})

	c.count++
	c.weight += key.weight()
	if key.behindVia {
		c.behindVia++
	}
	if usedOnce {
		list.usedOnce++
	}
	c.trimLocked(list)
	if c.timer == nil {
		c.timer = socketClock.AfterFunc(c.lifetime/4, c.sweep)
	}
}

// trimLocked closes idle connections until their limits are met again, after list has grown.
func (c *idleConnections) trimLocked(list *idleList) {
	if list.usedOnce > maxUsedOncePerProxy {
		c.removeLocked(list, slices.IndexFunc(list.conns, func(idle idleConn) bool { return idle.usedOnce })).Cut()
	}
	if len(list.conns) > maxIdlePerProxy {
		c.removeLocked(list, 0).Cut()
	}

	for c.weight > maxIdle || c.count > c.most {
		c.closeOldLocked()
	}
}

// closeOldLocked closes an old connection, of which there must be one. It drops a list that it has
// emptied, because each later search for an old connection would have to skip that list.
func (c *idleConnections) closeOldLocked() {
	list := c.oldListLocked(everyConn)
	if len(list.conns) == 1 {
		delete(c.byProxy, list.conns[0].key.proxyID)
	}
	c.removeLocked(list, 0).Cut()
}

// oldListLocked samples a few lists, in the map's random order, and returns the list with the
// oldest connection. It considers only lists whose oldest connection satisfies which, and returns
// nil if there is no such list.
func (c *idleConnections) oldListLocked(which func(*idleConn) bool) (oldest *idleList) {
	left := 8
	for _, list := range c.byProxy {
		if len(list.conns) == 0 || !which(&list.conns[0]) {
			continue
		}
		if oldest == nil || list.conns[0].expires.Before(oldest.conns[0].expires) {
			oldest = list
		}
		left--
		if left == 0 {
			break
		}
	}
	return oldest
}

func (c *idleConnections) removeLocked(list *idleList, i int) idler {
	idle := list.conns[i]
	list.conns = slices.Delete(list.conns, i, i+1)
	c.count--
	c.weight -= idle.key.weight()
	if idle.key.behindVia {
		c.behindVia--
	}
	if idle.usedOnce {
		list.usedOnce--
	}
	return idle.conn
}

// has reports whether a proxy has an idle connection.
func (c *idleConnections) has(proxyID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.byProxy[proxyID]
	return list != nil && len(list.conns) > 0
}

// hasOpen reports whether a proxy has a connection to address that its peer has not closed.
func (c *idleConnections) hasOpen(proxyID, address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.byProxy[proxyID]
	return list != nil && slices.ContainsFunc(list.conns, func(idle idleConn) bool {
		return idle.key.address == address && !idle.conn.PeerClosed()
	})
}

// closeOldest closes up to n idle connections through a proxy. It reports whether it has closed any
// that the proxy had not closed already.
func (c *idleConnections) closeOldest(proxyID string, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	list, closed := c.byProxy[proxyID], 0
	for list != nil && len(list.conns) > 0 && closed < n {
		conn := c.removeLocked(list, 0)
		if !conn.PeerClosed() {
			closed++
		}
		conn.Cut()
	}
	return closed > 0
}

func inList(name string) func(*idleConn) bool {
	return func(idle *idleConn) bool { return idle.key.list == name }
}

// hasInList reports whether any entry of a list of proxies has an idle connection.
func (c *idleConnections) hasInList(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.oldListLocked(inList(name)) != nil
}

func (c *idleConnections) countBehindVia() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.behindVia
}

// closeOld closes up to n old connections through the proxies that which selects, and returns their
// number. Connections that their proxy has closed already do not count, because they free nothing.
func (c *idleConnections) closeOld(which func(*idleConn) bool, n int) (closed int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for closed < n {
		old := c.oldListLocked(which)
		if old == nil {
			break
		}

		conn := c.removeLocked(old, 0)
		if !conn.PeerClosed() {
			closed++
		}
		conn.Cut()
	}
	return closed
}

// closeAnyOld closes up to n old connections, even if their proxies have closed them already. It reports
// whether there were any.
func (c *idleConnections) closeAnyOld(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	n = min(n, c.count)
	for range n {
		c.closeOldLocked()
	}
	return n > 0
}

// dropLocked closes the connections through a proxy that satisfy the predicate which.
func (c *idleConnections) dropLocked(proxyID string, which func(*idleConn) bool) {
	list := c.byProxy[proxyID]
	if list == nil {
		return
	}

	for i := len(list.conns) - 1; i >= 0; i-- {
		if which(&list.conns[i]) {
			c.removeLocked(list, i).Cut()
		}
	}

	if len(list.conns) == 0 {
		delete(c.byProxy, proxyID)
	}
}

// sweep closes the connections that would expire before the next sweep.
func (c *idleConnections) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()

	next := wire.Deadline(c.lifetime / 4)
	for proxyID := range c.byProxy {
		c.dropLocked(proxyID, func(idle *idleConn) bool { return idle.expires.Before(next) })
	}
	c.timer = nil
	if c.weight > 0 {
		c.timer = socketClock.AfterFunc(c.lifetime/4, c.sweep)
	}
}

func everyConn(*idleConn) bool { return true }

// close closes all connections, and those that are put later.
func (c *idleConnections) close() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.closed = true
	for proxyID := range c.byProxy {
		c.dropLocked(proxyID, everyConn)
	}

	if c.timer != nil {
		c.timer.Stop()
	}
}

// DropExit closes the idle connections through an exit of a rotating proxy. It must be called for
// each exit that is not used any more.
func (t *Transport) DropExit(name string) {
	c := t.idle
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(c.proxyOfExit[name], func(idle *idleConn) bool { return idle.key.exit == name })
	delete(c.proxyOfExit, name)
}

// DropProxies closes the idle connections through the proxies with those IDs.
func (t *Transport) DropProxies(ids map[string]bool) {
	c := t.idle
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, drop := range ids {
		if drop {
			c.dropLocked(id, everyConn)
		}
	}
}
