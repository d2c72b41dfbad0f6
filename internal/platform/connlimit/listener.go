package connlimit

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// MaxUnproven is the maximum number of open connections on which no request has authenticated yet.
	MaxUnproven = 256
	// provingTime is how long an unauthenticated connection is protected from eviction. The
	// protection extends to at most twice that time while other connections have authenticated
	// within the last provingPause. That is enough for a legitimate client to send its token, even
	// in a burst of connections. With 100 ms, some of 2,000 simultaneous clients were too slow.
	provingTime  = 500 * time.Millisecond
	provingPause = 100 * time.Millisecond
)

// Listener limits the number of open connections, and how many of them are unproven. A connection
// is unproven from when it is accepted until Conn.Prove reports that one of its requests has
// authenticated. If there is no slot for a new connection, the Listener evicts
//
//  1. the oldest unproven connection, once its grace period (provingTime) is over;
//  2. otherwise, if only the total limit is reached, the authenticated connection that has been
//     idle longest.
//
// So neither clients without a token nor clients that hold idle connections can lock others out
// permanently. While no connection can be evicted, new connections wait in the kernel's accept
// queue. A flood of more than MaxUnproven connections per provingTime, about 500 a second,
// therefore delays all new connections.
type Listener struct {
	net.Listener
	o            Options
	most         int
	mostUnproven int
	// wake tells a blocked Accept that there may be room for a new connection.
	wake   chan struct{}
	closed chan struct{}
	once   sync.Once

	mu sync.Mutex
	// held counts all open connections.
	held int
	// active counts the connections on which a request is being served.
	active     int
	lastProven time.Time
	unproven   list.List // unauthenticated *Conn values, oldest first
	idle       list.List // idle authenticated *Conn values, longest idle first
}

// Options configure a Listener. The zero value allows one connection at a time, without TLS.
type Options struct {
	// Most is the maximum number of open connections, at least 1. Half of them, up to MaxUnproven,
	// may be unauthenticated.
	Most int
	// ProvingTime, if not 0, replaces the default time for which a new connection may stay
	// unauthenticated before it can be evicted.
	ProvingTime time.Duration
	// TLS, if not nil, enables TLS 1.2 or later on every connection. Only HTTP/1.1 is offered.
	TLS *tls.Config
	// HandshakeFailed, if not nil, is called for each failed TLS handshake, with one of
	// HandshakeReasons and an error that contains no secrets. It must not block.
	HandshakeFailed func(client net.Addr, reason string, err error)
}

// New returns a Listener that wraps l and applies the limits in o.
func New(l net.Listener, o Options) *Listener {
	most := max(1, o.Most)
	return &Listener{
		Listener: secure(l, o.TLS), o: o, most: most, mostUnproven: max(1, min(MaxUnproven, most/2)),
		wake: make(chan struct{}, 1), closed: make(chan struct{}),
	}
}

// Accept implements net.Listener. It blocks until a connection has arrived and a slot is free for it.
func (c *Listener) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err != nil {
		return nil, err
	}

	p := &Conn{Conn: conn, listener: c}
	for {
		ok, goes, wait := c.place(p)
		switch {
		case ok:
			return p, nil
		case goes != nil:
			_ = goes.cut()
		case !c.pause(wait):
			_ = conn.Close()
			return nil, net.ErrClosed
		}
	}
}

// Close implements net.Listener.
func (c *Listener) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Listener.Close()
}

// place admits the connection p if the limits allow one more. Otherwise it returns the connection
// to evict, or how long to wait until a connection may be evicted. A wait of 0 means that this time
// is unknown.
func (c *Listener) place(p *Conn) (ok bool, goes *Conn, wait time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	room := c.unproven.Len() < c.mostUnproven
	if room && c.held < c.most {
		c.held++
		p.since = time.Now()
		p.move(&c.unproven)
		return true, nil, 0
	}

	if first := c.unproven.Front(); first != nil {
		oldest, _ := first.Value.(*Conn)
		if wait = time.Until(c.overFor(oldest)); wait <= 0 {
			oldest.move(nil)
			return false, oldest, 0
		}
	}

	if first := c.idle.Front(); first != nil && room {
		idlest, _ := first.Value.(*Conn)
		idlest.move(nil)
		return false, idlest, 0
	}
	return false, nil, wait
}

// overFor returns when the grace period of the unauthenticated connection p ends, after which p may
// be evicted. The caller must hold c.mu.
func (c *Listener) overFor(p *Conn) time.Time {
	grace := cmp.Or(c.o.ProvingTime, provingTime)
	over, latest := p.since.Add(grace), p.since.Add(2*grace)
	if paused := c.lastProven.Add(provingPause); paused.After(over) {
		over = paused
	}
	if over.After(latest) {
		return latest
	}
	return over
}

// pause blocks until a slot may be free, or for at most wait if wait is positive. It returns false
// if the listener has been closed.
func (c *Listener) pause(wait time.Duration) bool {
	var passed <-chan time.Time
	if wait > 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		passed = timer.C
	}

	select {
	case <-c.wake:
	case <-passed:
	case <-c.closed:
		return false
	}
	return true
}

func (c *Listener) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// State tracks which connections are active or idle. Use it as http.Server.ConnState.
func (c *Listener) State(conn net.Conn, s http.ConnState) {
	p, ok := conn.(*Conn)
	if !ok {
		return
	}

	c.mu.Lock()
	if active := s == http.StateActive; active != p.active {
		p.active = active
		if active {
			c.active++
		} else {
			c.active--
		}
	}

	switch {
	case p.in == &c.unproven:
		if s == http.StateIdle {
			// a request such as /healthz ended without authenticating, so count the next header
			// from zero
			p.header = headerLines{}
		}
	case s == http.StateIdle && !p.left:
		p.move(&c.idle)
	default:
		p.move(nil)
	}
	c.mu.Unlock()
	if s == http.StateIdle {
		c.signal()
	}
}

// Count returns the number of open connections. It does not block.
func (c *Listener) Count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held
}

// Busy returns on how many connections a request is being served. It does not block.
func (c *Listener) Busy() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.active
}

// connKey is the context key under which a request's connection is stored.
type connKey struct{}

// Context stores the connection in the context, so that Of can find the connection of a request.
// Use it as http.Server.ConnContext.
func (c *Listener) Context(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// Of returns the connection of a request, or nil if the request did not arrive through a Listener.
// Prove, During and Encrypted are safe to call on nil.
func Of(r *http.Request) *Conn {
	p, _ := r.Context().Value(connKey{}).(*Conn)
	return p
}
