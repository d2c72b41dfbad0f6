package http2

import (
	"bytes"
	"encoding/binary"
	"net/textproto"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/net/http/httpguts"
	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// buffers is a pool of buffers for bytes in transit, so that an idle connection holds no buffer.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

func takeBuffer() *[]byte {
	b, _ := buffers.Get().(*[]byte)
	return b
}

// recycle returns b to the pool, unless b is nil or has grown large.
func recycle(b *[]byte) {
	if b != nil && cap(*b) <= 4*writeBacklog {
		*b = (*b)[:0]
		buffers.Put(b)
	}
}

// output holds the frames that are waiting to be written to the socket.
type output struct {
	// pending has the unwritten frames, and is nil if there are none. The Framer in frames appends
	// to it.
	pending *[]byte
	frames  *framing.Framer
	// encoder encodes header fields with HPACK, and appends the result to the buffer output.block.
	encoder *hpack.Encoder
	block   bytes.Buffer
	// writing says that the writing goroutine is running.
	writing bool
	// idle is signalled when the writing goroutine stops.
	idle sync.Cond
	// blocked has the streams that wait for room in pending or in the connection's window.
	blocked []*Stream
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (int, error) {
	if o.pending == nil {
		o.pending = takeBuffer()
	}
	*o.pending = append(*o.pending, p...)
	return len(p), nil
}

func (o *output) size() int {
	if o.pending == nil {
		return 0
	}
	return len(*o.pending)
}

func (o *output) wakeBlocked() {
	for i, s := range o.blocked {
		s.blocked = false
		s.changed.Broadcast()
		o.blocked[i] = nil
	}
	o.blocked = o.blocked[:0]
}

// writeData appends a DATA frame, like Framer.WriteData but without its extra copy of the content.
func (o *output) writeData(id uint32, content []byte, last bool) {
	var header [9]byte
	binary.BigEndian.PutUint32(header[:], uint32(len(content))<<8|uint32(framing.FrameData)) //nolint:gosec // a frame has at most 24 bits
	if last {
		header[4] = byte(framing.FlagDataEndStream)
	}
	binary.BigEndian.PutUint32(header[5:], id)
	_, _ = o.Write(header[:])
	_, _ = o.Write(content)
}

func (o *output) encode(name, value string) {
	_ = o.encoder.WriteField(hpack.HeaderField{Name: name, Value: value}) // a bytes.Buffer does not fail
}

// isCarried reports whether the header field f is forwarded over HTTP/2 in both requests and responses.
func isCarried(f *message.Field) bool {
	return f.Kind == message.EndToEnd || f.Kind == message.Framing && f.Is("Content-Length")
}

// encodeFields encodes the fields of a request as they are.
func (o *output) encodeFields(fields []message.Field) {
	for i := range fields {
		if f := &fields[i]; isCarried(f) || f.Kind == message.TE {
			o.encode(lowerCase(f.Name), f.Value)
		}
	}
}

// encodeResponseFields encodes the fields of a response. Clients accept control characters in
// response fields only over HTTP/1.1, so such characters are replaced here.
func (o *output) encodeResponseFields(fields []message.Field) {
	for i := range fields {
		if f := &fields[i]; isCarried(f) {
			o.encode(lowerCase(f.Name), withoutControls(f.Value))
		}
	}
}

// withoutControls replaces control characters by spaces. It keeps all other bytes, also those that
// are not UTF-8.
func withoutControls(value string) string {
	if httpguts.ValidHeaderFieldValue(value) {
		return value
	}

	clean := []byte(value)
	for i, c := range clean {
		if c < ' ' || c == 0x7f {
			clean[i] = ' '
		}
	}
	return textproto.TrimString(string(clean))
}

// commonNames maps common field names to their lower case, which saves an allocation for most
// fields of an HTTP/1.1 response.
var commonNames = func() map[string]string {
	names := map[string]string{}
	for name := range strings.FieldsSeq("Accept-Ranges Cache-Control Content-Encoding Content-Length Content-Type Date ETag Expires Last-Modified " +
		"Location Server Set-Cookie Vary X-Egress-Exit X-Egress-Proxy X-Egress-Tries") {
		names[name] = strings.ToLower(name)
	}
	return names
}()

func lowerCase(name string) string {
	if name[0] < 'a' {
		if lower, known := commonNames[name]; known {
			return lower
		}
	}
	return strings.ToLower(name)
}

// writeBlock writes the header fields that have been encoded since the last call, as a HEADERS
// frame and any CONTINUATION frames.
func (o *output) writeBlock(headers framing.HeadersFrameParam) {
	const fragment = defaultFrameSize - 5 // a priority takes five bytes
	headers.BlockFragment = o.block.Next(fragment)
	headers.EndHeaders = o.block.Len() == 0
	_ = o.frames.WriteHeaders(headers) // it fails only for invalid IDs

	for o.block.Len() > 0 {
		part := o.block.Next(fragment)
		_ = o.frames.WriteContinuation(headers.StreamID, o.block.Len() == 0, part)
	}

	if o.block.Cap() > defaultTableSize {
		// Neither the buffer nor the Framer should keep the memory of one large head.
		o.block = bytes.Buffer{}
		o.frames = framing.NewFramer(o, nil)
	}
}

// flushLocked starts the goroutine that writes the pending frames, unless it is running already.
func (c *Conn) flushLocked() {
	if !c.out.writing {
		c.out.writing = true
		c.workers.start(c.write)
	}
}

// write writes the pending frames to the socket until there are none left.
func (c *Conn) write() {
	// Yield, so that other streams that are ready can add their frames to the same system call.
	runtime.Gosched()
	var err error
	for batch := c.nextBatch(nil); batch != nil; batch = c.nextBatch(err) {
		_, err = c.socket.Write(*batch)
		recycle(batch)
	}
}

// nextBatch returns the next frames to write, or nil if the writer must stop. err is the result of
// the last write.
func (c *Conn) nextBatch(err error) *[]byte {
	c.mu.Lock()
	defer c.mu.Unlock()

	batch := c.out.pending
	c.out.pending = nil
	c.out.wakeBlocked()
	if batch != nil && err == nil {
		return batch
	}

	// After a write error the reader goes on until it gets an error too, because a site that has
	// closed the connection may first have sent responses or a GOAWAY.
	c.draining = c.draining || err != nil
	c.out.writing = false
	c.out.idle.Broadcast()
	c.role.noteTraffic()
	if c.err != nil {
		c.interruptReader()
	} else if c.draining {
		c.drainLocked()
	}
	return nil
}

// awaitWriter blocks until the last frames of a connection that has ended are written, for at most
// closeTime.
func (c *Conn) awaitWriter() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.out.writing {
		c.out.idle.Wait()
	}
}
