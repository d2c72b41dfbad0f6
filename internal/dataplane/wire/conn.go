// Package wire reads, writes and copies connections cheaply. A connection holds a buffer only while
// it has unread data, so an idle tunnel costs almost no memory, and bulk transfers between TCP
// sockets stay in the kernel on Linux.
package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// BufferSize is the most bytes that one read returns, unless a caller lets unread data accumulate.
const BufferSize = 32 << 10

// framingRoom is extra capacity that a growing buffer gets, so that it need not double again just
// for the chunk framing around the first 64 KiB of a body.
const framingRoom = 8 << 10

var buffers = sync.Pool{New: func() any { return new([BufferSize]byte) }}

// Conn is a buffered connection. One goroutine may read while another writes. Any goroutine may
// close it or set deadlines.
type Conn struct {
	net.Conn
	// raw is nil unless the connection is plain TCP, on a system with rawIO.
	raw syscall.RawConn
	// transport carries the encrypted records of a TLS connection. It is nil unless Accept or
	// Secure made the connection.
	transport *transport
	// buf[start:] is unread. buf is nil when there is no unread data.
	buf   []byte
	start int
	// sent counts the bytes written since the last TakeTraffic. For a TLS connection, the
	// underlying connection counts them instead.
	sent atomic.Int64
	// received counts the bytes read since the last TakeTraffic. For a TLS connection, the
	// underlying connection counts them instead.
	received atomic.Int64
	// counter, unless it is nil, is the counter given to DecrementOnCut. The next call of Cut
	// decrements it.
	counter atomic.Pointer[atomic.Int64]

	// The following fields are the callbacks for raw.Read and raw.Write, and their results. They
	// are kept here because a closure would be allocated for each call.
	onReadable func(fd uintptr) bool
	onWritable func(fd uintptr) bool
	readErr    error
	writeErr   error
	unwritten  []byte
}

// New wraps c, unless c is a *Conn already.
func New(c net.Conn) *Conn {
	if w, ok := c.(*Conn); ok {
		return w
	}

	w := &Conn{Conn: c}
	if tcp, ok := c.(*net.TCPConn); ok && rawIO {
		w.raw, _ = tcp.SyscallConn() // it fails only for a nil connection
		w.onReadable, w.onWritable = w.tryRead, w.tryWrite
	}
	return w
}

// Replay returns a connection whose reads return data, and then the end of the stream.
func Replay(data []byte) *Conn {
	c, peer := net.Pipe()
	_ = peer.Close()
	w := &Conn{Conn: c, buf: data}
	w.Discard(0)
	return w
}

// Buffered returns the unread data. It is valid until the next call of Discard, Fill or Read.
func (c *Conn) Buffered() []byte { return c.buf[c.start:] }

// Discard drops the first n bytes of Buffered.
func (c *Conn) Discard(n int) {
	c.start += n
	if c.start < len(c.buf) {
		return
	}
	if cap(c.buf) == BufferSize {
		buffers.Put((*[BufferSize]byte)(c.buf[:BufferSize]))
	}
	c.buf, c.start = nil, 0
}

// Fill blocks until it has added at least one byte to Buffered. The buffer grows as needed, so
// callers must bound it.
func (c *Conn) Fill() error {
	if c.raw != nil {
		if err := c.raw.Read(c.onReadable); err != nil {
			return err
		}
		return c.readErr
	}
	if c.transport != nil {
		return c.fillFromRecords()
	}

	n, err := io.ReadAtLeast(c.Conn, c.space(), 1)
	c.received.Add(int64(n))
	c.filled(n)
	return err
}

// Peek blocks until n bytes are buffered, and returns them.
func (c *Conn) Peek(n int) ([]byte, error) {
	for len(c.Buffered()) < n {
		if err := c.Fill(); err != nil {
			return nil, err
		}
	}
	return c.Buffered()[:n], nil
}

// space returns the free part of the read buffer. It allocates, compacts or grows the buffer as needed.
func (c *Conn) space() []byte {
	switch {
	case c.buf == nil:
		c.buf = buffers.Get().(*[BufferSize]byte)[:0] //nolint:forcetypeassert // the pool holds nothing else
	case c.start > 0:
		c.buf, c.start = c.buf[:copy(c.buf, c.buf[c.start:])], 0
	case len(c.buf) == cap(c.buf):
		c.buf = append(make([]byte, 0, 2*cap(c.buf)+framingRoom), c.buf...)
	}
	return c.buf[len(c.buf):cap(c.buf)]
}

func (c *Conn) filled(n int) {
	c.buf = c.buf[:len(c.buf)+n]
	c.Discard(0)
}

func (c *Conn) tryRead(fd uintptr) (done bool) {
	n, errno := read(fd, c.space())
	c.received.Add(int64(n))
	c.filled(n)
	switch {
	case errno == syscall.EAGAIN:
		return false
	case errno != 0:
		c.readErr = os.NewSyscallError("read", errno)
	case n == 0:
		c.readErr = io.EOF
	default:
		c.readErr = nil
	}
	return true
}

// Read implements io.Reader.
func (c *Conn) Read(p []byte) (int, error) {
	if c.buf == nil {
		if c.transport == nil {
			n, err := c.Conn.Read(p)
			c.received.Add(int64(n))
			return n, err
		}
		if err := c.Fill(); err != nil {
			return 0, err
		}
	}

	n := copy(p, c.Buffered())
	c.Discard(n)
	return n, nil
}

