package http1

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	maxLine    = 16 << 10
	maxTrailer = 32 << 10
)

// Reader reads the body of one message. It has the methods Peek and Stream of message.Body.
type Reader struct {
	Conn *wire.Conn
	// Length is the body's length, as in the Length field of the message's head.
	Length int64
	// Meter, unless it is nil, counts the content.
	Meter wire.Meter
	// Strict rejects bare line feeds in chunk framing and invalid trailer fields.
	Strict bool
	// Consumed, if set, is called once the whole body has been read, before its last bytes are flushed.
	Consumed func()

	prefix message.Prefix
	peeked bool
	sink   message.Sink
}

// Peek buffers the beginning of the body and returns it, as message.Body describes.
func (r *Reader) Peek(limit int, wait time.Duration) message.Prefix {
	if !r.peeked {
		r.peeked = true
		r.prefix = Peek(r.Conn, r.Length, limit, wire.Deadline(wait))
	}
	return r.prefix
}

// Stream writes the body to sink, as message.Body describes. Any error comes from either the sink
// or the connection.
func (r *Reader) Stream(sink message.Sink) error {
	r.sink = sink
	r.prefix.Content = nil // otherwise the peeked bytes stay in memory until a slow body ends
	var trailer []message.Field
	var err error
	switch r.Length {
	case message.Chunked:
		trailer, err = r.chunks()
	case message.UntilClose:
		if err = r.untilClose(); r.Conn.EndedAbruptly() {
			trailer = message.AbruptEnd()
		}
	default:
		err = r.content(r.Length)
	}

	if err != nil {
		return errors.Join(err, sink.Flush())
	}

	sink.End(trailer)
	if r.Consumed != nil {
		r.Consumed()
	}
	return sink.Flush()
}

// fill flushes what is pending and waits for more of a body that is not complete.
func (r *Reader) fill() error {
	if err := r.sink.Flush(); err != nil {
		return err
	}
	err := r.Conn.Fill()
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// take moves up to limit buffered bytes to the sink.
func (r *Reader) take(limit int64) int64 {
	data := r.Conn.Buffered()
	data = data[:min(int64(len(data)), limit)]
	if len(data) == 0 {
		return 0
	}

	r.sink.Append(data)
	r.Conn.Discard(len(data))
	count(r.Meter, len(data))
	return int64(len(data))
}

// content moves n bytes of content to the sink, and leaves the last of them unflushed. If the sink
// writes to a socket, most of the bytes are copied directly from socket to socket.
func (r *Reader) content(n int64) error {
	if n > 0 {
		r.sink.Begin(n)
	}
	direct, _ := r.sink.(*Writer)
	for n -= r.take(n); n > 0; n -= r.take(n) {
		if bulk := n - wire.BufferSize; bulk > 0 && direct != nil {
			if err := direct.copyFrom(r, bulk); err != nil {
				return err
			}
			n -= bulk
		} else if err := r.fill(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) untilClose() error {
	for {
		if err := r.content(int64(len(r.Conn.Buffered()))); err != nil {
			return err
		}
		if err := r.sink.Flush(); err != nil {
			return err
		}

		if err := r.Conn.Fill(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// chunks moves a chunked body to the sink. It passes on the size of each chunk but not its
// extensions, so the next hop cannot read the framing differently.
func (r *Reader) chunks() (trailer []message.Field, _ error) {
	for {
		line, err := r.line()
		if err != nil {
			return nil, err
		}

		digits, _, _ := strings.Cut(line, ";")
		size, err := strconv.ParseUint(strings.TrimRight(digits, " \t"), 16, 62)
		if err != nil {
			return nil, ErrFraming
		}
		if size == 0 {
			return r.trailer()
		}
		if err := r.content(int64(size)); err != nil {
			return nil, err
		}

		if line, err = r.line(); err != nil {
			return nil, err
		} else if line != "" {
			return nil, ErrFraming
		}
	}
}

// trailer reads what follows the last chunk. A site may close the connection instead, and its
// content is still complete (RFC 9112, section 8).
func (r *Reader) trailer() ([]message.Field, error) {
	t := dropInvalid
	if r.Strict {
		t = rejectInvalid
	}

	var text strings.Builder
	for {
		line, err := r.line()
		switch {
		case err != nil && (r.Strict || !errors.Is(err, io.ErrUnexpectedEOF)):
			return nil, err
		case text.Len()+len(line) > maxTrailer:
			return nil, ErrTooLarge
		case line != "":
			text.WriteString(line + "\n")
		default:
			var trailer Head
			err := trailer.parseFields(text.String(), t)
			return trailer.Fields, err
		}
	}
}

// line reads one line of chunk framing.
func (r *Reader) line() (string, error) {
	for {
		data := r.Conn.Buffered()
		if i := bytes.IndexByte(data[:min(len(data), maxLine)], '\n'); i >= 0 {
			line, crlf := strings.CutSuffix(string(data[:i]), "\r")
			r.Conn.Discard(i + 1)
			if r.Strict && (!crlf || !safe(line)) {
				return "", ErrFraming
			}
			return line, nil
		}

		if len(data) >= maxLine {
			return "", ErrFraming
		}
		if err := r.fill(); err != nil {
			return "", err
		}
	}
}

func count(m wire.Meter, n int) {
	if m != nil {
		m.Moved(n)
	}
}
