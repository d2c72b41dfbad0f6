package harness

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// largeWindow is so large that only the socket can slow a sender down.
	largeWindow = 1 << 30
	// firstWindow and frameSize are the protocol's defaults.
	firstWindow, frameSize = 65535, 16 << 10
)

// HTTP2 sends requests over a connection that has negotiated HTTP/2. Like Conn, it costs less than
// net/http's client.
type HTTP2 struct {
	conn    *Conn
	framer  *http2.Framer
	encoder *hpack.Encoder
	// out buffers the frames that have not been sent yet. block holds the encoded header fields of
	// a request.
	out, block bytes.Buffer
	next       uint32
	// lateWindow is the argument of StartHTTP2.
	lateWindow uint32
	// received has the used bytes of each stream's window, by stream ID. The ID 0 stands for the
	// connection's window.
	received map[uint32]uint32
	// peerWindow is the peer's initial window for each stream. connectionCredit and streamCredit
	// are the bytes that the peer has added to its windows, minus the bytes that were sent to it.
	peerWindow, connectionCredit, streamCredit int
}

// StartHTTP2 must be called after StartTLS. The preface is sent with the first request. Unless
// lateWindow is 0, each stream is granted a window of that size only after its request has been
// sent, which is what curl 8 and httpx do.
func (c *Conn) StartHTTP2(lateWindow uint32) (*HTTP2, error) {
	h := &HTTP2{conn: c, next: 1, lateWindow: lateWindow, received: map[uint32]uint32{}, peerWindow: firstWindow}
	h.encoder = hpack.NewEncoder(&h.block)
	h.framer = http2.NewFramer(&h.out, c.in)
	h.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	h.framer.SetReuseFrames()

	h.out.WriteString(http2.ClientPreface)
	window := http2.Setting{ID: http2.SettingInitialWindowSize, Val: largeWindow}
	if lateWindow > 0 {
		window.Val = firstWindow
	}
	err := h.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, window)
	return h, errors.Join(err, h.framer.WriteWindowUpdate(0, largeWindow))
}

// Get sends n requests at once, copies the bodies of their responses to w, and returns the total
// size. Each status must be 200, and the exchange may take a minute.
func (h *HTTP2) Get(n int, authority, path string, w io.Writer) (size int, err error) {
	for range n {
		if err := h.send("GET", authority, path, 0); err != nil {
			return 0, err
		}
	}

	for n > 0 {
		got, err := h.receive(w)
		if err != nil {
			return size, err
		}
		size += got.content
		if got.ended {
			n--
		}
	}
	return size, h.flush()
}

// Post is like Get, but sends one POST request with a body of size bytes. It discards the response.
func (h *HTTP2) Post(authority, path string, size int) error {
	id, content := h.next, make([]byte, frameSize)
	h.streamCredit = 0
	err := h.send("POST", authority, path, size)

	for got := (arrival{}); err == nil && !got.ended; {
		n := min(size, frameSize, firstWindow+h.connectionCredit, h.peerWindow+h.streamCredit)
		if n <= 0 {
			got, err = h.receive(io.Discard)
			continue
		}

		size -= n
		h.connectionCredit -= n
		h.streamCredit -= n
		err = errors.Join(h.framer.WriteData(id, size == 0, content[:n]), h.flush())
	}

	if err == nil && size > 0 {
		return fmt.Errorf("the response has ended %d bytes before the request", size)
	}
	return err
}

func (h *HTTP2) send(method, authority, path string, size int) error {
	h.block.Reset()
	fields := [][2]string{{":method", method}, {":authority", authority}, {":scheme", "https"}, {":path", path}}
	if size > 0 {
		fields = append(fields, [2]string{"content-length", strconv.Itoa(size)})
	}
	for _, field := range fields {
		if err := h.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
			return err
		}
	}

	err := h.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: h.next, BlockFragment: h.block.Bytes(), EndStream: size == 0, EndHeaders: true})
	if h.lateWindow > 0 {
		err = errors.Join(err, h.framer.WriteWindowUpdate(h.next, h.lateWindow-firstWindow))
	}
	h.next += 2
	return errors.Join(err, h.conn.SetDeadline(time.Now().Add(time.Minute)))
}

func (h *HTTP2) flush() error {
	_, err := h.out.WriteTo(h.conn)
	return err
}

// arrival is what one frame adds to a response.
type arrival struct {
	content int
	ended   bool
}

// receive sends what is pending, and handles the next frame.
func (h *HTTP2) receive(w io.Writer) (arrival, error) {
	if err := h.flush(); err != nil {
		return arrival{}, err
	}

	frame, err := h.framer.ReadFrame()
	switch f := frame.(type) {
	case *http2.MetaHeadersFrame:
		if status := f.PseudoValue("status"); status != "200" {
			return arrival{}, fmt.Errorf("status %s, want 200: %v", status, f.RegularFields())
		}
		return arrival{ended: f.StreamEnded()}, nil
	case *http2.DataFrame:
		_, err = w.Write(f.Data())
		err = errors.Join(err, h.use(0, f.Length, largeWindow))
		if h.lateWindow > 0 {
			err = errors.Join(err, h.use(f.StreamID, f.Length, h.lateWindow))
		}
		return arrival{content: len(f.Data()), ended: f.StreamEnded()}, err
	case *http2.WindowUpdateFrame:
		if f.StreamID == 0 {
			h.connectionCredit += int(f.Increment)
		} else {
			h.streamCredit += int(f.Increment)
		}
	case *http2.SettingsFrame:
		if window, has := f.Value(http2.SettingInitialWindowSize); has {
			h.peerWindow = int(window)
		}
		if !f.IsAck() {
			err = h.framer.WriteSettingsAck()
		}
	case *http2.RSTStreamFrame:
		err = fmt.Errorf("the stream was reset with %v", f.ErrCode)
	}
	return arrival{}, err
}

// use counts n bytes against a window, and sends a window update once half of the window is used.
func (h *HTTP2) use(id, n, window uint32) error {
	h.received[id] += n
	used := h.received[id]
	if used < window/2 {
		return nil
	}
	delete(h.received, id)
	return h.framer.WriteWindowUpdate(id, used)
}
