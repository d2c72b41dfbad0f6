package wire

import (
	"slices"
	"sync"
	"time"
)

// Pool keeps idle connections for the next request with the same key. It is safe for concurrent use
// and does not block.
type Pool[K comparable] struct {
	most       int
	mostPerKey int
	timeout    time.Duration

	mu     sync.Mutex
	idle   map[K][]idleConn // the most recently used is last
	count  int
	timer  *time.Timer // closes expired connections; nil while it is not scheduled
	closed bool
}

type idleConn struct {
	conn    *Conn
	expires time.Time
}

// NewPool returns a pool that keeps at most the given numbers of connections, each for timeout.
func NewPool[K comparable](most, mostPerKey int, timeout time.Duration) *Pool[K] {
	return &Pool[K]{most: most, mostPerKey: mostPerKey, timeout: timeout, idle: map[K][]idleConn{}}
}

// Get returns a connection that its peer has not closed, or nil.
func (p *Pool[K]) Get(key K) *Conn {
	for {
		c := p.take(key)
		if c == nil || c.Quiet() {
			return c
		}
		c.Cut()
	}
}

func (p *Pool[K]) take(key K) *Conn {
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

func (p *Pool[K]) set(key K, conns []idleConn) {
	if len(conns) == 0 {
		delete(p.idle, key)
	} else {
		p.idle[key] = conns
	}
}

// Put keeps c, or closes it if key has enough idle connections. In a full pool, c replaces an old
// connection, so that connections that are never used again cannot keep useful connections out.
func (p *Pool[K]) Put(key K, c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.closed || len(p.idle[key]) >= p.mostPerKey {
		c.Cut()
		return
	}

	if p.count >= p.most {
		p.evictLocked()
	}
	p.idle[key] = append(p.idle[key], idleConn{c, Deadline(p.timeout)})
	p.count++
	if p.timer == nil {
		p.timer = time.AfterFunc(p.timeout/4, p.sweep)
	}
}

// evictLocked closes the oldest connection among a few keys, which the map's iteration order picks
// at random.
func (p *Pool[K]) evictLocked() {
	const sampled = 8
	var oldest []idleConn
	var oldestKey K
	seen := 0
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

// sweep closes the connections that would expire before the next sweep.
func (p *Pool[K]) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()

	next := Deadline(p.timeout / 4)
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
func (p *Pool[K]) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.sweep()
}
