package responsebody

import (
	"errors"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

const blockSize = 32 << 10

// block is a piece of a body. Its field charged says that the block counts against the Store's
// memory.
type block struct {
	content []byte
	charged bool
}

var freeBlocks = sync.Pool{New: func() any { return &block{content: make([]byte, 0, blockSize)} }}

var errAbandoned = errors.New("the body was not read to its end")

// Source is a response whose body is to be held.
type Source struct {
	Response *message.Response
	// Began is when the head of the response arrived.
	Began time.Time
	// Peeked is how many bytes of the body have already arrived since Began.
	Peeked    int64
	Principal string
	Client    message.Client
	// Interrupt makes a running Stream of the body fail. It must not block.
	Interrupt func()
}

// Held is a response body that is read into memory in the background while it is held back from the
// client. Once the hold is over, the body is read only as fast as it is streamed. Held implements
// message.Body, and any goroutine may call its other methods.
type Held struct {
	store  *Store
	source Source
	body   message.Body
	// over is closed when the body is no longer held back from the client.
	over chan struct{}

	mu      sync.Mutex
	changed sync.Cond
	queue   []*block
	meter   Meter
	// released says that the body is no longer held back from the client.
	released bool
	// closed says that the body was closed, so that its rest is not wanted.
	closed bool
	// ended says that reading from the source has ended, with the error in err.
	ended bool
	err   error
	// complete says that the source has delivered all content, and the trailer.
	complete bool
	trailer  []message.Field
}

// Hold replaces the body of the response with a Held, and begins to read the body in the
// background.
func (s *Store) Hold(from Source) *Held {
	h := &Held{
		store:  s,
		source: from,
		body:   from.Response.Body,
		over:   make(chan struct{}),
		meter:  NewMeter(from.Response.Length, from.Began),
	}
	h.changed.L = &h.mu
	from.Response.Body = h
	go h.read()
	return h
}

func (h *Held) read() {
	err := errAbandoned
	defer func() { h.end(err) }()
	defer failure.Recover(h.store.log, "reading a response")
	err = h.body.Stream((*filler)(h))
}

func (h *Held) end(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ended = true
	h.err = err
	h.releaseLocked()
	h.changed.Broadcast()
}

// Over returns a channel that is closed when the body has ended, has no more room, or was released.
func (h *Held) Over() <-chan struct{} { return h.over }

// Release ends the hold, after which the body is read only as fast as it is streamed.
func (h *Held) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseLocked()
}

func (h *Held) releaseLocked() {
	if !h.released {
		h.released = true
		close(h.over)
	}
}

// Err returns why the body has broken off, or nil if it has not so far.
func (h *Held) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}

// IsComplete reports whether all of the body has arrived.
func (h *Held) IsComplete() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.complete
}

// Transfer returns how much of the body has arrived so far, and how fast.
func (h *Held) Transfer() quality.Transfer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.meter.Transfer(h.store.clock.Now())
}

// Peek implements message.Body. It does not wait for content, because the caller has already waited
// during the hold.
func (h *Held) Peek(limit int, _ time.Duration) message.Prefix {
	h.mu.Lock()
	defer h.mu.Unlock()

	var content []byte
	for _, b := range h.queue {
		if len(content) >= limit {
			return message.Prefix{Content: content}
		}
		content = append(content, b.content...)
	}
	return message.Prefix{Content: content, Complete: h.complete, Abrupt: message.IsAbruptEnd(h.trailer), Err: h.err}
}

// Stream implements message.Body.
func (h *Held) Stream(sink message.Sink) error {
	h.Release()
	// The first step does not block, because the response's head must not wait for the first
	// content.
	for next := h.take(); ; next = h.await() {
		if b := next.block; b != nil {
			sink.Begin(int64(len(b.content)))
			sink.Append(b.content)
			h.recycle(b)
		}

		if next.last && next.err == nil {
			sink.End(h.trailer)
		}
		if err := errors.Join(next.err, sink.Flush()); err != nil || next.last {
			return err
		}
	}
}

// piece is the next block of a body, if there is one. Its field last says that no further block
// follows, and err is then the error with which the body ended, if any.
type piece struct {
	block *block
	last  bool
	err   error
}

func (h *Held) take() piece {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.takeLocked()
}

func (h *Held) await() piece {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.queue) == 0 && !h.ended {
		h.changed.Wait()
	}
	return h.takeLocked()
}

func (h *Held) takeLocked() (next piece) {
	if len(h.queue) > 0 {
		next.block = h.queue[0]
		h.queue[0] = nil
		h.queue = h.queue[1:]
	}

	if len(h.queue) == 0 {
		next.last = h.ended || h.complete
		next.err = h.err
		h.changed.Broadcast()
	}
	return next
}

func (h *Held) recycle(b *block) {
	if b.charged {
		h.store.memory.Of(h.source.Principal).Release(blockSize)
	}
	*b = block{content: b.content[:0]}
	freeBlocks.Put(b)
}

// Close implements message.Body.
func (h *Held) Close() {
	h.stopReading()
	h.body.Close()
}

func (h *Held) stopReading() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.closed = true
	h.changed.Broadcast()
	if !h.complete && !h.ended {
		h.source.Interrupt()
	}

	for !h.ended {
		h.changed.Wait()
	}
	for _, b := range h.queue {
		h.recycle(b)
	}
	h.queue = nil
}

// Detach closes the source of a complete body, which then lives on in memory until it is closed.
func (h *Held) Detach() {
	h.mu.Lock()
	for !h.ended {
		h.changed.Wait()
	}
	h.mu.Unlock()

	h.body.Close()
	h.body = &message.Buffer{}
}

// filler is the view of a Held as a message.Sink, into which the source streams its body.
type filler Held

// Begin implements message.Sink.
func (*filler) Begin(int64) {}

// Append implements message.Sink.
func (f *filler) Append(content []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.meter.done.Size < f.source.Peeked {
		// These bytes had arrived before the hold, so they do not show that the body is still
		// arriving.
		f.meter.done.Size += int64(len(content))
	} else {
		f.meter.Arrived(len(content), f.store.clock.Now())
	}

	for len(content) > 0 {
		b := f.openBlockLocked()
		n := min(len(content), blockSize-len(b.content))
		b.content = append(b.content, content[:n]...)
		content = content[n:]
	}
}

// openBlockLocked returns a block with room for more content. If no more of the body may be kept in
// memory, the hold ends, and the next Flush waits for the receiver.
func (f *filler) openBlockLocked() *block {
	if n := len(f.queue); n > 0 && len(f.queue[n-1].content) < blockSize {
		return f.queue[n-1]
	}

	b, _ := freeBlocks.Get().(*block)
	b.charged = !f.released && len(f.queue) < MaxSize/blockSize && f.store.memory.Of(f.source.Principal).Take(blockSize)
	if !b.charged {
		(*Held)(f).releaseLocked()
	}
	f.queue = append(f.queue, b)
	return b
}

// End implements message.Sink.
func (f *filler) End(trailer []message.Field) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.complete = true
	f.trailer = trailer
}

// Flush implements message.Sink.
func (f *filler) Flush() error {
	f.source.Client.Touch()
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.complete {
		return nil
	}

	f.changed.Broadcast()
	for f.released && len(f.queue) > 0 && !f.closed {
		f.changed.Wait()
	}

	if f.closed {
		return errAbandoned
	}
	f.meter.Await(f.store.clock.Now())
	return nil
}
