package http2

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// upload is the body of a client's request. It implements message.Rewinder.
type upload struct {
	body
	// kept holds a copy of the body bytes that were streamed to a site, so that they can be sent again
	// if the site refuses the request. It is marked as abandoned if it lacks any of those bytes.
	kept inbox
}

// Stream implements message.Body.
func (u *upload) Stream(to message.Sink) error {
	for c := u.kept.first; c != nil; c = c.next {
		write(to, c.content)
		if err := to.Flush(); err != nil {
			return err
		}
	}

	if !mayRefuse(to) {
		u.forget()
		return u.body.Stream(to)
	}
	return u.body.Stream(keeper{to, u})
}

// mayRefuse reports whether the sink leads to an HTTP/2 site, which can refuse a stream so that it
// must be sent again.
func mayRefuse(to message.Sink) bool {
	if wrapper, wraps := to.(message.SinkWrapper); wraps {
		to = wrapper.Unwrap()
	}
	_, isStream := to.(*sink)
	return isStream
}

// Close implements message.Body. The response can still be sent.
func (u *upload) Close() { u.setInterrupted(true) }

// Rewind implements message.Rewinder.
func (u *upload) Rewind() bool {
	u.setInterrupted(u.kept.abandoned)
	return !u.kept.abandoned
}

func (u *upload) setInterrupted(interrupted bool) {
	s := u.stream
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.in.interrupted = interrupted
	s.changed.Broadcast()
}

func (u *upload) keep(content []byte) {
	if u.kept.abandoned {
		return
	}
	if u.kept.size+len(content) > maxKept || !u.stream.conn.memory.Take(len(content)) {
		u.forget()
		return
	}
	u.kept.store(content)
}

// forget frees the content that was kept for sending the request again.
func (u *upload) forget() {
	u.stream.conn.memory.Release(u.kept.size)
	u.kept.abandon()
}

// keeper is a sink that also keeps a copy of the request's body, so that the request can be sent again.
type keeper struct {
	message.Sink
	upload *upload
}

// Append implements message.Sink.
func (k keeper) Append(content []byte) {
	k.upload.keep(content)
	k.Sink.Append(content)
}
