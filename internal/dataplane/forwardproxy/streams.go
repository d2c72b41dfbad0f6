package forwardproxy

import (
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// clientLeft is the failure of a request whose client has reset the stream. It appears only in the
// log, and keeps the exit from being blamed for the end of the request.
var clientLeft = &message.Failure{
	Status: http.StatusServiceUnavailable,
	Code:   "client_left",
	Text:   "the client has reset the stream",
}

// serveStreams handles the HTTP/2 requests inside an inspected tunnel. The connection counts as
// idle only while it has no request, and each request has its own idle watch.
func (c *conn) serveStreams() next {
	// As with HTTP/1.1, only a request shows that the client trusts the certificate.
	var hasAsked atomic.Bool
	handle := func(x *http2.Exchange) {
		if !hasAsked.Swap(true) {
			c.server.cfg.observe(c.inspected.tunnel, clientevent.AcceptedCertificate)
		}
		c.serveStream(x)
	}
	server := http2.NewServer(c.Conn, http2.ServerOptions{
		Mirror: c.inspected.to.Mirror, MaxHeaderBytes: c.server.cfg.MaxHeaderBytes, Handle: handle, Busy: c.setBusy,
		RoundTrip: c.inspected.handshake, Memory: c.inspected.UploadMemory(), Workers: &c.server.workers,
	})
	c.streams.Store(server)
	c.setBusy(false)
	if c.server.closing.Load() {
		server.Drain()
	}

	server.Serve()
	if !hasAsked.Load() && c.Aborted() == nil && !c.server.closing.Load() {
		c.server.cfg.observe(c.inspected.tunnel, clientevent.LeftAfterCertificate)
	}
	return closeGently
}

func (c *conn) setBusy(busy bool) {
	c.waiting.Store(!busy)
	if busy {
		c.idle.suspend()
	} else {
		c.idle.touch()
	}
}

// stream is one request of an HTTP/2 client. It implements message.Client.
type stream struct {
	cfg      *Config
	exchange *http2.Exchange
	memo     *atomic.Value
	request  message.Request
	rec      record
	idle     idleWatch
	timedOut atomic.Bool
}

func (c *conn) serveStream(x *http2.Exchange) {
	s := &stream{cfg: &c.server.cfg, exchange: x, memo: &c.memo}
	defer func() {
		if v := recover(); v != nil {
			logPanic(s.cfg, v)
		}
	}()

	s.rec.begin(s.cfg, x.Head.Method)
	s.rec.destination = c.inspected.to.Address
	s.idle.start(s.cfg.Clock, s.cfg.IdleTimeout, s)
	defer s.idle.stop()

	route, f := s.admit(c.inspected)
	if f != nil {
		// A rejected stream counts against no concurrency limit, so it is reset if the client does
		// not read the response soon.
		defer time.AfterFunc(answerTime, x.Reset).Stop()
		s.refuse(f)
		s.rec.log(s.cfg, nil)
		return
	}
	defer route.Close()
	defer s.rec.log(s.cfg, route)
	s.forward(route, c.inspected.to)
}

func (s *stream) admit(in *inspected) (Route, *message.Failure) {
	switch {
	case s.exchange.TooLarge:
		s.cfg.observe(in.tunnel, clientevent.SentBadHead)
		return nil, badRequest(http1.ErrTooLarge)
	case s.exchange.Head.Method == http.MethodConnect:
		return nil, badRequest(errNestedConnect)
	}

	route, full := in.Stream()
	if full != nil {
		s.cfg.observe(in.tunnel, clientevent.MetConnectionLimit)
	}
	return route, full
}

func (s *stream) forward(route Route, to message.Destination) {
	x := s.exchange
	s.request = message.Request{
		Head: x.Head, Style: x.Style, Destination: to, Authority: to.Address,
		Path: x.Head.Target, Body: s.requestBody(),
		Client: s, Memo: s.memo, Inform: x.Inform, Window: x,
	}

	s.Suspend()
	s.cfg.observe(route, clientevent.BeganRequest)
	resp, f := route.RoundTrip(x.Context, &s.request)
	s.cfg.observe(route, endOf(resp, f))
	s.Touch()
	if f != nil {
		s.refuse(f)
		return
	}
	defer resp.Body.Close()
	s.rec.answer(s.cfg, resp.Status, nil)
	// After an error the stream is reset, so the client sees that the response is incomplete.
	_ = resp.Body.Stream(x.Respond(&resp.Head, (*streamDown)(s)))
}

// requestBody returns the body of the request, or nil if there is none. A small body is kept in
// memory, as for HTTP/1.1, so that it can be sent again.
func (s *stream) requestBody() message.Body {
	const patience = time.Second
	h := &s.exchange.Head
	if h.Length == 0 {
		return nil
	}

	body := s.exchange.Body((*streamUp)(s))
	if h.Length < 0 || h.Length > wire.BufferSize || h.Find("Expect") != nil ||
		!body.Peek(wire.BufferSize+1, patience).Complete {
		return body
	}

	whole := &message.Buffer{}
	_ = body.Stream(whole) // cannot fail, because the whole body has arrived
	return whole
}

// refuse ends the request with f.
func (s *stream) refuse(f *message.Failure) {
	s.rec.answer(s.cfg, f.Status, f)
	switch f {
	case message.Unprocessed:
		s.exchange.Refuse()
	case message.NeedsHTTP1:
		s.exchange.RequireHTTP1()
	default:
		s.respond(f)
	}
}

// respond sends f as a response. HTTP/2 has no reason phrase, so the failure's code is only in
// Proxy-Status.
func (s *stream) respond(f *message.Failure) {
	head := &message.Head{Status: f.Status, Fields: []message.Field{
		{Name: "proxy-status", Value: s.cfg.Name + "; error=" + f.Code},
		{Name: "content-type", Value: "text/plain; charset=utf-8"},
		{Name: "content-length", Value: strconv.Itoa(len(f.Text) + 1)},
	}}
	if f.RetryAfter > 0 {
		head.Fields = append(head.Fields, message.Field{Name: "retry-after", Value: strconv.Itoa(f.RetryAfter)})
	}

	head.Fields = append(head.Fields, f.Fields...)
	body := &message.Buffer{}
	if !strings.EqualFold(s.rec.method, http.MethodHead) {
		body.Content = []byte(f.Text + "\n")
	}
	_ = body.Stream(s.exchange.Respond(head, (*streamDown)(s))) // the client may have left
}

// Left implements message.Client.
func (s *stream) Left() bool { return s.exchange.Context.Err() != nil }

// Aborted implements message.Client.
func (s *stream) Aborted() *message.Failure {
	switch {
	case !s.Left():
		return nil
	case s.timedOut.Load():
		return noResponse
	}
	return clientLeft
}

// Suspend implements message.Client.
func (s *stream) Suspend() { s.idle.suspend() }

// Touch implements message.Client.
func (s *stream) Touch() { s.idle.touch() }

// onIdle cancels a request that has been idle for too long. It resets the stream only a moment
// later, so that the client can receive the error response.
func (s *stream) onIdle() {
	s.timedOut.Store(true)
	s.exchange.Cancel()
	time.AfterFunc(answerTime, s.exchange.Reset)
}

// These types are views of a stream that implement wire.Meter, one for each direction.
type (
	// streamUp counts the content of the request.
	streamUp stream
	// streamDown counts the content of the response.
	streamDown stream
)

// Moved implements wire.Meter.
func (m *streamUp) Moved(n int) {
	m.rec.up.Add(int64(n))
	m.idle.touch()
}

// Moved implements wire.Meter.
func (m *streamDown) Moved(n int) {
	m.rec.down.Add(int64(n))
	m.idle.touch()
}
