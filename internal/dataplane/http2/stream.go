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
	// changed is signalled for whatever a goroutine of the stream can wait for.
	changed sync.Cond
	// err is set once the stream has been reset, or its connection has ended. cancel, unless it is nil, is called then.
	err    error
	cancel context.CancelFunc

	// head is the peer's. interim has the 1xx responses that have not been taken, and interims counts all. pushes counts the promises.
	head     message.Head
	interim  []message.Head
	interims int
	pushes   int
	// headOnly says that the request is a HEAD.
	headOnly bool
	in       inbox
	window   receiveWindow
	// linger is nil unless the stream waits only for the rest of a request that has its response.
	linger *time.Timer
	// charged is what the stream has taken from Conn.memory.
	charged int
	// opened is when a client has opened the stream. hasty says that the client has reset it without waiting for a response.
	opened time.Time
	hasty  bool

	// sentBytes counts the content that we have sent. watcher, unless it is nil, is told when sendWindow allows more.
	sendWindow, sentBytes int64
	watcher               message.WindowWatcher
	// blocked says that the stream is in output.blocked, headSent that we have begun our half, and sent that we have ended it.
	blocked, headSent, sent bool
}

func (c *Conn) open(s *Stream, id uint32) {
	s.conn = c
	s.id = id
	s.changed.L = &c.mu
	s.sendWindow = c.peer.window
	s.window = receiveWindow{size: freeBacklog, left: c.streamWindow}
	c.streams[id] = s
}

// end ends the peer's half. It reports false if the body is shorter than announced.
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

// endSending follows the frame that ends our half.
func (s *Stream) endSending() {
	s.sent = true
	if s.in.ended {
		s.closeLocked()
	}
}

// isAnswered reports whether the peer has sent a head.
func (s *Stream) isAnswered() bool { return s.in.begun || s.interims > 0 }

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

// writeReset allows for what the peer may have sent already, which is a head, window bytes and a trailer.
func (c *Conn) writeReset(id uint32, code framing.ErrCode, window int64) {
	_ = c.out.frames.WriteRSTStream(id, code) // it fails only for the ID 0
	c.discardable += window
	c.discardableBlocks += 2
	c.recentResets = append(c.recentResets, id)
	c.recentResets = c.recentResets[max(len(c.recentResets)-2*maxStreams, 0):]
}

// alarm wakes a goroutine that waits for a condition. The mutex of that guards it.
type alarm struct {
	timer *time.Timer
	rung  bool
}

func newAlarm(after time.Duration, cond *sync.Cond) *alarm {
	a := &alarm{}
	a.timer = time.AfterFunc(after, func() {
		cond.L.Lock()
		defer cond.L.Unlock()
		a.rung = true
		cond.Broadcast()
	})
	return a
}
