package pushback_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

const pageBytes, headBytes = 100_000, 300

// sites is the transport.Sender of all gateways. Every host has the same model.
type sites struct {
	model, robotsModel  model
	robots              string
	roundTrip, pageTime time.Duration
	// jitter is the part by which the time for a page varies.
	jitter float64

	mu sync.Mutex
	// busy counts by address and by cookie.
	busy    map[string]int
	allBusy int
	// requests and rejected count what the model has seen. vendorPages and vendorBytes are what has passed the rotating proxy.
	requests, rejected, vendorPages, vendorBytes int
}

func newSites(s *setup) *sites {
	return &sites{model: s.model, robotsModel: s.robotsModel, robots: s.robots, roundTrip: s.roundTrip, pageTime: s.pageTime, jitter: s.jitter, busy: map[string]int{}}
}

// stream ends its context when it is cut.
type stream struct {
	cut      context.CancelFunc
	received atomic.Int64
}

func (s *stream) Cut()                                { s.cut() }
func (s *stream) TakeTraffic() (sent, received int64) { return 0, s.received.Swap(0) }

// sleep lets simulated time pass, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *sites) RoundTrip(ctx context.Context, req *message.Request, a *transport.Attempt) (*message.Response, *transport.Fault) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, broken := &stream{cut: cancel}, &transport.Fault{Progress: transport.Sent}
	if !a.User.Attach(conn) || !sleep(ctx, s.roundTrip/2) {
		return nil, &transport.Fault{}
	}

	address := addressOf(a)
	r := s.arrive(address, req)
	if r == nil && req.Path == "/robots.txt" {
		return &message.Response{Head: message.Head{Status: http.StatusOK, Length: int64(len(s.robots))}, Body: &message.Buffer{Content: []byte(s.robots)}}, nil
	}
	if r == nil || !r.refuses {
		a.Reused = a.Reuse // these proxies always have an idle connection
		connected(a)
	}
	size := 0
	switch {
	case r == nil:
		s.render(ctx)
		size = s.leave(address, req)
		r = status(http.StatusOK)
	case r.drops:
		return nil, silence(ctx, a)
	}
	switch {
	case !sleep(ctx, r.delay+s.roundTrip/2):
		return nil, broken
	case r.refuses:
		return nil, &transport.Fault{Cause: transport.TunnelRefused, Status: http.StatusBadGateway, Progress: transport.Connected}
	case r.untrusted:
		return nil, &transport.Fault{Cause: transport.Untrusted, Progress: transport.Connected}
	case r.status == 0:
		return nil, broken
	}
	s.count(address, size)
	conn.received.Add(int64(headBytes + size))
	a.User.Received()
	// The content is left out, to save time.
	return &message.Response{Head: message.Head{Status: r.status, Fields: r.with("Content-Type", "text/html").fields, Length: int64(size)}, Body: &message.Buffer{}}, nil
}

// addressOf returns the address of a fixed proxy, or of an ID of the vendor.
func addressOf(a *transport.Attempt) string {
	proxy, _, _ := strings.Cut(a.Proxy.Host, ".")
	if strings.HasPrefix(proxy, vendorName) {
		return proxy + a.Exit
	}
	return proxy
}

func connected(a *transport.Attempt) {
	if a.Connected != nil {
		a.Connected()
	}
}

// render takes the site's time for a page.
func (s *sites) render(ctx context.Context) {
	sleep(ctx, seconds(s.pageTime.Seconds()*(1+s.jitter*(2*rand.Float64()-1))))
}

// silence is a firewall that drops packets. An open connection stays silent, and a new one times out.
func silence(ctx context.Context, a *transport.Attempt) *transport.Fault {
	if !a.Reuse {
		sleep(ctx, a.ConnectTimeout)
		return &transport.Fault{Cause: transport.TimedOut, Progress: transport.Connected}
	}
	timeout := a.ResponseTimeout
	if timeout == 0 {
		timeout = 2 * time.Minute
	}
	if a.Patience > 0 && sleep(ctx, a.Patience) {
		a.Silent()
	}
	if sleep(ctx, timeout-a.Patience) {
		return &transport.Fault{Cause: transport.TimedOut, Progress: transport.Sent}
	}
	return &transport.Fault{Progress: transport.Sent}
}

func (s *sites) arrive(address string, req *message.Request) *rejection {
	s.mu.Lock()
	defer s.mu.Unlock()
	cookie := cookieOf(req)
	v := &visit{address: address, host: req.Authority, url: req.Path, now: time.Now(), cookie: cookie, busy: s.busy[address], allBusy: s.allBusy, cookieBusy: s.busy[cookie]}
	if body, posted := req.Body.(*message.Buffer); posted {
		v.url = string(body.Content)
	}
	if req.Path == "/robots.txt" {
		if s.robotsModel == nil {
			return nil
		}
		return s.robotsModel(v)
	}
	s.requests++
	r := s.model(v)
	if r != nil {
		s.rejected++
		return r
	}
	s.busy[address]++
	s.busy[cookie]++
	s.allBusy++
	return nil
}

func cookieOf(req *message.Request) string {
	if f := req.Find("Cookie"); f != nil {
		return f.Value
	}
	return ""
}

// leave returns the size of the body.
func (s *sites) leave(address string, req *message.Request) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[address]--
	s.busy[cookieOf(req)]--
	s.allBusy--
	if req.Method == http.MethodHead {
		return 0
	}
	return pageBytes
}

func (s *sites) count(address string, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.HasPrefix(address, vendorName) {
		s.vendorPages += size / pageBytes
		s.vendorBytes += headBytes + size
	}
}

// inMemory calls a handler without a socket.
type inMemory struct {
	handler http.Handler
	running *sync.WaitGroup
}

// responseWriter streams a response, which is sent on head once its status is known.
type responseWriter struct {
	*io.PipeWriter
	response *http.Response
	head     chan struct{}
}

func (w *responseWriter) Header() http.Header              { return w.response.Header }
func (w *responseWriter) Flush()                           { w.WriteHeader(http.StatusOK) }
func (w *responseWriter) SetReadDeadline(time.Time) error  { return nil }
func (w *responseWriter) SetWriteDeadline(time.Time) error { return nil }

func (w *responseWriter) WriteHeader(code int) {
	if w.response.StatusCode == 0 {
		w.response.StatusCode = code
		close(w.head)
	}
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.Flush()
	return w.PipeWriter.Write(p)
}

func (m inMemory) RoundTrip(req *http.Request) (*http.Response, error) {
	in, out := io.Pipe()
	w := &responseWriter{PipeWriter: out, response: &http.Response{Header: http.Header{}, Body: in}, head: make(chan struct{})}
	received := req.Clone(req.Context())
	received.RemoteAddr = "192.0.2.1:1"
	if received.Body == nil {
		received.Body = io.NopCloser(&bytes.Buffer{})
	}
	stop := context.AfterFunc(req.Context(), func() { out.CloseWithError(req.Context().Err()) })
	m.running.Go(func() {
		defer stop()
		m.handler.ServeHTTP(w, received)
		w.Flush()
		out.Close()
	})
	<-w.head
	if err := req.Context().Err(); err != nil {
		in.Close()
		return nil, err
	}
	return w.response, nil
}
