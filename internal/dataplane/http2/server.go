package http2

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"time"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// ServerOptions configure a Server. All are required.
type ServerOptions struct {
	// Mirror is filled in with the frames that the client has sent before its first request, before
	// that request is handled.
	Mirror         *message.Mirror
	MaxHeaderBytes int
	// RoundTrip is the round-trip time to the client.
	RoundTrip time.Duration
	// Memory is the budget that is charged for the enlarged receive windows of uploads, and for the
	// request bodies that are kept to be sent again.
	Memory  fair.Account
	Workers *Workers
	// Handle serves one request, in a goroutine of its own.
	Handle func(*Exchange)
	// Busy is called with true when a request begins while no other is being served, and with false
	// when the last request has ended. It must not block.
	Busy func(bool)
}

// Server is the server's side of one HTTP/2 connection from a client.
type Server struct {
	Conn
	o        ServerOptions
	recorder recorder
	// handlers counts the requests that are being served, including those that the client has
	// reset.
	handlers int
	// resetEarly counts the requests that are still being served although the client has reset them
	// without waiting for a response.
	resetEarly int
	running    sync.WaitGroup
}

// NewServer returns the server for a socket on which HTTP/2 has been negotiated. It offers no
// extended CONNECT, so WebSockets use HTTP/1.1.
func NewServer(socket *wire.Conn, o ServerOptions) *Server {
	s := &Server{o: o}
	s.init(socket, s, o.MaxHeaderBytes, o.Memory, o.Workers)
	window := framing.Setting{ID: framing.SettingInitialWindowSize, Val: freeBacklog}
	s.adopt(window)
	_ = s.out.frames.WriteSettings(
		framing.Setting{ID: framing.SettingMaxConcurrentStreams, Val: maxStreams}, window,
		framing.Setting{ID: framing.SettingMaxHeaderListSize, Val: uint32(o.MaxHeaderBytes)}, //nolint:gosec // it is at most 1 MiB
	)

	// The connection's window is as large as possible, because the windows of the streams bound the
	// memory.
	s.window = receiveWindow{size: maxWindow, left: maxWindow}
	_ = s.out.frames.WriteWindowUpdate(0, maxWindow-defaultWindow)
	return s
}

// Serve blocks until the connection and all its requests have ended. The caller closes the socket.
func (s *Server) Serve() {
	defer s.running.Wait()
	defer s.awaitWriter()
	// End the connection in case of a panic. On a normal return it has ended already.
	defer func() { _ = s.take(nil, net.ErrClosed) }()

	if preface, err := s.socket.Peek(len(framing.ClientPreface)); err != nil ||
		string(preface) != framing.ClientPreface {
		_ = s.take(nil, protocolError("the preface is missing"))
	} else {
		s.socket.Discard(len(preface))
		_ = s.read() // there is nobody but the client to report the error to
	}
}

// Drain tells the client to send further requests on another connection, and ends this connection
// after the last response. It does not block.
func (s *Server) Drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && !s.draining {
		_ = s.out.frames.WriteGoAway(s.lastAccepted, framing.ErrCodeNo, nil)
		s.flushLocked()
		s.awaitsWrites = true
		s.drainLocked()
	}
}

func (s *Server) isIdle(id uint32) bool { return id%2 == 0 || id > s.lastAccepted }

func (s *Server) observe(f framing.Frame) error {
	if f.Header().Type == framing.FramePushPromise {
		return protocolError("a client cannot push")
	}
	if s.lastAccepted == 0 {
		s.recorder.add(f)
	}
	return nil
}

func (s *Server) noteTraffic() {}

func (s *Server) takeStray(f *framing.DataFrame) error {
	switch {
	case !slices.Contains(s.recentResets, f.StreamID):
		return s.reject(f.StreamID, framing.ErrCodeStreamClosed)
	case f.Length > 0 && s.dropData(f):
		return nil
	}
	return s.spend(1 + int(f.Length)/bytesPerUnit)
}

// takeReset charges a client's reset of a stream to the overhead budget, which limits frames
// without content. The full resetCost applies only if an ordinary client would have no reason for
// the reset. It has a reason if it has received the head of the response, has waited for the
// response, or is leaving a page.
func (s *Server) takeReset(stream *Stream) error {
	switch {
	case stream.headSent:
		return s.spend(1)
	case time.Since(stream.opened) >= usefulWait:
	case s.overhead.resets > 0:
		s.overhead.resets--
	default:
		stream.resetEarly = true
		s.resetEarly++
		return s.spend(resetCost)
	}

	// This reset is free. Also add a fixed amount to the overhead budget, to make up for the
	// PRIORITY and WINDOW_UPDATE frames that the client has sent for the stream.
	s.overhead.credit(resetCost)
	return nil
}

