package message

import "time"

// Body is the content of a message, without the framing of any protocol.
type Body interface {
	// Peek buffers the body until it is complete, limit bytes have arrived or wait has passed. It
	// consumes nothing, and a second call returns the same Prefix at once.
	Peek(limit int, wait time.Duration) Prefix
	// Stream writes all of the body to sink, and flushes what has arrived before it waits for more.
	Stream(sink Sink) error
	// Close discards the unread part of the body. It makes a running Stream return.
	Close()
}

// Rewinder is a Body that keeps its beginning while it is streamed, so that it can be sent again.
type Rewinder interface {
	// Rewind is called after Close, once Stream has returned. It reports whether the next Stream
	// will write the whole body.
	Rewind() bool
}

// Prefix is the beginning of a body.
type Prefix struct {
	// Content is valid until the body is streamed or closed.
	Content  []byte
	Complete bool
	// Abrupt says that a complete body has ended as AbruptEnd describes.
	Abrupt bool
	// Err is set if reading the body has failed before its end.
	Err error
}

// AbruptEnd returns the trailer of a body that has ended with its TLS connection, without the alert
// close_notify. Such a body may have been cut, but many servers never send the alert (RFC 9112,
// section 9.8). The trailer is never forwarded as a field.
func AbruptEnd() []Field { return []Field{{Kind: HopByHop}} }

// IsAbruptEnd reports whether trailer has come from AbruptEnd. No field that was received lacks a name.
func IsAbruptEnd(trailer []Field) bool { return len(trailer) == 1 && trailer[0].Name == "" }

// Sink receives one body. Only Flush blocks.
type Sink interface {
	// Begin says that the next n bytes belong together, such as one chunk, so that the Sink can
	// keep their framing. n is positive.
	Begin(n int64)
	// Append adds a copy of content to the body.
	Append(content []byte)
	// End completes the body.
	End(trailer []Field)
	Flush() error
}

// SinkWrapper is a Sink that only observes a body and passes it on to another Sink.
type SinkWrapper interface {
	Unwrap() Sink
}

// Buffer is a body in memory, which can be streamed any number of times. It is also the Sink that
// fills it.
type Buffer struct {
	Content []byte
	Trailer []Field
}

// Peek implements Body.
func (b *Buffer) Peek(int, time.Duration) Prefix {
	return Prefix{Content: b.Content, Complete: true, Abrupt: IsAbruptEnd(b.Trailer)}
}

// Stream implements Body.
func (b *Buffer) Stream(sink Sink) error {
	if len(b.Content) > 0 {
		sink.Begin(int64(len(b.Content)))
		sink.Append(b.Content)
	}
	sink.End(b.Trailer)
	return sink.Flush()
}

// Close implements Body.
func (b *Buffer) Close() {}

// Begin implements Sink.
func (b *Buffer) Begin(int64) {}

// Append implements Sink.
func (b *Buffer) Append(content []byte) { b.Content = append(b.Content, content...) }

// End implements Sink.
func (b *Buffer) End(trailer []Field) { b.Trailer = trailer }

// Flush implements Sink.
func (b *Buffer) Flush() error { return nil }
