package http2

import (
	"bytes"
	"slices"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxOpening bounds the bytes that are recorded of a client's opening frames. Later frames are left
// out.
const maxOpening = 1024

// recorder keeps the frames that a client sends before its first request, by which sites tell
// clients apart.
type recorder struct {
	opening bytes.Buffer
	// groups are the IDs of the streams that the client has declared only as parents of other
	// streams in its priority tree.
	groups []uint32
}

func (r *recorder) add(f framing.Frame) {
	if r.opening.Len() > maxOpening {
		return
	}

	out := framing.NewFramer(&r.opening, nil)
	switch f := f.(type) {
	case *framing.SettingsFrame:
		settings := make([]framing.Setting, f.NumSettings())
		for i := range settings {
			settings[i] = f.Setting(i)
		}
		if !f.IsAck() {
			_ = out.WriteSettings(settings...)
		}
	case *framing.WindowUpdateFrame:
		_ = out.WriteWindowUpdate(f.StreamID, f.Increment)
	case *framing.PriorityFrame:
		_ = out.WritePriority(f.StreamID, f.PriorityParam)
		r.groups = append(r.groups, f.StreamID)
	}
}

// addPriority copies the priority of a request into style. It drops a dependency on another
// request, because that request has a different ID at the site or is on another connection.
func (r *recorder) addPriority(style *message.Style, b *headerBlock, firstStream uint32) {
	style.HasPriority = b.hasPriority
	style.Exclusive = b.priority.Exclusive
	style.Weight = b.priority.Weight
	if parent := b.priority.StreamDep; parent < firstStream && slices.Contains(r.groups, parent) {
		style.Parent = parent
	}
}

// replay sends a client's recorded opening frames, and applies the settings and windows that they
// announce to the connection.
func (c *Conn) replay(opening []byte) {
	_, _ = c.out.Write([]byte(framing.ClientPreface))
	_, _ = c.out.Write(opening)
	in := framing.NewFramer(nil, bytes.NewReader(opening))
	for f, err := in.ReadFrame(); err == nil; f, err = in.ReadFrame() {
		switch f := f.(type) {
		case *framing.SettingsFrame:
			for i := range f.NumSettings() {
				c.adopt(f.Setting(i))
			}
		case *framing.WindowUpdateFrame:
			c.window.size += int64(f.Increment)
			c.window.left = c.window.size
		}
	}
}

// adopt applies an HTTP/2 setting that we send to the peer to our own side of the connection.
func (c *Conn) adopt(s framing.Setting) {
	switch s.ID {
	case framing.SettingHeaderTableSize:
		c.fields.hpack.SetAllowedMaxDynamicTableSize(min(max(s.Val, defaultTableSize), maxSize))
	case framing.SettingInitialWindowSize:
		c.streamWindow = int64(s.Val)
	case framing.SettingMaxFrameSize:
		c.frames.SetMaxReadFrameSize(min(s.Val, maxSize))
	default:
	}
}
