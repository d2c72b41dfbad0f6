package connlimit

import (
	"container/list"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// MaxUnprovenLines limits the header lines of a request on a connection that has not authenticated
// yet. net/http limits only the header's size in bytes, but 36 KB of very short lines take about 1
// MB of memory once parsed, and 1000 lines take 150 KB. Real clients send a few dozen lines.
const MaxUnprovenLines = 250

// Conn is a connection that occupies one of a Listener's slots until it is closed.
type Conn struct {
	net.Conn
	listener *Listener
	once     sync.Once
	since    time.Time

	// listener.mu guards the next four fields.

	// in is the list that holds the connection: the Listener's list of unauthenticated connections,
	// its list of idle connections, or nil.
	in     *list.List
	at     *list.Element
	active bool
	left   bool

	proven atomic.Bool
	// served is set once request bytes have been read.
	served atomic.Bool
	// told is set once a failed TLS handshake has been reported.
	told atomic.Bool
	// header counts the header lines of the current request until the connection has authenticated.
	header headerLines
	// more is the callback that the method During has registered to learn that the client sends
	// more data during a request. Read calls it whenever data arrives.
	more atomic.Pointer[func()]
	// ahead is true if the last read was the one-byte background read of net/http, which means that
	// the client has begun to send its next request early.
	ahead atomic.Bool
}

// move removes p from its current list and appends it to the list to, unless to is nil. The caller
// must hold p.listener.mu.
func (p *Conn) move(to *list.List) {
	if p.in != nil {
		p.in.Remove(p.at)
	}
	if p.in = to; to != nil {
		p.at = to.PushBack(p)
	}
}

// Prove notes that a request on p has passed authentication. It does not block.
func (p *Conn) Prove() {
	if p == nil || p.proven.Swap(true) {
		return
	}

	c := p.listener
	c.mu.Lock()
	c.lastProven = time.Now()
	p.move(nil)
	c.mu.Unlock()
	c.signal()
}

// Read implements net.Conn.
func (p *Conn) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	if n == 0 {
		if err != nil {
			p.handshakeFailed(err)
		}
		return n, err
	}

	p.served.Store(true)
	if !p.proven.Load() && p.header.add(b[:n]) > MaxUnprovenLines {
		_ = p.Close()
		return 0, io.EOF
	}

	// While a handler runs, net/http reads a single byte in the background to detect a disconnect.
	// Once that read has returned a byte, net/http no longer detects disconnects
	// (golang.org/issue/23921). No other read uses a one-byte buffer.
	if ahead := len(b) == 1; ahead != p.ahead.Load() {
		p.ahead.Store(ahead)
	}
	if f := p.more.Load(); f != nil {
		(*f)()
	}
	return n, err
}

// During arranges for f to be called if the client sends more data while the current request is
// being served, until stop is called. After such data, net/http can no longer detect a disconnect.
// The caller must have read the whole request. f may be called immediately, and more than once.
func (p *Conn) During(f func()) (stop func()) {
	if p == nil {
		return func() {}
	}
	p.more.Store(&f)
	if p.ahead.Load() {
		f()
	}
	return func() { p.more.Store(nil) }
}

// Close implements net.Conn.
func (p *Conn) Close() error {
	err := p.Conn.Close()
	p.once.Do(func() {
		c := p.listener
		c.mu.Lock()
		c.held--
		p.left = true
		p.move(nil)
		c.mu.Unlock()
		c.signal()
	})
	return err
}

// CloseWrite lets the server half-close the connection, so that a client that is still sending does
// not lose the response.
func (p *Conn) CloseWrite() error {
	if half, ok := p.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// headerLines counts the lines of one HTTP header as its bytes arrive. Bytes after the end of the
// header are ignored.
type headerLines struct {
	lines int
	// filled is true if the current line is not empty.
	filled bool
	// ended is true once the blank line that ends the header has been read.
	ended bool
}

// add scans the newly read bytes b and returns the number of header lines so far.
func (h *headerLines) add(b []byte) int {
	for _, c := range b {
		switch {
		case h.ended:
			return h.lines
		case c == '\n':
			h.lines++
			h.ended, h.filled = !h.filled, false
		case c != '\r':
			h.filled = true
		}
	}
	return h.lines
}
