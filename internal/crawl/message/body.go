package message

import "time"

// Body is the content of a message, without the framing of any protocol.
type Body interface {
	// Peek buffers the body until it is complete, limit bytes have arrived or wait has passed. It consumes nothing, and a second call
	// returns the same at once.
	Peek(limit int, wait time.Duration) Prefix
	// Stream writes all of the body to sink, and flushes what has arrived before it waits for more.
	Stream(sink Sink) error
	// Close gives up what has not been read. It makes a running Stream return.
	Close()
}

// Rewinder is a Body that keeps its beginning while it is streamed.
type Rewinder interface {
	// Rewind follows Close, once Stream has returned. It reports whether the next Stream will write all of the body.
	Rewind() bool
}

// Prefix is the beginning of a body.
type Prefix struct {
	// Content is valid until the body is streamed or closed.
	Content  []byte
	Complete bool
	// Err is set if the body has broken off.
	Err error
}

// Sink receives one body. Only Flush blocks.
type Sink interface {
	// Begin says that the next n bytes belong together, so that they can keep their framing. n is positive.
	Begin(n int64)
	// Append takes a copy of content.
	Append(content []byte)
	// End completes the body.
	End(trailer []Field)
	Flush() error
}

// SinkWrapper is a Sink that only watches a body on its way to another.
type SinkWrapper interface {
	Unwrap() Sink
}

// Buffer is a body in memory, which can be streamed any number of times. It is also the Sink that fills it.
type Buffer struct {
	Content []byte
	Trailer []Field
}

// Peek implements Body.
func (b *Buffer) Peek(int, time.Duration) Prefix { return Prefix{Content: b.Content, Complete: true} }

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
