package harness

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// window is what an HTTP2 grants for each stream and for the connection. It is so large that only the socket can slow a sender down.
const window = 1 << 30

// HTTP2 sends one request at a time over a connection that has negotiated HTTP/2. Like Conn, it costs less than net/http's client.
type HTTP2 struct {
	conn    *Conn
	framer  *http2.Framer
	encoder *hpack.Encoder
	// out has the frames that are not sent yet, and block the encoded fields of a request.
	out, block bytes.Buffer
	next       uint32
	// received is how much of the connection's window is used.
	received uint32
}

// StartHTTP2 follows StartTLS. The preface is sent with the first request.
func (c *Conn) StartHTTP2() (*HTTP2, error) {
	h := &HTTP2{conn: c, next: 1}
	h.encoder = hpack.NewEncoder(&h.block)
	h.framer = http2.NewFramer(&h.out, c.in)
	h.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	h.framer.SetReuseFrames()
	h.out.WriteString(http2.ClientPreface)
	err := h.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
	return h, errors.Join(err, h.framer.WriteWindowUpdate(0, window))
}

// Get copies a response's body to w, and returns its size. The status must be 200, and the exchange may take a minute.
func (h *HTTP2) Get(authority, path string, w io.Writer) (size int, err error) {
	if err := h.send(authority, path); err != nil {
		return 0, err
	}
	for ended := false; !ended; {
		if err := h.flush(); err != nil {
			return size, err
		}
		frame, err := h.framer.ReadFrame()
		if err != nil {
			return size, err
		}
		if data, ok := frame.(*http2.DataFrame); ok {
			size += len(data.Data())
		}
		if ended, err = h.handle(frame, w); err != nil {
			return size, err
		}
	}
	return size, h.flush()
}

func (h *HTTP2) send(authority, path string) error {
	h.block.Reset()
	for _, field := range [][2]string{{":method", "GET"}, {":authority", authority}, {":scheme", "https"}, {":path", path}} {
		if err := h.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
			return err
		}
	}
	err := h.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: h.next, BlockFragment: h.block.Bytes(), EndStream: true, EndHeaders: true})
	h.next += 2
	return errors.Join(err, h.conn.SetDeadline(time.Now().Add(time.Minute)))
}

func (h *HTTP2) flush() error {
	_, err := h.out.WriteTo(h.conn)
	return err
}

// handle reports whether the frame ends the response.
func (h *HTTP2) handle(frame http2.Frame, w io.Writer) (ended bool, err error) {
	switch f := frame.(type) {
	case *http2.MetaHeadersFrame:
		if status := f.PseudoValue("status"); status != "200" {
			return false, fmt.Errorf("status %s, want 200: %v", status, f.RegularFields())
		}
		return f.StreamEnded(), nil
	case *http2.DataFrame:
		_, err = w.Write(f.Data())
		h.received += f.Length
		if h.received > window/2 {
			err = errors.Join(err, h.framer.WriteWindowUpdate(0, h.received))
			h.received = 0
		}
		return f.StreamEnded(), err
	case *http2.SettingsFrame:
		if !f.IsAck() {
			return false, h.framer.WriteSettingsAck()
		}
	case *http2.RSTStreamFrame:
		return false, fmt.Errorf("the stream was reset with %v", f.ErrCode)
	}
	return false, nil
}
