package http2

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Protocol is the name of HTTP/2 in ALPN.
const Protocol = "h2"

// These are the errors of a stream. Any other error comes from the socket.
var (
	// ErrProtocol says that the peer has broken the protocol or one of its limits. Joined with
	// ErrRefused, it says that the peer accuses us of doing so.
	ErrProtocol = errors.New("the peer has broken the HTTP/2 protocol")
	// ErrRefused says that the site has not processed the request, which may be sent again whatever
	// its method is.
	ErrRefused = errors.New("the site has refused the stream")
	// ErrNeedsHTTP1 is an ErrRefused of a site that wants the request over HTTP/1.1.
	ErrNeedsHTTP1 = fmt.Errorf("%w, and requires HTTP/1.1", ErrRefused)

	errReset = errors.New("the stream was reset")
	errPanic = errors.New("the reader of the connection has panicked")
)

// violation is a protocol error of the peer, which ends the connection with a GOAWAY.
type violation struct {
	code framing.ErrCode
	what string
}

func (v violation) Error() string { return fmt.Sprintf("%v: %s", ErrProtocol, v.what) }
func (v violation) Unwrap() error { return ErrProtocol }

func protocolError(what string) error { return violation{framing.ErrCodeProtocol, what} }

var errFlood = violation{framing.ErrCodeEnhanceYourCalm, "too many frames without content"}

// role is the behaviour that differs between a Client and a Server. The connection's mutex is held
// while its methods run.
type role interface {
	// isIdle reports whether the stream with that ID has not been opened yet.
	isIdle(id uint32) bool
	// takeHeaders handles a block of fields that is not a trailer. s is nil unless the block's
	// stream is open.
	takeHeaders(s *Stream, block *headerBlock) error
	// observe sees each frame before the connection acts on it.
	observe(framing.Frame) error
	// takeContent is called after each DATA frame that has added to the body of s. It may wait for
	// Conn.consumed.
	takeContent(s *Stream)
	// takeReset is called after the peer has reset the open stream s.
	takeReset(s *Stream) error
	// takeStray handles DATA for a stream that is closed.
	takeStray(*framing.DataFrame) error
	// noteTraffic is called after each frame that is read, and after the last write of a series.
	noteTraffic()
}

// Conn is an HTTP/2 connection to a client or a site. It is safe for concurrent use. A goroutine
// that holds the mutexes of both a Server and a Client must take the Server's first.
type Conn struct {
	socket  *wire.Conn
	role    role
	workers *Workers
	// frames reads the peer's frames. Only the reading goroutine uses it.
	frames *framing.Framer
	// fields decodes the peer's header fields. Only the reading goroutine uses it.
	fields fieldDecoder

	mu sync.Mutex
	// err is set once the connection has ended.
	err error
	// draining says that the connection ends when its last stream has ended.
	draining bool
	// awaitsWrites says that a draining connection does not end until its last frames have been
	// written, however long that takes.
	awaitsWrites bool
	streams      map[uint32]*Stream
	out          output
	peer         peerSettings
	// sendWindow is how many more bytes of content the peer accepts on the connection.
	sendWindow int64
	// window is how much content we accept on the connection.
	window receiveWindow
	// streamWindow is the initial receive window of each stream.
	streamWindow int64
	// leastWindow is the size to which the connection's receive window grows.
	leastWindow int64
	overhead    overhead
	// lastAccepted is the ID of the last stream that a client has opened.
	lastAccepted uint32
	// recentResets has the IDs of the streams that we have reset most recently.
	recentResets []uint32
	// discardable is how many bytes of content the peer may still send on streams that we have
	// reset.
	discardable int64
	// discardableBlocks is how many heads and trailers the peer may still send on streams that we
	// have reset.
	discardableBlocks int
	// received counts the frames that have been read.
	received uint64
	// consumed wakes the goroutine that reads frames, while it waits for a stream's buffered
	// content to be read.
	consumed sync.Cond
	// memory is the budget that is charged for the unread bytes of each stream beyond freeBacklog,
	// and for the request bodies that are kept to be sent again.
	memory fair.Account
}

// peerSettings are the peer's settings that concern what we send.
type peerSettings struct {
	// known says that the first SETTINGS have arrived.
	known         bool
	window        int64
	frameSize     int64
	streamsAtOnce int64
}

func (c *Conn) init(socket *wire.Conn, r role, maxHeaderBytes int, memory fair.Account, workers *Workers) {
	c.socket = socket
	c.role = r
	c.workers = workers
	c.memory = memory
	c.streams = map[uint32]*Stream{}

	c.peer = peerSettings{window: defaultWindow, frameSize: defaultFrameSize, streamsAtOnce: 100}
	c.sendWindow = defaultWindow
	c.window = receiveWindow{size: defaultWindow, left: defaultWindow}
	c.streamWindow = defaultWindow
	c.leastWindow = minConnectionWindow
	c.overhead.refilled = time.Now()
	c.consumed.L = &c.mu

	c.frames = framing.NewFramer(nil, socketReader{socket})
	c.frames.SetReuseFrames()
	c.frames.SetMaxReadFrameSize(defaultFrameSize)
	c.fields.init(maxHeaderBytes)

	c.out.frames = framing.NewFramer(&c.out, nil)
	c.out.encoder = hpack.NewEncoder(&c.out.block)
	c.out.idle.L = &c.mu
}

// Cut closes the connection at once, and fails its streams. It does not block.
func (c *Conn) Cut() {
	c.socket.Cut()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(net.ErrClosed)
}

// endLocked fails all streams. The socket is closed once the pending frames are written.
func (c *Conn) endLocked(err error) {
	if c.err != nil {
		return
	}

	c.err = err
	for _, s := range c.streams {
		s.failLocked(err)
	}
	c.consumed.Broadcast()
	_ = c.socket.SetDeadline(wire.Deadline(closeTime))
	c.flushLocked()
}

// drainLocked lets the open streams finish, and then ends the connection.
func (c *Conn) drainLocked() {
	c.draining = true
	if len(c.streams) == 0 && (!c.awaitsWrites || !c.out.writing) {
		c.endLocked(net.ErrClosed)
	}
}
