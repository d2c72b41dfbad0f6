package http1

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	maxResponseHeaderBytes = 256 << 10
	// maxInterim bounds the 1xx responses to one request, which could otherwise go on for ever.
	maxInterim = 16
)

// These are the errors that RoundTrip returns for a response that it does not pass on.
var (
	// ErrProxyRejected is for a response with status 407 or 402 from a hop that is a proxy.
	ErrProxyRejected = errors.New("the upstream proxy rejected the credentials or asked for payment")

	errNotRelayable = errors.New("the response cannot be relayed")
)

// Hop describes the connection over which a request is sent, which leads to the site itself or to a
// proxy.
type Hop struct {
	Conn *wire.Conn
	// Proxy says that the peer is an HTTP proxy, which gets requests in absolute form.
	Proxy bool
	// Authorization is a whole header field, including its line break, that is added to the
	// request.
	Authorization string
	// Explain, if set, returns an error for a response that the proxy itself has generated.
	Explain func(*wire.Conn, *message.Head) error
	// Timeout bounds the time until the head of the response has arrived, unless it is 0.
	Timeout time.Duration
	// Meter, unless it is nil, counts the heads and the content that are received.
	Meter wire.Meter
	// Keeper, unless it is nil, gets the connection afterwards if the connection can carry another
	// request. Otherwise the connection is closed.
	Keeper Keeper
}

// Keeper takes over idle connections.
type Keeper interface{ Keep(idle *wire.Conn) }

// RoundTrip sends req over hop, passes interim responses to req.Inform, and returns the final one.
// The connection belongs to the response's body from then on. It is closed after an error, and when
// ctx ends.
func RoundTrip(ctx context.Context, req *message.Request, hop Hop) (*message.Response, *message.RoundTripError) {
	c, _ := calls.Get().(*call)
	c.request = req
	c.hop = hop
	c.unwatch = context.AfterFunc(ctx, hop.Conn.Cut)
	req.Client.Touch()
	if hop.Timeout > 0 {
		_ = hop.Conn.SetDeadline(wire.Deadline(hop.Timeout))
		defer func() { _ = hop.Conn.SetDeadline(time.Time{}) }()
	}

	failed := c.send()
	if failed == nil {
		failed = c.receive()
	}
	if failed == nil {
		return &c.response, nil
	}

	hop.Conn.Cut()
	if c.endUpload() == brokenByClient {
		failed.Err = message.ErrRequestBody
	}
	c.Close()
	return nil, failed
}

// call is one request on one connection, and the body of its response. It is pooled, so that idle
// connections hold no memory.
type call struct {
	request *message.Request
	hop     Hop
	unwatch func() bool
	writer  Writer
	// uploaded receives the result of the goroutine that streams the request's body. It is nil if
	// there is none.
	uploaded chan error

	head     Head
	response message.Response
	Reader
	// reusable says that the connection can carry another request once both bodies are complete.
	reusable bool
	// streamed says that the response's body has been read to its end.
	streamed bool
}

var calls = sync.Pool{New: func() any { return new(call) }}

// send writes the request's head. A small body that is in memory is written with the head. Any
// other body is streamed while the response is read, because a site may respond before it has read
// the body.
func (c *call) send() *message.RoundTripError {
	req, w := c.request, &c.writer
	*w = Writer{Conn: c.hop.Conn, Out: appendRequest(w.Out[:0], req, &c.hop), Chunked: req.Length == message.Chunked}
	var err error
	buffer, inMemory := req.Body.(*message.Buffer)
	atOnce := inMemory && len(buffer.Content) <= wire.BufferSize
	if atOnce {
		err = buffer.Stream(w)
	} else {
		err = w.Flush()
	}

	switch {
	case err != nil && w.written == 0:
		return &message.RoundTripError{Err: err, Progress: message.NotSent}
	case err != nil:
		return &message.RoundTripError{Err: err, Progress: message.Sent}
	case req.Body != nil && !atOnce:
		c.uploaded = make(chan error, 1)
		go upload(req.Body, w, c.uploaded)
	}
	return nil
}

