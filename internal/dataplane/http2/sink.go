package http2

import (
	"net/http"
	"slices"
	"strconv"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// sink writes our half of a stream. It implements message.Sink, and its errors are of the type
// *wire.WriteError.
type sink struct {
	stream *Stream
	// response, unless it is nil, is the response head that is sent before the body.
	response *message.Head
	// responds says that the sink writes a response to a client, and not a request to a site.
	responds bool
	// meter, unless it is nil, counts the content.
	meter wire.Meter

	content *[]byte
	ended   bool
	trailer []message.Field
}

// Begin implements message.Sink.
func (w *sink) Begin(int64) {}

// Append implements message.Sink.
func (w *sink) Append(content []byte) {
	if w.content == nil {
		w.content = takeBuffer()
	}
	*w.content = append(*w.content, content...)
	if w.meter != nil {
		w.meter.Moved(len(content))
	}
}

// End implements message.Sink.
func (w *sink) End(trailer []message.Field) {
	w.ended = true
	if len(trailer) > 0 {
		w.trailer = slices.DeleteFunc(slices.Clone(trailer), func(f message.Field) bool {
			return f.Kind != message.EndToEnd
		})
	}
}

// Flush implements message.Sink.
func (w *sink) Flush() error {
	var content []byte
	if w.content != nil {
		content = *w.content
	}

	err := w.send(content)
	recycle(w.content)
	w.content = nil
	if err != nil {
		return &wire.WriteError{Err: err}
	}
	return nil
}

func (w *sink) send(content []byte) error {
	s, c := w.stream, w.stream.conn
	c.mu.Lock()
	defer c.mu.Unlock()

	if w.ended && w.responds {
		s.abandonUpload()
	}
	endsWithContent := w.ended && len(w.trailer) == 0
	if w.response != nil {
		if err := s.writeResponse(w.response, endsWithContent && len(content) == 0); err != nil {
			return err
		}
		w.response = nil
	}

	for len(content) > 0 || endsWithContent && !s.sent {
		n, err := s.awaitRoom(len(content))
		if err != nil {
			return err
		}

		s.sendWindow -= int64(n)
		s.sentBytes += int64(n)
		c.sendWindow -= int64(n)
		c.overhead.updates += n / bytesPerUnit
		last := endsWithContent && n == len(content)
		c.out.writeData(s.id, content[:n], last)
		content = content[n:]
		s.wrote(last)
	}

	if !w.ended || s.sent {
		return nil
	}
	if _, err := s.awaitRoom(0); err != nil {
		return err
	}

	if w.responds {
		c.out.encodeResponseFields(w.trailer)
	} else {
		c.out.encodeFields(w.trailer)
	}

	c.out.writeBlock(framing.HeadersFrameParam{StreamID: s.id, EndStream: true})
	s.wrote(true)
	return nil
}

// awaitRoom blocks until a frame may be written, and returns how many of the want bytes fit into
// the frame. The caller holds the mutex.
func (s *Stream) awaitRoom(want int) (int, error) {
	for c := s.conn; s.err == nil; s.changed.Wait() {
		n := max(min(int64(want), s.sendWindow, c.sendWindow, c.peer.frameSize, writeBacklog), 0)
		if c.out.size() < writeBacklog && (n > 0 || want == 0) {
			return int(n), nil
		}
		if !s.blocked {
			s.blocked = true
			c.out.blocked = append(c.out.blocked, s)
		}
	}

	s.conn.out.blocked = slices.DeleteFunc(s.conn.out.blocked, func(other *Stream) bool { return other == s })
	return 0, s.err
}

// wrote is called after s has written a frame with content. The caller holds the mutex.
func (s *Stream) wrote(last bool) {
	s.headSent = true
	s.conn.overhead.credit(contentCredit)
	s.conn.flushLocked()
	if last {
		s.endSending()
	}
}

func (s *Stream) writeResponse(h *message.Head, last bool) error {
	if _, err := s.awaitRoom(0); err != nil {
		return err
	}

	fields, out := h.Fields, &s.conn.out
	if h.Interim() || h.Status == http.StatusNoContent || h.Status == http.StatusNotModified {
		// Clients reject a content-length in a 1xx, 204 or 304 response, but some HTTP/1.1 servers
		// send it.
		fields = slices.DeleteFunc(slices.Clone(fields), func(f message.Field) bool {
			return f.Kind == message.Framing
		})
	}

	out.encode(":status", strconv.Itoa(h.Status))
	out.encodeResponseFields(fields)
	out.writeBlock(framing.HeadersFrameParam{StreamID: s.id, EndStream: last})
	s.conn.overhead.resets = browserStreams
	s.wrote(last)
	return nil
}
