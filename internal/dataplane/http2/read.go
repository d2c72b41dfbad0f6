package http2

import (
	"errors"
	"io"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// socketReader waits for data without holding a buffer.
type socketReader struct{ *wire.Conn }

func (r socketReader) Read(p []byte) (int, error) {
	if len(r.Buffered()) == 0 {
		if err := r.Fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.Buffered())
	r.Discard(n)
	return n, nil
}

func (c *Conn) interruptReader() { _ = c.socket.SetReadDeadline(wire.Deadline(0)) }

// read handles frames until the connection has ended, and returns the reason.
func (c *Conn) read() error {
	for {
		f, err := c.frames.ReadFrame()
		if err := c.take(f, err); err != nil {
			return err
		}
	}
}

// take handles the frame or the error that Framer.ReadFrame has returned. It returns an error once
// the connection has ended.
func (c *Conn) take(f framing.Frame, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.err != nil {
		return c.err
	}

	c.received++
	c.role.noteTraffic()
	if err == nil {
		err = c.dispatch(f)
	}
	if err == nil && c.out.size() > maxPending {
		err = violation{framing.ErrCodeEnhanceYourCalm, "it does not read"}
	}

	if err != nil {
		c.fail(explain(err))
	} else if c.out.size() > 0 {
		c.flushLocked()
	}
	return c.err
}

// explain converts the errors of the Framer to this package's errors.
func explain(err error) error {
	if ofStream, is := errors.AsType[framing.StreamError](err); is {
		// A stream error ends the whole connection, because the Framer may have skipped header
		// fields that later fields refer to.
		return violation{ofStream.Code, "an invalid frame"}
	}
	if code, is := errors.AsType[framing.ConnectionError](err); is {
		return violation{framing.ErrCode(code), "an invalid frame"}
	}

	switch {
	case errors.Is(err, framing.ErrFrameTooLarge):
		return violation{framing.ErrCodeFrameSize, "a frame is too large"}
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

func (c *Conn) fail(err error) {
	if v, is := errors.AsType[violation](err); is {
		_ = c.out.frames.WriteGoAway(c.lastAccepted, v.code, []byte(v.what))
	} else if wire.IsTimeout(err) {
		// The connection is closed because it is idle. GOAWAY tells the client that it may repeat a
		// request that was already on its way.
		_ = c.out.frames.WriteGoAway(c.lastAccepted, framing.ErrCodeNo, nil)
	}
	c.endLocked(err)
}

// reject resets a stream on which the peer has broken the protocol.
func (c *Conn) reject(id uint32, code framing.ErrCode) error {
	if s := c.streams[id]; s != nil {
		s.resetLocked(code, ErrProtocol)
	} else {
		c.writeReset(id, code, c.streamWindow)
	}
	return c.spend(resetCost)
}

func (c *Conn) spend(cost int) error {
	if !c.overhead.spend(cost) {
		return errFlood
	}
	return nil
}

// dropBlock discards a block of fields for a stream that is closed.
func (c *Conn) dropBlock() error {
	if c.discardableBlocks == 0 {
		return c.spend(resetCost)
	}
	c.discardableBlocks--
	return nil
}

// dropData discards DATA for a stream that is closed. It reports whether the peer may have sent the
// frame before it knew that the stream was closed.
func (c *Conn) dropData(f *framing.DataFrame) bool {
	if int64(f.Length) > c.discardable {
		return false
	}
	c.discardable -= int64(f.Length)
	return true
}

func (c *Conn) dispatch(f framing.Frame) error {
	if settings, is := f.(*framing.SettingsFrame); !c.peer.known && (!is || settings.IsAck()) {
		return protocolError("the first frame is not SETTINGS")
	}
	if err := c.role.observe(f); err != nil {
		return err
	}

	switch f := f.(type) {
	case *framing.DataFrame:
		return c.takeData(f)
	case *framing.HeadersFrame:
		c.fields.begin(headerBlock{
			id:          f.StreamID,
			last:        f.StreamEnded(),
			hasPriority: f.HasPriority(),
			priority:    f.Priority,
		})
		return c.takeFragment(f.HeaderBlockFragment(), f.HeadersEnded())
	case *framing.PushPromiseFrame:
		c.fields.begin(headerBlock{id: f.PromiseID, promised: true})
		return c.takeFragment(f.HeaderBlockFragment(), f.HeadersEnded())
	case *framing.ContinuationFrame:
		return c.takeFragment(f.HeaderBlockFragment(), f.HeadersEnded())
	case *framing.RSTStreamFrame:
		return c.takeReset(f)
	case *framing.WindowUpdateFrame:
		return c.takeWindowUpdate(f)
	}

	if err := c.spend(1 + int(f.Header().Length)/bytesPerUnit); err != nil {
		return err
	}

	switch f := f.(type) {
	case *framing.SettingsFrame:
		return c.takeSettings(f)
	case *framing.PingFrame:
		if !f.IsAck() {
			return c.out.frames.WritePing(true, f.Data)
		}
	case *framing.PriorityFrame:
		if f.StreamDep == f.StreamID {
			return protocolError("a stream depends on itself")
		}
	}
	return nil
}

func (c *Conn) takeFragment(fragment []byte, complete bool) error {
	if err := c.fields.decode(fragment, complete); err != nil || !complete {
		return err
	}

	block := &c.fields.block
	defer c.fields.release()

	s := c.streams[block.id]
	switch {
	case block.promised:
		// Cancel the push. A client that allows pushes then simply requests the resource itself.
		c.writeReset(block.id, framing.ErrCodeCancel, c.streamWindow)
		return nil
	case s == nil || !s.in.headArrived:
		return c.role.takeHeaders(s, block)
	case s.in.ended:
		return c.reject(s.id, framing.ErrCodeStreamClosed)
	}

	trailer, valid := trailerOf(block)
	if !valid || !s.end(trailer) {
		return c.reject(s.id, framing.ErrCodeProtocol)
	}
	return nil
}

func (c *Conn) takeData(f *framing.DataFrame) error {
	size, content := int64(f.Length), f.Data()
	if c.role.isIdle(f.StreamID) {
		return protocolError("DATA on a stream that is not open")
	}
	if !c.window.take(size) {
		return violation{framing.ErrCodeFlowControl, "DATA exceeds the window"}
	}

	// The window of the connection is replenished at once, so that one stream cannot exhaust it and
	// block the other streams.
	if increment := c.window.release(size, c.leastWindow); increment > 0 {
		_ = c.out.frames.WriteWindowUpdate(0, increment)
	}

	s := c.streams[f.StreamID]
	switch {
	case s == nil:
		return c.role.takeStray(f)
	case s.in.ended:
		return c.reject(s.id, framing.ErrCodeStreamClosed)
	case !s.window.take(size):
		return c.reject(s.id, framing.ErrCodeFlowControl)
	case !s.in.headArrived, f.StreamEnded() && s.in.missing > int64(len(content)),
		!s.in.add(content), f.StreamEnded() && !s.end(nil):
		return c.reject(s.id, framing.ErrCodeProtocol)
	case len(content) == 0 && !f.StreamEnded():
		s.releaseLocked(size)
		return c.spend(1)
	}

	c.overhead.credit(contentCredit)
	s.releaseLocked(size - int64(len(content)))
	s.changed.Broadcast()
	c.role.takeContent(s)
	return nil
}

func (c *Conn) takeReset(f *framing.RSTStreamFrame) error {
	if c.role.isIdle(f.StreamID) {
		return protocolError("RST_STREAM on a stream that is not open")
	}

	s := c.streams[f.StreamID]
	if s == nil {
		return c.spend(1)
	}

	if refused := f.ErrCode == framing.ErrCodeRefusedStream ||
		f.ErrCode == framing.ErrCodeHTTP11Required; refused && !s.isAnswered() {
		s.failLocked(refusal(f.ErrCode))
	} else {
		s.failLocked(errReset)
	}
	return c.role.takeReset(s)
}

// refusal returns the error of a request that the site has not processed.
func refusal(code framing.ErrCode) error {
	switch code {
	case framing.ErrCodeHTTP11Required:
		return ErrNeedsHTTP1
	case framing.ErrCodeProtocol, framing.ErrCodeFlowControl, framing.ErrCodeFrameSize, framing.ErrCodeCompression:
		return errors.Join(ErrRefused, ErrProtocol)
	default:
		return ErrRefused
	}
}

func (c *Conn) takeSettings(f *framing.SettingsFrame) error {
	const mostSettings = 64
	if f.IsAck() {
		return nil
	}
	if f.NumSettings() > mostSettings {
		return errFlood
	}

	if !c.peer.known {
		c.peer.known = true
		c.peer.streamsAtOnce = maxStreams
	}

	if err := f.ForeachSetting(c.takeSetting); err != nil {
		return err
	}
	return c.out.frames.WriteSettingsAck()
}

func (c *Conn) takeSetting(setting framing.Setting) error {
	if err := setting.Valid(); err != nil {
		return err
	}

	switch value := int64(setting.Val); setting.ID {
	case framing.SettingHeaderTableSize:
		c.out.encoder.SetMaxDynamicTableSizeLimit(min(setting.Val, defaultTableSize))
	case framing.SettingMaxConcurrentStreams:
		c.peer.streamsAtOnce = min(value, maxStreams)
	case framing.SettingMaxFrameSize:
		c.peer.frameSize = value
	case framing.SettingInitialWindowSize:
		for _, s := range c.streams {
			if !s.changeSendWindow(value - c.peer.window) {
				return violation{framing.ErrCodeFlowControl, "a window is too large"}
			}
		}
		c.peer.window = value
	default:
	}
	return nil
}

func (c *Conn) takeWindowUpdate(f *framing.WindowUpdateFrame) error {
	if c.overhead.updates > 0 {
		c.overhead.updates--
	} else if err := c.spend(1); err != nil {
		return err
	}

	s := c.streams[f.StreamID]
	switch {
	case f.StreamID == 0:
		c.sendWindow += int64(f.Increment)
		c.out.wakeBlocked()
		if c.sendWindow > maxWindow {
			return violation{framing.ErrCodeFlowControl, "a window is too large"}
		}
	case c.role.isIdle(f.StreamID):
		return protocolError("WINDOW_UPDATE on a stream that is not open")
	case s != nil && !s.changeSendWindow(int64(f.Increment)):
		return c.reject(s.id, framing.ErrCodeFlowControl)
	}
	return nil
}
