package http2

import (
	"context"
	"sync"
	"time"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Stream is one request with its response.
type Stream struct {
	conn *Conn
	id   uint32
	// changed is signalled on every change that a goroutine of the stream may be waiting for.
	changed sync.Cond
	// err is set once the stream has been reset, or its connection has ended.
	err error
	// cancel, unless it is nil, is called when err is set.
	cancel context.CancelFunc

	// head is the head of the message that the peer has sent.
	head message.Head
	// interim has the 1xx responses that have not been passed on yet.
	interim []message.Head
	// interims counts all 1xx responses that have arrived.
	interims int
	// pushes counts the PUSH_PROMISE frames on the stream.
	pushes int
	// headOnly says that the request is a HEAD.
	headOnly bool
	in       inbox
	window   receiveWindow
	// linger is the timer that resets the stream. It is nil unless the response is complete and the
	// stream waits only for the rest of the request.
	linger *time.Timer
	// charged is how many bytes the stream has reserved in its connection's memory budget, Conn.memory.
	charged int
	// opened is when a client has opened the stream.
	opened time.Time
	// resetEarly says that the client has reset the stream without waiting for a response.
	resetEarly bool

	sendWindow int64
	// sentBytes counts the content that we have sent.
	sentBytes int64
	// watcher, unless it is nil, is told when sendWindow allows more content.
	watcher message.WindowWatcher
	// blocked says that the stream is in the list output.blocked, because it waits for room to send.
	blocked bool
	// headSent says that we have begun to send our half of the stream.
	headSent bool
	// sent says that we have ended our half of the stream.
	sent bool
}

func (c *Conn) open(s *Stream, id uint32) {
	s.conn = c
	s.id = id
	s.changed.L = &c.mu
	s.sendWindow = c.peer.window
	s.window = receiveWindow{size: freeBacklog, left: c.streamWindow}
	c.streams[id] = s
}

// end ends the peer's half of the stream. It reports false if the body is shorter than announced.
func (s *Stream) end(trailer []message.Field) bool {
	if s.in.missing > 0 {
		return false
	}

	s.in.ended = true
	s.in.trailer = trailer
	s.changed.Broadcast()
	if s.sent {
		s.closeLocked()
	}
	return true
}

// endSending is called after writing the frame that ends our half of the stream.
func (s *Stream) endSending() {
	s.sent = true
	if s.in.ended {
		s.closeLocked()
	}
}

// isAnswered reports whether the peer has sent a head on the stream, whether interim (1xx) or final.
func (s *Stream) isAnswered() bool { return s.in.headArrived || s.interims > 0 }

func (s *Stream) isOpen() bool { return s.conn.streams[s.id] == s }

func (s *Stream) closeLocked() {
	c := s.conn
	delete(c.streams, s.id)
	if s.linger != nil {
		s.linger.Stop()
	}
	c.consumed.Broadcast()
	if c.draining {
		c.drainLocked()
	}
}

// failLocked closes the stream. A body that has arrived whole can still be read.
func (s *Stream) failLocked(err error) {
	s.err = err
	s.changed.Broadcast()
	if s.cancel != nil {
		s.cancel()
	}
	s.closeLocked()
}

// resetLocked tells the peer that the stream has ended, unless it is closed already.
func (s *Stream) resetLocked(code framing.ErrCode, why error) {
	if s.isOpen() {
		s.conn.writeReset(s.id, code, max(s.window.left, 0))
		s.conn.flushLocked()
		s.failLocked(why)
	}
}

// writeReset writes RST_STREAM. It makes allowance for what the peer may have sent on the stream
// already: a head, up to window bytes of content, and a trailer.
func (c *Conn) writeReset(id uint32, code framing.ErrCode, window int64) {
	_ = c.out.frames.WriteRSTStream(id, code) // it fails only for the ID 0
	c.discardable += window
	c.discardableBlocks += 2
	c.recentResets = append(c.recentResets, id)
	c.recentResets = c.recentResets[max(len(c.recentResets)-2*maxStreams, 0):]
}

// alarm is a timeout that wakes a goroutine that waits on a sync.Cond. It is guarded by cond.L.
type alarm struct {
	timer *time.Timer
	fired bool
}

func newAlarm(after time.Duration, cond *sync.Cond) *alarm {
	a := &alarm{}
	a.timer = time.AfterFunc(after, func() {
		cond.L.Lock()
		defer cond.L.Unlock()
		a.fired = true
		cond.Broadcast()
	})
	return a
}
