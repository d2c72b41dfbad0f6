package http1

import (
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Writer writes the body of one message. It implements message.Sink, and its errors are of the type
// *wire.WriteError.
type Writer struct {
	Conn *wire.Conn
	// Out holds bytes, such as the message's head, that are written before the body, in the same
	// write if possible. Its capacity is reused.
	Out []byte
	// Meter, unless it is nil, counts the content.
	Meter wire.Meter
	// Chunked writes the body in chunks, with its trailer.
	Chunked bool
	// EndedAbruptly is set by End, if the body has ended as message.AbruptEnd describes.
	EndedAbruptly bool

	// left counts the missing bytes of the current chunk.
	left int64
	// written counts all bytes of Out that have been written to the connection.
	written int
}

// Begin implements message.Sink.
func (w *Writer) Begin(n int64) {
	w.left = n
	if w.Chunked {
		w.Out = append(strconv.AppendInt(w.Out, n, 16), "\r\n"...)
	}
}

// Append implements message.Sink.
func (w *Writer) Append(content []byte) {
	w.Out = append(w.Out, content...)
	count(w.Meter, len(content))
	w.left -= int64(len(content))
	if w.Chunked && w.left == 0 {
		w.Out = append(w.Out, "\r\n"...)
	}
}

// End implements message.Sink.
func (w *Writer) End(trailer []message.Field) {
	w.EndedAbruptly = message.IsAbruptEnd(trailer)
	if !w.Chunked {
		return
	}

	w.Out = append(w.Out, "0\r\n"...)
	for i := range trailer {
		if f := &trailer[i]; f.Kind == message.EndToEnd {
			w.Out = f.Append(w.Out)
		}
	}
	w.Out = append(w.Out, "\r\n"...)
}

// Flush implements message.Sink.
func (w *Writer) Flush() error {
	if len(w.Out) == 0 {
		return nil
	}

	n, err := w.Conn.Write(w.Out)
	w.written += n
	w.Out = w.Out[:0]
	if err != nil {
		return &wire.WriteError{Err: err}
	}
	return nil
}

// copyFrom copies the next n bytes of r to the connection without buffering them. They must not
// include the last byte of the current chunk.
func (w *Writer) copyFrom(r *Reader, n int64) error {
	if err := w.Flush(); err != nil {
		return err
	}
	w.left -= n
	return wire.Copy(w.Conn, r.Conn, n, bothMeters{r.Meter, w.Meter})
}

type bothMeters [2]wire.Meter

// Moved implements wire.Meter.
func (m bothMeters) Moved(n int) {
	count(m[0], n)
	count(m[1], n)
}
