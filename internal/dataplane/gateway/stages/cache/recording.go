package cache

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"

// received describes a body that has been closed.
type received struct {
	size int64
	// isWhole says that the body has ended properly, at its announced length and without a trailer.
	isWhole bool
}

// recording is a response body that also passes its content to a callback on the way to the client.
type recording struct {
	message.Body
	message.Sink
	announced int64
	got       received
	onContent func([]byte)
	onClose   func(received)
}

// record wraps the body of resp, so that onContent gets each piece of content, and onClose is
// called when the body is closed.
func record(resp *message.Response, onContent func([]byte), onClose func(received)) {
	resp.Body = &recording{Body: resp.Body, announced: resp.Length, onContent: onContent, onClose: onClose}
}

// Stream implements message.Body.
func (r *recording) Stream(sink message.Sink) error {
	r.Sink = sink
	return r.Body.Stream(r)
}

// Append implements message.Sink.
func (r *recording) Append(content []byte) {
	r.got.size += int64(len(content))
	r.onContent(content)
	r.Sink.Append(content)
}

// End implements message.Sink.
func (r *recording) End(trailer []message.Field) {
	hasRightLength := r.announced < 0 || r.announced == r.got.size
	r.got.isWhole = hasRightLength && len(trailer) == 0
	r.Sink.End(trailer)
}

// Close implements message.Body.
func (r *recording) Close() {
	r.Body.Close()
	r.onClose(r.got)
}
