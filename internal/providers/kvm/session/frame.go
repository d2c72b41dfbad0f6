package session

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"sync"

	"github.com/digitalocean/go-libvirt/socket"
)

const (
	// minFrame is the size of a packet's length field and header. maxFrame is enough for the
	// longest volume list that libvirt returns (16,384 volumes). libvirt's own clients accept four
	// times as much (VIR_NET_MESSAGE_MAX), which is more memory than the operator can spare.
	minFrame = 28
	maxFrame = 8<<20 + 64

	programRemote = 0x20008086
	// procedureUpload is REMOTE_PROC_STORAGE_VOL_UPLOAD, the only call of this provider that uses a
	// stream.
	procedureUpload = 208
	procedureOpen   = 1 // REMOTE_PROC_CONNECT_OPEN, the last call of the client library's handshake
)

// header is the header of a libvirt RPC packet.
type header struct {
	length, program, procedure, kind uint32
	serial                           int32
	status                           uint32
}

func parseHeader(b *[minFrame]byte) header {
	n := func(i int) uint32 { return binary.BigEndian.Uint32(b[4*i:]) }
	return header{n(0), n(1), n(3), n(4), int32(n(5)), n(6)} //nolint:gosec // go-libvirt represents the serial number as an int32
}

// framed wraps a connection and validates incoming packets before the libvirt client library sees
// them. It ends the connection on an invalid packet, because the library would trust any length
// field and allocate that much memory. It also drops packets that the library is not waiting for.
type framed struct {
	net.Conn
	from  *bufio.Reader
	ended func(error)
	calls calls
	// opened is closed when the client library's handshake has succeeded or failed. After the last
	// handshake response, reads block until then. If the library saw the connection end earlier, it
	// would write the same field from two goroutines (ConnectToURI and waitAndDisconnect).
	opened chan struct{}
	once   sync.Once

	// in is the part of the current packet that Read has not returned yet. Only one goroutine
	// reads, so these fields need no lock.
	in   []byte
	bad  error
	last bool // whether the current packet is the last response of the handshake
	buf  [minFrame]byte

	// The library writes one packet at a time. head is the part of the outgoing packet's header
	// that has been written so far, and rest is the number of payload bytes still to come.
	head []byte
	rest int
}

func newFramed(c net.Conn, ended func(error)) *framed {
	return &framed{Conn: c, from: bufio.NewReader(c), ended: ended, opened: make(chan struct{})}
}

func (f *framed) proceed() { f.once.Do(func() { close(f.opened) }) }

func (f *framed) Close() error {
	f.proceed()
	return f.Conn.Close()
}

func (f *framed) Read(b []byte) (int, error) {
	if f.bad != nil {
		return 0, f.bad
	}

	n, err := f.read(b)
	if err != nil {
		// Wrap the error and keep returning it, because the client library retries a read whose
		// error looks temporary.
		f.bad = fmt.Errorf("reading: %w", err)
		f.ended(f.bad)
	}
	return n, f.bad
}

func (f *framed) read(b []byte) (int, error) {
	for len(f.in) == 0 {
		if err := f.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, f.in)
	f.in = f.in[n:]
	return n, nil
}

// next reads one packet. It discards the packet if no call is waiting for it.
func (f *framed) next() error {
	if f.last {
		<-f.opened
		f.last = false
	}

	if _, err := io.ReadFull(f.from, f.buf[:4]); err != nil {
		return err
	}
	if length := binary.BigEndian.Uint32(f.buf[:]); length < minFrame || length > maxFrame {
		return fmt.Errorf("a packet of %d bytes: want %d to %d; this is not libvirt", length, minFrame, maxFrame)
	}
	if _, err := io.ReadFull(f.from, f.buf[4:]); err != nil {
		return err
	}

	h := parseHeader(&f.buf)
	procedure, awaited := f.calls.awaited(h)
	if !awaited {
		_, err := f.from.Discard(int(h.length) - minFrame)
		return err
	}

	packet := bytes.NewBuffer(f.buf[:])
	// Grow the buffer as data arrives, instead of allocating the length that the header claims.
	if n, err := io.CopyN(packet, f.from, int64(h.length)-minFrame); err != nil {
		return fmt.Errorf("a packet of %d bytes ends after %d: %w", h.length, n+minFrame, err)
	}
	f.in, f.last = packet.Bytes(), procedure == procedureOpen
	return judge(h, procedure, f.in[minFrame:])
}

// judge checks that the client library can decode a response safely: the lengths inside the payload
// must fit the payload.
func judge(h header, procedure uint32, payload []byte) error {
	if h.kind != socket.Reply && h.status != socket.StatusError {
		return nil
	}

	shape, read := answers[procedure]
	if h.status == socket.StatusError {
		shape, read = reflect.TypeFor[refusal](), true
	}
	if !read {
		return nil
	}
	return fits(shape, payload)
}

// Write records the outgoing calls and passes the bytes on. It blocks while the remote side accepts
// no data.
func (f *framed) Write(b []byte) (int, error) {
	for p := b; len(p) > 0; {
		if f.rest > 0 {
			n := min(f.rest, len(p))
			p, f.rest = p[n:], f.rest-n
			continue
		}

		n := min(minFrame-len(f.head), len(p))
		f.head = append(f.head, p[:n]...)
		p = p[n:]
		if len(f.head) == minFrame {
			h := parseHeader((*[minFrame]byte)(f.head))
			f.calls.sent(h)
			f.head, f.rest = f.head[:0], int(h.length)-minFrame
		}
	}

	n, err := f.Conn.Write(b)
	if err != nil {
		// End the connection here, because the reading goroutine may not notice that it is broken.
		f.ended(fmt.Errorf("writing: %w", err))
	}
	return n, err
}

// calls tracks the calls for which the client library expects a packet, and which packet it expects
// next. The library holds a lock while it delivers a packet to the caller, and never releases the
// lock if no caller receives the packet (digitalocean/go-libvirt, callback in rpc.go). So the
// library must get only the packets that it expects for a serial number: one reply, and one more
// packet if a stream was started. It must not get an empty data packet either, which it would
// mistake for the end of the stream. libvirtd sends such a packet when the process behind a stream
// dies, before it reports the stream's failure (daemonStreamEvent in its remote_daemon_stream.c).
type calls struct {
	mu   sync.Mutex
	open map[int32]pending
}

// pending is a call for which the client library still expects a packet.
type pending struct {
	procedure uint32 // taken from the request, because the procedure number in a response cannot be trusted
	progress  progress
}

type progress int

const (
	called progress = iota
	calledToUpload
	uploading
)

func (c *calls) sent(h header) {
	if h.kind != socket.Call {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.open == nil {
		c.open = map[int32]pending{}
	}
	now := called
	if h.procedure == procedureUpload {
		now = calledToUpload
	}
	c.open[h.serial] = pending{h.procedure, now}
}

// awaited reports whether the client library expects the packet with header h, and returns the
// procedure of the matching call. It also advances or removes that call's entry.
func (c *calls) awaited(h header) (procedure uint32, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	to, ok := c.open[h.serial]
	now := to.progress
	switch {
	case !ok || h.program != programRemote:
		return 0, false
	case h.kind == socket.Reply && now == calledToUpload && h.status == socket.StatusOK:
		c.open[h.serial] = pending{to.procedure, uploading}
		return to.procedure, true
	case h.kind == socket.Reply && now != uploading,
		h.kind == socket.Stream && now == uploading && h.status != socket.StatusContinue:
		delete(c.open, h.serial)
		return to.procedure, true
	}
	return 0, false
}
