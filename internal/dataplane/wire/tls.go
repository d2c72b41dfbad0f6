package wire

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
)

// batches is a pool of buffers that collect the TLS records of one write. Each has room for
// BufferSize bytes of content together with the head of a message.
var batches = sync.Pool{New: func() any { return new([2 * BufferSize]byte) }}

// errNoData says that a read would block. It is a temporary error, so crypto/tls keeps the partial
// record that it has, and continues with the next read.
var errNoData = os.ErrDeadlineExceeded

// ErrDeclined is the error that the config callback returns to make Accept leave the connection as
// it was.
var ErrDeclined = errors.New("the TLS handshake was declined")

// Accept performs the server's side of a TLS handshake on c, and returns the decrypted connection.
// It blocks until the handshake ends or the deadline of c passes. If config returns ErrDeclined, so
// does Accept, and nothing has been consumed from c or sent on it.
func Accept(c *Conn, config func(*tls.ClientHelloInfo) (*tls.Config, error)) (*Conn, error) {
	t := &transport{Conn: c.Conn, below: c, peeking: true}
	return t.handshake(tls.Server(t, &tls.Config{
		MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := config(hello)
			t.declined = errors.Is(err, ErrDeclined)
			if !t.declined {
				t.peeking = false
				c.Discard(t.peeked)
			}
			return chosen, err
		},
	}))
}

// Secure performs the client's side of a TLS handshake on c, and returns the decrypted connection.
// It blocks until the handshake ends or the deadline of c passes.
func Secure(c *Conn, config *tls.Config) (*Conn, error) {
	t := &transport{Conn: c.Conn, below: c}
	return t.handshake(tls.Client(t, config))
}

// SecureWith is like Secure, but for another implementation of TLS. handshake runs on the
// connection records, and returns the decrypted connection and the protocol that ALPN has chosen.
// As in crypto/tls, a read of the decrypted connection must be repeatable after a read of records
// has timed out.
func SecureWith(
	c *Conn, handshake func(records net.Conn) (secure net.Conn, protocol string, err error),
) (*Conn, error) {
	t := &transport{Conn: c.Conn, below: c}
	secure, protocol, err := handshake(t)
	if err != nil {
		return nil, err
	}
	return t.establish(secure, protocol), nil
}

// transport carries the records of a TLS connection. After the handshake its reads do not block, so
// that the decrypted connection can wait for data without holding a buffer. It also joins the
// records of one write into one system call.
type transport struct {
	net.Conn
	below       *Conn
	established bool
	protocol    string
	// peeking says that reads do not consume the data, which stays buffered in the underlying
	// connection.
	peeking bool
	// declined says that the server has chosen not to perform the TLS handshake, so that writes are
	// dropped.
	declined bool
	// peeked is how many buffered bytes of below have been read while peeking.
	peeked        int
	renegotiation renegotiation
	// drained says that the TLS layer has nothing left to decrypt until more records arrive.
	drained bool
	// ended says that the underlying connection has ended, so that no more TLS records arrive.
	ended bool

	// mu guards batch, because a read can make TLS write too. batch is nil outside a write to the
	// decrypted connection.
	mu    sync.Mutex
	batch []byte
}

// maxHello bounds the bytes that are read while peeking at a ClientHello.
const maxHello = 128 << 10

func (t *transport) handshake(secure *tls.Conn) (*Conn, error) {
	if err := secure.Handshake(); err != nil { //nolint:noctx // the deadline bounds it, and a context would cost a goroutine
		return nil, err
	}
	return t.establish(secure, secure.ConnectionState().NegotiatedProtocol), nil
}

func (t *transport) establish(secure net.Conn, protocol string) *Conn {
	t.established = true
	t.protocol = protocol
	return &Conn{Conn: secure, transport: t}
}

// Protocol returns what ALPN has chosen, or "".
func (c *Conn) Protocol() string {
	if c.transport == nil {
		return ""
	}
	return c.transport.protocol
}

