package http2

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Hop holds the timeout and the callbacks for one request to a site.
type Hop struct {
	// Timeout bounds the time until the head of the response has arrived, unless it is 0.
	Timeout time.Duration
	// Meter is told when a part of the response arrives.
	Meter wire.Meter
	// Done is called once the stream has ended. quiet says that the site sends no more data for the
	// stream.
	Done func(quiet bool)
}

// Call is one request to a site, and the body of its response.
type Call struct {
	body
	client   *Client
	request  *message.Request
	hop      Hop
	unwatch  func() bool
	response message.Response
	own      Stream
	// received is how many frames the connection had received when the request was sent. The
	// connection's mutex guards it.
	received uint64
	// uploaded receives the result of the goroutine that sends the request's body. It is nil if
	// there is none.
	uploaded chan error
}

// Cut makes the request fail, now or once it is sent. Its connection takes no further requests. It
// does not block.
func (x *Call) Cut() {
	c, s := x.client, &x.own
	c.mu.Lock()
	defer c.mu.Unlock()

	if s.conn == nil {
		s.err = net.ErrClosed
	} else {
		s.resetLocked(framing.ErrCodeCancel, net.ErrClosed)
	}
	c.drainLocked()
}

// Overdue says that the response should have arrived by now. If the connection has received nothing
// since the request was sent, it takes no further requests. Overdue does not block.
func (x *Call) Overdue() {
	x.client.mu.Lock()
	defer x.client.mu.Unlock()
	x.overdueLocked()
}

func (x *Call) overdueLocked() {
	c := x.client
	c.draining = c.draining || c.received == x.received
}

// TakeTraffic returns the bytes that the socket has sent and received since the last call, for any
// of its streams.
func (x *Call) TakeTraffic() (sent, received int64) { return x.client.socket.TakeTraffic() }

// RoundTrip sends req, passes interim responses to req.Inform, and returns the final one. The
// stream is reset when ctx ends.
func (x *Call) RoundTrip(
	ctx context.Context, req *message.Request, hop Hop,
) (*message.Response, *message.RoundTripError) {
	x.request = req
	x.hop = hop
	x.body = body{stream: &x.own, meter: hop.Meter}
	req.Client.Touch()
	if err := x.begin(ctx); err != nil {
		hop.Done(true)
		return nil, &message.RoundTripError{Err: err, Progress: message.NotSent}
	}

	x.unwatch = context.AfterFunc(ctx, func() { x.reset(context.Canceled) })
	if req.Window != nil {
		req.Window.Watch(x)
	}

	if req.Length != 0 {
		x.uploaded = make(chan error, 1)
		go x.upload()
	}

	failed := x.awaitResponse()
	if failed == nil {
		return &x.response, nil
	}

	x.reset(errReset)
	if x.endUpload() != nil {
		failed.Err = message.ErrRequestBody
	}
	if errors.Is(failed.Err, ErrRefused) && req.Rewind() {
		failed.Progress = message.NotSent
	}
	x.Close()
	return nil, failed
}

// begin opens the stream and writes the request's head.
func (x *Call) begin(ctx context.Context) error {
	c, req, s := x.client, x.request, &x.own
	c.mu.Lock()
	defer c.mu.Unlock()

	c.reserved--
	if err := cmp.Or(s.err, ctx.Err()); err != nil {
		return err
	}
	if !c.usable() || int64(len(c.streams)) >= c.peer.streamsAtOnce || c.out.size() > maxPending/2 {
		// The connection had room when Reserve was called, but no longer has.
		return c.refused
	}

	c.open(s, c.next)
	c.consumed.Broadcast() // wake a reader that is stalled by an unread stream: this one needs data
	c.next += 2
	s.headOnly = req.Method == http.MethodHead
	c.out.encodeRequest(req)
	headers := framing.HeadersFrameParam{StreamID: s.id, EndStream: req.Length == 0}
	if style := &req.Style; style.HasPriority {
		headers.Priority = framing.PriorityParam{
			StreamDep: style.Parent,
			Exclusive: style.Exclusive,
			Weight:    style.Weight,
		}
	}

	c.out.writeBlock(headers)
	if c.streamWindow < defaultFrameSize {
		// The client whose settings were copied has such a small initial window that it widens the
		// window of each stream separately. Do the same toward the site.
		s.releaseLocked(0)
	}
	s.wrote(headers.EndStream)
	x.received = c.received
	return nil
}

