package client

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// dialTimeout is the timeout for connecting to a proxy, unless TransportOptions.Base has its own
// DialContext.
const dialTimeout = 10 * time.Second

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// conns tracks the connections of one lease, so that all of them can be closed when the lease ends.
// CloseIdleConnections alone would miss a connection whose request is just finishing.
type conns struct {
	dial dialFunc

	mu     sync.Mutex
	closed bool
	open   map[*trackedConn]struct{}
}

// newConns returns a tracker that dials with base.DialContext, or with a default dialer if that is nil.
func newConns(base *http.Transport) *conns {
	dial := base.DialContext
	if dial == nil {
		dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	return &conns{dial: dial, open: map[*trackedConn]struct{}{}}
}

// DialContext dials and tracks a connection, for use as http.Transport.DialContext. It fails once
// close has been called.
func (cs *conns) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := cs.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}

	tracked := &trackedConn{Conn: conn, of: cs}
	cs.mu.Lock()
	closed := cs.closed
	if !closed {
		cs.open[tracked] = struct{}{}
	}
	cs.mu.Unlock()
	if closed {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	return tracked, nil
}

// close closes all tracked connections and makes later dials fail.
func (cs *conns) close() {
	cs.mu.Lock()
	cs.closed = true
	open := cs.open
	cs.open = nil
	cs.mu.Unlock()
	for conn := range open {
		_ = conn.Conn.Close()
	}
}

type trackedConn struct {
	net.Conn
	of *conns
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}
