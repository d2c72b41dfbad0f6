package http1

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

const (
	maxLine    = 8 << 10
	maxTrailer = 32 << 10
)

// Body forwards the body of one message. It writes whatever has arrived before it waits for more.
type Body struct {
	Dst, Src *wire.Conn
	// Out is written before the body, in the same call if possible. Its capacity is reused.
	Out []byte
	// Meter counts the content, without chunk framing.
	Meter wire.Meter
	// Chunked writes the body in chunks. It applies only to a body of unknown length.
	Chunked bool
	// Strict rejects bare line feeds in chunk framing and invalid trailer fields.
	Strict bool
	// Consumed, if set, is called once the whole body has been read, before its last bytes are written.
	Consumed func()
}

// Forward forwards a body of the given Head.Length. It returns a *wire.WriteError if Dst fails; any other error is Src's.
func (b *Body) Forward(length int64) (err error) {
	switch length {
	case message.Chunked:
		err = b.chunks()
	case message.UntilClose:
		err = b.untilClose()
	default:
		err = b.content(length)
	}
	if err != nil {
		return errors.Join(err, b.flush())
	}
	if b.Consumed != nil {
		b.Consumed()
	}
	return b.flush()
}

func (b *Body) flush() error {
	if len(b.Out) == 0 {
		return nil
	}
	_, err := b.Dst.Write(b.Out)
	if b.Out = b.Out[:0]; err != nil {
		return &wire.WriteError{Err: err}
	}
	return nil
}

// fill writes what is pending and waits for more of a body that is not complete.
func (b *Body) fill() error {
	if err := b.flush(); err != nil {
		return err
	}
	err := b.Src.Fill()
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// take moves up to limit buffered bytes to Out.
func (b *Body) take(limit int64) int64 {
	data := b.Src.Buffered()
	data = data[:min(int64(len(data)), limit)]
	b.Out = append(b.Out, data...)
	b.Src.Discard(len(data))
	b.Meter.Moved(len(data))
	return int64(len(data))
}

// content forwards n bytes, and leaves the last of them in Out.
func (b *Body) content(n int64) error {
	for n -= b.take(n); n > 0; n -= b.take(n) {
		if bulk := n - wire.BufferSize; bulk > 0 {
			if err := b.flush(); err != nil {
				return err
			}
			if err := wire.Copy(b.Dst, b.Src, bulk, b.Meter); err != nil {
				return err
			}
			n -= bulk
		} else if err := b.fill(); err != nil {
			return err
		}
	}
	return nil
}

func (b *Body) untilClose() error {
	for {
		if n := int64(len(b.Src.Buffered())); n > 0 {
			b.beginChunk(n)
			b.take(n)
			b.endLine()
		}
		if err := b.flush(); err != nil {
			return err
		}
		if err := b.Src.Fill(); errors.Is(err, io.EOF) {
			b.beginChunk(0)
			b.endLine()
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (b *Body) beginChunk(size int64) {
	if b.Chunked {
		b.Out = append(strconv.AppendInt(b.Out, size, 16), "\r\n"...)
	}
}

func (b *Body) endLine() {
	if b.Chunked {
		b.Out = append(b.Out, "\r\n"...)
	}
}

// chunks writes each size in the standard form and drops extensions, so the next hop cannot read the framing differently.
func (b *Body) chunks() error {
	for {
		line, err := b.line()
		if err != nil {
			return err
		}
		digits, _, _ := strings.Cut(line, ";")
		size, err := strconv.ParseUint(strings.TrimRight(digits, " \t"), 16, 62)
		if err != nil {
			return ErrFraming
		}
		if size == 0 {
			return b.trailer()
		}
		n := int64(size)
		b.beginChunk(n)
		if err := b.content(n); err != nil {
			return err
		}
		if line, err = b.line(); err != nil {
			return err
		} else if line != "" {
			return ErrFraming
		}
		b.endLine()
	}
}

func (b *Body) trailer() error {
	var text strings.Builder
	for {
		line, err := b.line()
		switch {
		case err != nil:
			return err
		case text.Len()+len(line) > maxTrailer:
			return ErrTooLarge
		case line != "":
			text.WriteString(line + "\n")
			continue
		}
		t := dropInvalid
		if b.Strict {
			t = rejectInvalid
		}
		fields, err := parseFields(nil, text.String(), t)
		if err != nil {
			return err
		}
		b.beginChunk(0)
		for _, f := range fields {
			if b.Chunked && f.Kind == message.EndToEnd {
				b.Out = f.Append(b.Out)
			}
		}
		b.endLine()
		return nil
	}
}

// line reads one line of chunk framing.
func (b *Body) line() (string, error) {
	for {
		data := b.Src.Buffered()
		if i := bytes.IndexByte(data[:min(len(data), maxLine)], '\n'); i >= 0 {
			line, crlf := strings.CutSuffix(string(data[:i]), "\r")
			b.Src.Discard(i + 1)
			if b.Strict && !crlf || !safe(line) {
				return "", ErrFraming
			}
			return line, nil
		}
		if len(data) >= maxLine {
			return "", ErrFraming
		}
		if err := b.fill(); err != nil {
			return "", err
		}
	}
}