func upload(body message.Body, w *Writer, result chan<- error) {
	conn := w.Conn
	err := body.Stream(w)
	result <- err
	if err != nil && !wire.IsWriteError(err) {
		conn.Cut() // no response will come to an incomplete request
	}
}

type uploadResult uint8

const (
	uploadComplete uploadResult = iota
	interrupted
	brokenByClient
)

// endUpload stops the sending of the request's body, if there is one.
func (c *call) endUpload() uploadResult {
	if c.uploaded == nil {
		return uploadComplete
	}

	c.request.Body.Close()
	_ = c.hop.Conn.SetWriteDeadline(wire.Deadline(0))
	err := <-c.uploaded
	c.uploaded = nil
	_ = c.hop.Conn.SetWriteDeadline(time.Time{})

	switch {
	case err == nil:
		return uploadComplete
	case wire.IsWriteError(err), wire.IsTimeout(err):
		return interrupted
	}
	return brokenByClient
}

// receive reads responses until the final response has arrived.
func (c *call) receive() *message.RoundTripError {
	req, h, progress := c.request, &c.head, message.Sent
	for range maxInterim + 1 {
		if err := h.ReadResponse(c.hop.Conn, req.Method, maxResponseHeaderBytes); err != nil {
			return &message.RoundTripError{Err: err, Progress: progress}
		}

		req.Client.Touch()
		count(c.hop.Meter, h.Size)
		if err := c.rejection(); err != nil {
			if errors.Is(err, ErrProxyRejected) && h.Status == http.StatusPaymentRequired {
				// a 402 may come from the site, not the proxy
				progress = message.Answered
			}
			return &message.RoundTripError{Err: err, Progress: progress}
		}
		if !h.Interim() {
			c.accept(progress == message.Informed)
			return nil
		}

		progress = message.Informed
		if req.Inform == nil {
			continue
		}
		if err := req.Inform(&h.Head); err != nil {
			return &message.RoundTripError{Err: err, Progress: progress}
		}
	}
	return &message.RoundTripError{Err: errNotRelayable, Progress: progress}
}

// rejection returns an error if the response seems to come from the upstream proxy and not from the
// site, or if it must not reach the client.
func (c *call) rejection() error {
	status := c.head.Status
	if c.hop.Explain != nil {
		if err := c.hop.Explain(c.hop.Conn, &c.head.Head); err != nil {
			return err
		}
	}

	switch {
	case c.hop.Proxy && (status == http.StatusProxyAuthRequired || status == http.StatusPaymentRequired):
		return ErrProxyRejected
	case status == http.StatusSwitchingProtocols && !c.request.Upgrades():
		return errNotRelayable
	case status == http.StatusProxyAuthRequired && c.request.Inside == message.NoTunnel:
		// To the client, a site's 407 would look like wrong proxy credentials.
		return errNotRelayable
	}
	return nil
}

func (c *call) accept(informed bool) {
	// Leave room for the header fields that the gateway adds. The capacity is reused, because the
	// call is pooled.
	const ownFields = 4
	c.head.Fields = slices.Grow(c.head.Fields, ownFields)
	c.Reader = Reader{Conn: c.hop.Conn, Length: c.head.Length, Meter: c.hop.Meter}
	c.response = message.Response{Head: c.head.Head, Body: c, Informed: informed}
	if c.head.Status == http.StatusSwitchingProtocols {
		c.response.Tunnel = c.hop.Conn
		return
	}
	c.reusable = c.hop.Keeper != nil && !c.head.Close && !c.request.BindsConnection()
}

// Stream implements message.Body.
func (c *call) Stream(sink message.Sink) error {
	err := c.Reader.Stream(sink)
	c.streamed = err == nil
	return err
}

// Close implements message.Body.
func (c *call) Close() {
	complete := c.endUpload() == uploadComplete && c.streamed
	if intact := c.unwatch(); intact && complete && c.reusable {
		c.hop.Keeper.Keep(c.hop.Conn)
	} else {
		c.hop.Conn.Cut()
	}

	if cap(c.writer.Out) <= 2*wire.BufferSize {
		*c = call{writer: Writer{Out: c.writer.Out}, head: Head{Head: message.Head{Fields: c.head.Fields}}}
		calls.Put(c)
	}
}
