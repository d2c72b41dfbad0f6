package forwardproxy

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Pool keeps idle connections for the next plain request. It is safe for concurrent use and does not block.
type Pool struct {
	most, mostPerKey int
	timeout          time.Duration

	mu     sync.Mutex
	idle   map[string][]idleConn // the most recently used is last
	count  int
	timer  *time.Timer // nil while no sweep is due
	closed bool
}

type idleConn struct {
	conn    *wire.Conn
	expires time.Time
}

// NewPool returns a pool that keeps at most the given numbers of connections, each for timeout.
func NewPool(most, mostPerKey int, timeout time.Duration) *Pool {
	return &Pool{most: most, mostPerKey: mostPerKey, timeout: timeout, idle: map[string][]idleConn{}}
}

// Get returns a connection that its peer has not closed, or nil.
func (p *Pool) Get(key string) *wire.Conn {
	for {
		c := p.take(key)
		if c == nil || c.Quiet() {
			return c
		}
		c.Cut()
	}
}

func (p *Pool) take(key string) *wire.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	conns := p.idle[key]
	last := len(conns) - 1
	if last < 0 {
		return nil
	}
	c := conns[last].conn
	p.count--
	p.set(key, slices.Delete(conns, last, last+1))
	return c
}

func (p *Pool) set(key string, conns []idleConn) {
	if len(conns) == 0 {
		delete(p.idle, key)
	} else {
		p.idle[key] = conns
	}
}

// Put keeps c, or closes it if there are enough for key. In a full pool it takes the place of an old connection, so that connections
// that are never used again cannot keep out those that would be.
func (p *Pool) Put(key string, c *wire.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[key]) >= p.mostPerKey {
		c.Cut()
		return
	}
	if p.count >= p.most {
		p.evictLocked()
	}
	p.idle[key] = append(p.idle[key], idleConn{c, deadline(p.timeout)})
	p.count++
	if p.timer == nil {
		p.timer = time.AfterFunc(p.timeout/4, p.sweep)
	}
}

// evictLocked closes the oldest connection of a few keys, which the map chooses at random.
func (p *Pool) evictLocked() {
	const sampled = 8
	var oldest []idleConn
	oldestKey, seen := "", 0
	for key, conns := range p.idle {
		if oldest == nil || conns[0].expires.Before(oldest[0].expires) {
			oldest, oldestKey = conns, key
		}
		seen++
		if seen == sampled {
			break
		}
	}
	oldest[0].conn.Cut()
	p.count--
	p.set(oldestKey, slices.Delete(oldest, 0, 1))
}

// Drop closes the connections of the keys for which which is true.
func (p *Pool) Drop(which func(key string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.idle {
		if which(key) {
			p.dropLocked(key)
		}
	}
}

// DropKey closes the connections of one key.
func (p *Pool) DropKey(key string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropLocked(key)
}

func (p *Pool) dropLocked(key string) {
	for _, c := range p.idle[key] {
		c.conn.Cut()
	}
	p.count -= len(p.idle[key])
	delete(p.idle, key)
}

// sweep closes the connections that would expire before the next sweep.
func (p *Pool) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := deadline(p.timeout / 4)
	for key, conns := range p.idle {
		n := 0
		for ; n < len(conns) && (p.closed || conns[n].expires.Before(next)); n++ {
			conns[n].conn.Cut()
		}
		p.count -= n
		p.set(key, slices.Delete(conns, 0, n))
	}
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer = nil
	if p.count > 0 {
		p.timer = time.AfterFunc(p.timeout/4, p.sweep)
	}
}

// Close closes all connections, and those that are put later.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.sweep()
}