func (o *output) encodeRequest(req *message.Request) {
	authority, named := req.Authority, false
	if host := req.Find("Host"); host != nil {
		authority = host.Value
	}

	order := req.Style.Order
	if order[0] == 0 {
		order = [...]byte{'m', 'a', 's', 'p'}
	}

	for _, letter := range order {
		switch letter {
		case 'm':
			o.encode(":method", req.Method)
		case 'a':
			o.encode(":authority", authority)
			named = true
		case 's':
			o.encode(":scheme", "https")
		case 'p':
			o.encode(":path", req.Path)
		}
	}

	if !named {
		o.encode("host", authority)
	}
	o.encodeFields(req.Fields)
}

// upload sends the body while the response is read, because a site may respond before it has read
// the body.
func (x *Call) upload() {
	err := x.request.Body.Stream(&sink{stream: &x.own})
	if wire.IsWriteError(err) || wire.IsTimeout(err) {
		err = nil
	}
	x.uploaded <- err
	if err != nil {
		x.reset(err) // no response will come to an incomplete request
	}
}

// endUpload stops the upload after the stream has ended. It returns an error if the client has
// broken off its body.
func (x *Call) endUpload() error {
	if x.uploaded == nil {
		return nil
	}
	x.request.Body.Close()
	err := <-x.uploaded
	x.uploaded = nil
	return err
}

// awaitResponse passes on interim responses until the final one has arrived.
func (x *Call) awaitResponse() *message.RoundTripError {
	req, progress := x.request, message.Sent
	var timeout *alarm
	if x.hop.Timeout > 0 {
		timeout = newAlarm(x.hop.Timeout, &x.own.changed)
		defer timeout.timer.Stop()
	}

	for {
		head, err := x.nextHead(timeout)
		if err != nil {
			return &message.RoundTripError{Err: err, Progress: progress}
		}

		req.Client.Touch()
		x.hop.Meter.Moved(1)
		if !head.Interim() {
			x.response = message.Response{Head: head, Body: x, Informed: progress == message.Informed}
			return nil
		}

		progress = message.Informed
		if req.Inform == nil {
			continue
		}
		if err := req.Inform(&head); err != nil {
			return &message.RoundTripError{Err: err, Progress: progress}
		}
	}
}

// nextHead waits for the next response head, until timeout fires or, if timeout is nil, without a
// limit. If the connection has received nothing by the timeout, it gets no further requests.
func (x *Call) nextHead(timeout *alarm) (message.Head, error) {
	c, s := x.client, &x.own
	c.mu.Lock()
	defer c.mu.Unlock()

	for ; ; s.changed.Wait() {
		switch {
		case len(s.interim) > 0:
			head := s.interim[0]
			s.interim = s.interim[1:]
			return head, nil
		case s.in.headArrived:
			return s.head, nil
		case s.err != nil:
			return message.Head{}, s.err
		case timeout != nil && timeout.fired:
			x.overdueLocked()
			return message.Head{}, os.ErrDeadlineExceeded
		}
	}
}

// reset ends the stream, and reports whether the site may still be sending its response.
func (x *Call) reset(why error) (interrupted bool) {
	c, s := x.client, &x.own
	c.mu.Lock()
	defer c.mu.Unlock()
	s.resetLocked(framing.ErrCodeCancel, why)
	return !s.in.ended && !errors.Is(s.err, ErrRefused)
}

// Close implements message.Body.
func (x *Call) Close() {
	x.unwatch()
	interrupted := x.reset(errReset)
	_ = x.endUpload() // an upload error does not matter once there is a response
	x.discard()
	x.hop.Done(!interrupted)
}

func (x *Call) discard() {
	x.client.mu.Lock()
	defer x.client.mu.Unlock()
	x.own.discardLocked()
	recycle(x.peeked)
	x.peeked = nil
}