// EndedAbruptly reports, after a read has returned io.EOF, whether the peer has closed a TLS
// connection without the alert close_notify. crypto/tls returns the same error with and without it.
func (c *Conn) EndedAbruptly() bool { return c.transport != nil && c.transport.ended }

// Read implements net.Conn.
func (t *transport) Read(p []byte) (int, error) {
	if t.peeking {
		if t.peeked >= maxHello {
			t.declined = true
			return 0, ErrDeclined
		}
		if _, err := t.below.Peek(t.peeked + 1); err != nil {
			return 0, err
		}

		n := copy(p, t.below.Buffered()[t.peeked:])
		t.peeked += n
		return n, nil
	}

	if t.renegotiation.active {
		return t.renegotiation.read(t.below, p)
	}

	if t.below.buf == nil {
		if t.ended {
			return 0, io.EOF
		}
		if t.established {
			return 0, errNoData
		}
		if err := t.below.Fill(); err != nil {
			return 0, err
		}
	}
	return t.below.Read(p)
}

// Write implements net.Conn.
func (t *transport) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case t.declined: // drop the alert that crypto/tls sends for a declined handshake
		return len(p), nil
	case t.established && len(p) > 0 && p[0] == recordHandshake:
		return t.writeHandshakeLocked(p)
	case t.batch == nil:
		return t.below.Write(p)
	case len(t.batch)+len(p) > cap(t.batch):
		if err := t.flushLocked(); err != nil {
			return 0, err
		}
	}

	t.batch = append(t.batch, p...)
	return len(p), nil
}

// writeHandshakeLocked sends the renegotiation's handshake record p at once, instead of adding it to the
// current batch of records. The write that has begun that batch may be waiting for the renegotiation.
func (t *transport) writeHandshakeLocked(p []byte) (int, error) {
	err := t.renegotiation.begin()
	if err == nil && len(t.batch) > 0 {
		err = t.flushLocked()
	}
	if err != nil {
		return 0, err
	}
	return t.below.Write(p)
}

func (t *transport) flushLocked() error {
	_, err := t.below.Write(t.batch)
	t.batch = t.batch[:0]
	return err
}

func (t *transport) setBatch(batch []byte) (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.batch) > 0 {
		err = t.flushLocked()
	}
	t.batch = batch
	return err
}

// maxRecord is the most content that one TLS record has.
const maxRecord = 16 << 10

// writeRecords implements Write for a TLS connection. It batches the records of a large write, to
// save system calls.
func (c *Conn) writeRecords(p []byte) (int, error) {
	if len(p) <= maxRecord {
		return c.Conn.Write(p)
	}
	batch, _ := batches.Get().(*[2 * BufferSize]byte)
	defer batches.Put(batch)
	_ = c.transport.setBatch(batch[:0]) // cannot fail: there is no earlier batch to flush
	n, err := c.Conn.Write(p)
	return n, errors.Join(err, c.transport.setBatch(nil))
}

// fillFromRecords implements Fill for a TLS connection. It blocks until it has added at least one
// decrypted byte to the buffer.
func (c *Conn) fillFromRecords() error {
	for {
		n, err := c.decrypt()
		if n > 0 { // TLS returns any error again on the next read
			return nil
		}
		if !errors.Is(err, errNoData) {
			return err
		}

		switch err := c.transport.below.Fill(); {
		case errors.Is(err, io.EOF) && !c.transport.ended: // only TLS knows whether the stream was cut inside a record
			c.transport.ended = true
			c.transport.drained = false
		case err != nil:
			return err
		}
	}
}

// decrypt moves the content of the records that have arrived into the buffer. It blocks only for a
// renegotiation.
func (c *Conn) decrypt() (n int, err error) {
	if c.transport.drained && c.transport.below.buf == nil {
		return 0, errNoData
	}

	space := c.space()
	for err == nil && n < len(space) {
		var more int
		more, err = c.Conn.Read(space[n:])
		n += more
	}

	if n > 0 {
		c.transport.renegotiation.count = 0
	}
	c.transport.drained = errors.Is(err, errNoData)
	c.filled(n)
	return n, err
}