func (s *Server) takeHeaders(_ *Stream, b *headerBlock) error {
	switch {
	case b.id <= s.lastAccepted && slices.Contains(s.recentResets, b.id):
		return s.dropBlock()
	case b.id%2 == 0:
		return protocolError("a client's stream has an even ID")
	case b.id <= s.lastAccepted:
		return violation{framing.ErrCodeStreamClosed, "HEADERS on a stream that is closed"}
	case s.lastAccepted == 0:
		m := s.o.Mirror
		m.Opening = s.recorder.opening.Bytes()
		m.FirstStream = min(b.id, maxFirstStream)
		m.ID += string(binary.BigEndian.AppendUint32(slices.Clone(m.Opening), m.FirstStream))
	}

	s.lastAccepted = b.id
	if s.draining || len(s.streams) >= maxStreams || s.handlers >= 2*maxStreams || s.resetEarly >= browserStreams {
		return s.reject(b.id, framing.ErrCodeRefusedStream)
	}

	x := &Exchange{TooLarge: b.tooLarge}
	head, style, valid := requestOf(b)
	if !valid && !b.tooLarge || b.last && head.Length > 0 || b.hasPriority && b.priority.StreamDep == b.id {
		return s.reject(b.id, framing.ErrCodeProtocol)
	}

	s.recorder.addPriority(&style, b, s.o.Mirror.FirstStream)
	x.Head = head
	x.Style = style
	s.start(x, b)
	return nil
}

func (s *Server) start(x *Exchange, b *headerBlock) {
	stream := &x.stream
	s.open(stream, b.id)
	stream.opened = time.Now()
	x.upload.stream = stream
	x.Context, stream.cancel = context.WithCancel(context.Background())
	stream.in = inbox{headArrived: true, ended: b.last, missing: x.Head.Length}
	s.handlers++
	if s.handlers == 1 {
		s.o.Busy(true)
	}

	s.running.Add(1)
	s.workers.start(func() { s.handle(x) })
}

func (s *Server) handle(x *Exchange) {
	defer s.running.Done()
	defer s.finish(&x.stream)
	defer x.upload.forget()
	s.o.Handle(x)
}

// abandonUpload discards the rest of the request's body, and grants the window for it. It is called
// before a response ends, because curl 7 reads nothing after that, and so needs the window for the
// rest of its request first.
func (s *Stream) abandonUpload() {
	if s.in.ended || !s.isOpen() {
		return
	}
	s.discardLocked()
	s.grantLocked(maxWindow - s.window.left)
}

// lingerLocked keeps accepting an upload for lingerTime after its response is complete, and only
// then resets the stream. Some clients drop the response if the stream is reset.
func (s *Server) lingerLocked(stream *Stream) {
	stream.linger = time.AfterFunc(lingerTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		stream.window.left = maxBacklog // up to maxBacklog bytes may still be on their way
		stream.resetLocked(framing.ErrCodeNo, errReset)
	})
}

// finish cleans up after a request's handler. It resets the stream if the response is incomplete.
func (s *Server) finish(stream *Stream) {
	s.mu.Lock()
	defer s.mu.Unlock()

	stream.discardLocked()
	if !stream.sent {
		stream.resetLocked(framing.ErrCodeInternal, errReset)
	} else if stream.isOpen() {
		s.lingerLocked(stream)
	}

	stream.cancel()
	if stream.resetEarly {
		s.resetEarly--
	}
	s.handlers--
	if s.handlers == 0 {
		s.o.Busy(false)
	}
}

// Exchange is one request of a client, with the methods to respond to it.
type Exchange struct {
	// Head is the request's head. It has the path in Target, and the authority in its first field,
	// Host. It is incomplete if TooLarge is set.
	Head     message.Head
	Style    message.Style
	TooLarge bool
	// Context ends when the client resets the stream, or the connection ends.
	Context context.Context //nolint:containedctx // it lasts as long as the request

	stream Stream
	upload upload
	sink   sink
}

// Body returns the request's body. meter counts its content. Body must be called at most once.
func (x *Exchange) Body(meter wire.Meter) message.Body {
	x.upload.meter = meter
	return &x.upload
}

// Inform sends an interim response.
func (x *Exchange) Inform(h *message.Head) error {
	x.stream.conn.mu.Lock()
	defer x.stream.conn.mu.Unlock()
	return x.stream.writeResponse(h, false)
}

// Respond returns the sink for the body of a response, whose first Flush sends h. meter counts the
// content.
func (x *Exchange) Respond(h *message.Head, meter wire.Meter) message.Sink {
	x.sink = sink{stream: &x.stream, response: h, responds: true, meter: meter}
	return &x.sink
}

// Cancel ends the Context. A response can still be sent.
func (x *Exchange) Cancel() { x.stream.cancel() }

// Reset ends the request without a complete response. It does not block.
func (x *Exchange) Reset() { x.reset(framing.ErrCodeInternal) }

// Refuse resets the stream with REFUSED_STREAM, as a site does that has not processed the request,
// so that the client may send the request again. It does not block.
func (x *Exchange) Refuse() { x.reset(framing.ErrCodeRefusedStream) }

// RequireHTTP1 resets the stream with HTTP_1_1_REQUIRED, so that the client may send the request
// again over HTTP/1.1.
func (x *Exchange) RequireHTTP1() { x.reset(framing.ErrCodeHTTP11Required) }

func (x *Exchange) reset(code framing.ErrCode) {
	x.stream.conn.mu.Lock()
	defer x.stream.conn.mu.Unlock()
	x.stream.resetLocked(code, errReset)
}