// Write implements io.Writer.
func (c *Conn) Write(p []byte) (int, error) {
	if c.transport != nil {
		return c.writeRecords(p)
	}

	if c.raw == nil {
		n, err := c.Conn.Write(p)
		c.sent.Add(int64(n))
		return n, err
	}

	c.unwritten, c.writeErr = p, nil
	err := c.raw.Write(c.onWritable)
	if err == nil {
		err = c.writeErr
	}

	n := len(p) - len(c.unwritten)
	c.unwritten = nil
	return n, err
}

func (c *Conn) tryWrite(fd uintptr) (done bool) {
	for len(c.unwritten) > 0 {
		n, errno := write(fd, c.unwritten)
		if errno == syscall.EAGAIN {
			return false
		}
		if errno != 0 {
			c.writeErr = os.NewSyscallError("write", errno)
			break
		}
		c.sent.Add(int64(n))
		c.unwritten = c.unwritten[n:]
	}
	return true
}

// CloseWrite ends the sending half, and reports whether the connection supports such a half-close.
// If the connection is already broken, the next read says so.
func (c *Conn) CloseWrite() bool {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	return ok && !errors.Is(half.CloseWrite(), errors.ErrUnsupported)
}

// lowest returns the connection below any TLS that Accept or Secure have added.
func (c *Conn) lowest() *Conn {
	for c.transport != nil {
		c = c.transport.below
	}
	return c
}

// socket returns the connection below any TLS.
func (c *Conn) socket() net.Conn {
	conn := c.lowest().Conn
	if secure, ok := conn.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return conn
}

// TakeTraffic returns the bytes that were sent and received since its last call, including the TLS
// records and handshakes of Accept and Secure. Any goroutine may call it, also after the connection
// is closed.
func (c *Conn) TakeTraffic() (sent, received int64) {
	c = c.lowest()
	return c.sent.Swap(0), c.received.Swap(0)
}

// Cut closes the connection without blocking. Close, in contrast, can block while it sends a TLS
// alert.
func (c *Conn) Cut() {
	_ = c.socket().Close()
	if counter := c.lowest().counter.Swap(nil); counter != nil {
		counter.Add(-1)
	}
}

// DecrementOnCut makes the first Cut of the connection, or of TLS on top of it, subtract one from
// counter.
func (c *Conn) DecrementOnCut(counter *atomic.Int64) { c.lowest().counter.Store(counter) }

// Reset closes the connection so that the peer gets an error and not a regular end of the stream.
func (c *Conn) Reset() {
	if tcp, ok := c.socket().(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	c.Cut()
}

// Quiet reports without blocking whether the peer has neither sent anything nor closed the connection.
func (c *Conn) Quiet() bool {
	if c.transport != nil {
		c.transport.renegotiation.forbidden = true
		_, err := c.decrypt()
		c.transport.renegotiation.forbidden = false
		return c.buf == nil && errors.Is(err, errNoData) && c.transport.below.Quiet()
	}

	return c.buf == nil && !c.testSocket(hasNews)
}

func hasNews(fd uintptr) bool { return peek(fd) != syscall.EAGAIN }

// PeerClosed reports without blocking whether the peer has closed or reset the connection. Any
// goroutine may call it.
func (c *Conn) PeerClosed() bool { return c.testSocket(hungUp) }

// PeerClosedTLS is PeerClosed for a connection that carries TLS, and on which no data is expected.
// It also sees a peer that has only sent its closing alert. Python's asyncio then keeps the socket
// open until the alert is answered.
func (c *Conn) PeerClosedTLS() bool {
	return c.testSocket(func(fd uintptr) bool {
		if !hasNews(fd) { // the usual case needs only this one system call
			return false
		}
		var arrived [96]byte
		return hungUp(fd) || isAlert(unread(fd, arrived[:]))
	})
}

// isAlert reports whether data is exactly one TLS record with an alert. TLS 1.3 hides the type, but
// no request is as short as an alert.
func isAlert(data []byte) bool {
	const headBytes, alert, encrypted, encryptedAlertBytes = 5, 21, 23, 19
	if len(data) < headBytes || data[1] != 3 || data[3] != 0 || int(data[4]) != len(data)-headBytes {
		return false
	}
	return data[0] == alert || data[0] == encrypted && data[4] == encryptedAlertBytes
}

// Socket returns the TCP socket below any TLS, or nil if there is none.
func (c *Conn) Socket() syscall.RawConn {
	if c.raw != nil {
		return c.raw
	}
	tcp, ok := c.socket().(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, _ := tcp.SyscallConn() // it fails only for a nil connection
	return raw
}

// testSocket returns the result of holds for the socket. It returns true for a closed socket, and false
// for a connection without one.
func (c *Conn) testSocket(holds func(fd uintptr) bool) bool {
	raw := c.Socket()
	if raw == nil {
		return false
	}

	test, _ := socketTests.Get().(*socketTest)
	defer socketTests.Put(test)
	test.holds = holds
	return raw.Control(test.run) != nil || test.result
}

// socketTest is a callback of syscall.RawConn with its result. It is reused, because each request
// tests an idle connection.
type socketTest struct {
	holds  func(fd uintptr) bool
	run    func(fd uintptr)
	result bool
}

var socketTests = sync.Pool{New: func() any {
	t := &socketTest{}
	t.run = func(fd uintptr) { t.result = t.holds(fd) }
	return t
}}

// Deadline returns the deadline of a socket after d. It is in real time, because the kernel knows
// no injected clock.
func Deadline(d time.Duration) time.Time { return time.Now().Add(d) }

// IsTimeout reports whether err says that a deadline has passed.
func IsTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}
