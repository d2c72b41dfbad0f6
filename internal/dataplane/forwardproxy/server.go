package forwardproxy

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Server is one forward proxy. See the package documentation for its lifecycle.
type Server struct {
	cfg Config
	// pool holds the idle connections of the direct backend. It is nil with any other backend.
	pool *wire.Pool[string]
	// workers are the goroutines that serve the HTTP/2 connections.
	workers http2.Workers

	// killed is canceled when Shutdown stops waiting for connections to finish.
	killed context.Context //nolint:containedctx // the life of the server, which no call brings along
	kill   context.CancelFunc
	// closing says that Shutdown has begun. It is set while mu is held.
	closing atomic.Bool
	// running counts accept loops, connections and refusals.
	running sync.WaitGroup

	mu        sync.Mutex
	listeners []net.Listener
	conns     map[*conn]struct{}
	// anonymous holds the connections that have not authenticated yet, oldest first.
	anonymous list.List
	// anonymousLeft signals that a connection has been removed from the list of unauthenticated
	// connections.
	anonymousLeft chan struct{}
	refusals      int
}

// New checks cfg and builds a server that does not listen yet. An error names
// the field and the value that is out of bounds.
func New(cfg Config) (*Server, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}

	s := &Server{cfg: cfg, conns: map[*conn]struct{}{}, anonymousLeft: make(chan struct{}, 1)}
	s.killed, s.kill = context.WithCancel(context.Background())
	if cfg.Backend == nil {
		s.pool = wire.NewPool[string](maxIdleUpstreams, maxIdlePerUpstream, cfg.IdleTimeout)
		s.cfg.Backend = directBackend{cfg.Authorize, &Direct{Dial: cfg.Dial, Timeout: cfg.DialTimeout, pool: s.pool}}
	}
	return s, nil
}

// Serve accepts clients on l, which it closes, and blocks until [Server.Shutdown]
// begins, when it returns nil, or until l is closed. It may be called for several
// listeners.
func (s *Server) Serve(l net.Listener) error {
	defer func() { _ = l.Close() }()
	vouching, _ := l.(VouchingListener)
	s.mu.Lock()
	if s.closing.Load() {
		s.mu.Unlock()
		return nil
	}

	s.listeners = append(s.listeners, l)
	s.running.Add(1)
	s.mu.Unlock()
	defer s.running.Done()

	for {
		c, err := l.Accept()
		switch {
		case err == nil:
			s.admit(c, vouching)
		case s.closing.Load():
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		default: // usually a temporary lack of file descriptors
			s.cfg.Log.Error(err, "accepting a connection")
			s.pause(250*time.Millisecond, nil)
		}
	}
}

// pause waits for d, for a value from early, or until Shutdown stops waiting for connections to finish.
func (s *Server) pause(d time.Duration, early <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-early:
	case <-s.killed.Done():
	}
}

// Connections returns the number of client connections.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// Shutdown stops accepting, lets requests and tunnels finish until ctx ends and
// then closes them. It blocks until every goroutine of the server's connections
// has ended, and returns ctx's error if something had to be cut, else nil.
func (s *Server) Shutdown(ctx context.Context) (err error) {
	s.mu.Lock()
	s.closing.Store(true)
	for _, l := range s.listeners {
		_ = l.Close()
	}
	for c := range s.conns {
		if streams := c.streams.Load(); streams != nil {
			streams.Drain()
		} else {
			c.closeIfIdle(shuttingDown)
		}
	}
	s.mu.Unlock()

	done := make(chan struct{})
	go func() {
		s.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}

	s.kill()
	s.mu.Lock()
	for c := range s.conns {
		c.abort(shuttingDown)
		c.socket.Cut()
	}
	s.mu.Unlock()

	<-done
	s.workers.Stop()
	if s.pool != nil {
		s.pool.Close()
	}
	return err
}
