package http2

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// receiveWindow is what the peer may still send on a connection or a stream.
type receiveWindow struct {
	// size is the full size of the window, to which a WINDOW_UPDATE restores it.
	size int64
	// left is the remaining window, as the peer knows it.
	left int64
	// held counts the bytes that have arrived and have not been consumed.
	held int64
}

// take subtracts n received bytes from the window, and reports whether the window allowed that many.
func (w *receiveWindow) take(n int64) bool {
	w.left -= n
	w.held += n
	return w.left >= 0
}

// release frees n bytes, and returns the increment for a WINDOW_UPDATE. The increment is 0 until
// half of the window is free. The window's size is then raised to least, if it is smaller.
func (w *receiveWindow) release(n, least int64) uint32 {
	w.held -= n
	if w.size-w.left-w.held < w.size/2 {
		return 0
	}
	w.size = max(w.size, least)
	increment := w.size - w.left - w.held
	w.left += increment
	return uint32(increment) //nolint:gosec // a window has 31 bits
}

// releaseLocked is called after n bytes of the stream have been consumed. It lets the peer send
// more, and gives back the memory that s needs no longer.
func (s *Stream) releaseLocked(n int64) {
	c, receiving := s.conn, s.isOpen() && !s.in.ended
	if increment := s.window.release(n, 0); increment > 0 && receiving {
		_ = c.out.frames.WriteWindowUpdate(s.id, increment)
		c.flushLocked()
	}

	needed := s.in.size
	if receiving && !s.in.abandoned {
		needed = max(needed, int(s.window.size))
	}

	excess := max(s.charged-max(needed-freeBacklog, 0), 0)
	s.charged -= excess
	c.memory.Release(excess)
}

// grantLocked lets the peer send n more bytes at once.
func (s *Stream) grantLocked(n int64) {
	s.window.left += n
	_ = s.conn.out.frames.WriteWindowUpdate(s.id, uint32(n)) //nolint:gosec // a window has 31 bits
	s.conn.flushLocked()
}

// Watch implements message.Window.
func (x *Exchange) Watch(w message.WindowWatcher) {
	x.stream.conn.mu.Lock()
	defer x.stream.conn.mu.Unlock()
	x.stream.watcher = w
	x.stream.changeSendWindow(0)
}

// changeSendWindow adjusts the stream's send window, and reports false if the window has become too
// large. The caller holds the mutex.
func (s *Stream) changeSendWindow(by int64) bool {
	s.sendWindow += by
	s.changed.Broadcast()
	if s.sendWindow > maxWindow {
		return false
	}
	if s.watcher != nil {
		s.watcher.Granted(s.sentBytes + s.sendWindow)
	}
	return true
}

// Granted implements message.WindowWatcher. The site gets the window that the client has granted,
// as through a tunnel. A download is then as fast as its client allows, and a download that the
// client pauses stops at the site.
func (x *Call) Granted(total int64) {
	c, s := x.client, &x.own
	c.mu.Lock()
	defer c.mu.Unlock()

	increment := total - s.in.received - s.window.left
	if increment < defaultFrameSize || !s.isOpen() || s.in.ended {
		return
	}
	s.grantLocked(increment)
	c.leastWindow = max(c.leastWindow, s.window.left)
}

// takeContent widens the window of a large upload once, so that it covers the round trip to a
// distant client. The memory for all of the window is reserved, so the reader never has to wait for
// a stream's consumer.
func (s *Server) takeContent(stream *Stream) {
	in := &stream.in
	if in.received < freeBacklog/4 || in.ended || in.abandoned || stream.charged > 0 {
		return
	}

	size := min(int64(s.o.RoundTrip/time.Millisecond)*uploadPerMillisecond, maxBacklog)
	if in.missing >= 0 {
		size = min(size, in.missing+int64(in.size))
	}
	if size <= stream.window.size {
		return
	}

	stream.charged = s.memory.TakeUpTo(int(size - stream.window.size))
	if stream.charged > 0 {
		stream.window.size += int64(stream.charged)
		stream.grantLocked(int64(stream.charged))
	}
}

// takeContent blocks the reader while s holds too much unread content. The windows that clients
// grant are too large to bound memory, so the site must be slowed down by not reading the socket.
// That also stalls the client's other streams, so s may hold more while another stream waits for
// data.
func (c *Client) takeContent(s *Stream) {
	for s.isOpen() && s.in.size > freeBacklog+s.charged {
		excess := s.in.size - freeBacklog - s.charged
		if s.in.size <= maxBacklog && c.hasStreamAwaitingData() && c.memory.Take(excess) {
			s.charged += excess
			return
		}

		if c.out.size() > 0 {
			c.flushLocked()
		}
		c.consumed.Wait()
	}
}

func (c *Client) hasStreamAwaitingData() bool {
	for _, s := range c.streams {
		if !s.in.ended && s.in.size <= freeBacklog/2 {
			return true
		}
	}
	return false
}

// isCongested reports whether a stream holds so much unread content that it slows the site down.
func (c *Client) isCongested() bool {
	for _, s := range c.streams {
		if s.in.size > freeBacklog {
			return true
		}
	}
	return false
}
