package http2

import (
	"cmp"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// errAbandoned is what a body returns once it has been closed. It wraps a deadline error, so that
// the body's sender is not blamed for it.
var errAbandoned = fmt.Errorf("the body was closed: %w", os.ErrDeadlineExceeded)

// chunk is a piece of a body.
type chunk struct {
	content []byte
	next    *chunk
}

var chunks = sync.Pool{New: func() any { return &chunk{content: make([]byte, 0, wire.BufferSize)} }}

func (c *chunk) recycle() {
	*c = chunk{content: c.content[:0]}
	chunks.Put(c)
}

// inbox holds the part of a body that has arrived but has not been read.
type inbox struct {
	// headArrived says that the message's head has arrived.
	headArrived bool
	// ended says that the whole body has arrived.
	ended bool
	// abandoned says that nobody reads the body any more.
	abandoned bool
	// interrupted says that reading of the body is suspended for now.
	interrupted bool
	// missing is what is left of the announced length, or negative if the length is not checked.
	missing int64
	// received counts all bytes of content that have arrived.
	received int64
	first    *chunk
	last     *chunk
	size     int
	trailer  []message.Field
}

// add stores content, or reports false if content exceeds the announced length. None of the content
// is kept in that case, so it cannot be read as another request.
func (in *inbox) add(content []byte) bool {
	if in.missing >= 0 {
		in.missing -= int64(len(content))
		if in.missing < 0 {
			return false
		}
	}

	in.received += int64(len(content))
	in.store(content)
	return true
}

func (in *inbox) store(content []byte) {
	for len(content) > 0 && !in.abandoned {
		if in.last == nil || len(in.last.content) == cap(in.last.content) {
			in.grow()
		}
		n := min(len(content), cap(in.last.content)-len(in.last.content))
		in.last.content = append(in.last.content, content[:n]...)
		in.size += n
		content = content[n:]
	}
}

func (in *inbox) grow() {
	c, _ := chunks.Get().(*chunk)
	if in.last == nil {
		in.first = c
	} else {
		in.last.next = c
	}
	in.last = c
}

// pop removes and returns the first chunk, or nil if the inbox is empty.
func (in *inbox) pop() *chunk {
	c := in.first
	if c == nil {
		return nil
	}

	in.first = c.next
	if in.first == nil {
		in.last = nil
	}
	in.size -= len(c.content)
	return c
}

// abandon drops the buffered content, and makes the inbox drop all content that arrives later.
func (in *inbox) abandon() {
	in.abandoned = true
	for c := in.pop(); c != nil; c = in.pop() {
		c.recycle()
	}
}

// discardLocked drops the buffered part of the stream's body, and any part that arrives later.
func (s *Stream) discardLocked() {
	s.in.abandon()
	s.releaseLocked(0)
	s.changed.Broadcast()
}

// arrival is the next part of a body. It is zero if nothing has arrived.
type arrival struct {
	// chunk is the content that has arrived, or nil. The caller that receives a chunk must recycle it.
	chunk *chunk
	// complete says that the body ends after chunk.
	complete bool
	err      error
}

const forever = -1

// receive waits for the next part of the body. It waits for at most patience, or without a limit if
// patience is the constant forever.
func (s *Stream) receive(patience time.Duration) arrival {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()

	var timeout *alarm
	for s.in.size == 0 && !s.in.ended && !s.in.abandoned && !s.in.interrupted && s.err == nil {
		if patience == 0 || timeout != nil && timeout.fired {
			return arrival{}
		}
		if patience != forever && timeout == nil {
			timeout = newAlarm(patience, &s.changed)
			defer timeout.timer.Stop() //nolint:gocritic // it is set once
		}
		s.changed.Wait()
	}

	if s.in.abandoned || s.in.interrupted {
		return arrival{err: cmp.Or(s.err, errAbandoned)}
	}

	a := arrival{chunk: s.in.pop()}
	if a.chunk == nil && !s.in.ended {
		return arrival{err: s.err}
	}

	a.complete = s.in.ended && s.in.size == 0
	if a.chunk != nil {
		s.releaseLocked(int64(len(a.chunk.content)))
		s.conn.consumed.Broadcast()
	}
	return a
}

// body reads the message body that arrives on a stream. It has the methods Peek and Stream of
// message.Body.
type body struct {
	stream *Stream
	// meter, unless it is nil, counts the content.
	meter wire.Meter
	// prefix is the result of Peek. Its content is stored in peeked.
	prefix message.Prefix
	// peeked holds the content that Peek has buffered. It is nil before Peek is called, and again
	// once Stream has been called.
	peeked *[]byte
}

// Peek buffers the beginning of the body and returns it, as message.Body describes.
func (b *body) Peek(limit int, wait time.Duration) message.Prefix {
	if b.peeked != nil {
		return b.prefix
	}

	b.peeked = takeBuffer()
	for deadline := wire.Deadline(wait); !b.prefix.Complete && b.prefix.Err == nil && len(*b.peeked) < limit; {
		a := b.receive(max(time.Until(deadline), 0))
		if a == (arrival{}) {
			break
		}

		if a.chunk != nil {
			*b.peeked = append(*b.peeked, a.chunk.content...)
			a.chunk.recycle()
		}
		b.prefix = message.Prefix{Content: *b.peeked, Complete: a.complete, Err: a.err}
	}
	return b.prefix
}

func (b *body) receive(patience time.Duration) arrival {
	a := b.stream.receive(patience)
	if a.chunk != nil && b.meter != nil {
		b.meter.Moved(len(a.chunk.content))
	}
	return a
}

// Stream writes the body to sink, as message.Body describes.
func (b *body) Stream(sink message.Sink) error {
	unflushed := write(sink, b.prefix.Content)
	recycle(b.peeked)
	b.peeked = nil
	b.prefix.Content = nil

	for a := (arrival{complete: b.prefix.Complete}); !a.complete; {
		a = arrival{}
		if unflushed < writeBacklog {
			a = b.receive(0)
		}

		if a.chunk == nil && !a.complete {
			if err := sink.Flush(); err != nil {
				return err
			}
			unflushed = 0
			a = b.receive(forever)
		}

		if a.err != nil {
			return a.err
		}

		if a.chunk != nil {
			unflushed += write(sink, a.chunk.content)
			a.chunk.recycle()
		}
	}

	sink.End(b.stream.in.trailer)
	return sink.Flush()
}

func write(sink message.Sink, content []byte) int {
	if len(content) > 0 {
		sink.Begin(int64(len(content)))
		sink.Append(content)
	}
	return len(content)
}
