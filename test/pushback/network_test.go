package pushback_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const pageBytes, headBytes = 100_000, 300

// sites is the transport.Sender of all gateways. Every host has the same model.
type sites struct {
	model, robotsModel  model
	robots              string
	roundTrip, pageTime time.Duration
	// jitter is the fraction by which the time for a page varies.
	jitter     float64
	delay      func(v *visit) time.Duration
	pageFields func(v *visit) []message.Field
	log        audit.Log
	trace      *trace
	decided    *decisionLog
	digest     *digest

	mu sync.Mutex
	// random draws the times of the pages.
	random *rand.Rand
	// busy counts the pages that are being served, by address and by cookie.
	busy    map[string]int
	allBusy int
	// requests and rejected count what the model has seen. vendorPages and vendorBytes count the
	// traffic through the rotating proxy.
	requests, rejected, vendorPages, vendorBytes int
	// turnedAway says that a connection has failed. A gateway cannot tell that from a fault of its
	// proxy.
	turnedAway bool
	// batches counts the pages that each cursor has served.
	batches map[string]int
	// tunnels has the connections that were opened through flaky exits.
	tunnels []*tunnelUse
}

func newSites(s *setup) *sites {
	return &sites{
		model: s.model, robotsModel: s.robotsModel, robots: s.robots, roundTrip: s.roundTrip, pageTime: s.pageTime, jitter: s.jitter, delay: s.delay,
		pageFields: s.pageFields, busy: map[string]int{}, batches: map[string]int{}, trace: s.trace, decided: s.decided, digest: newDigest(),
		random: rand.New(rand.NewPCG(uint64(s.seed), 7)),
	}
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
	conn, broken, sent := &stream{cut: cancel}, &transport.Fault{Progress: transport.Sent}, time.Now()
	if !a.User.Attach(conn) || !sleep(ctx, s.roundTrip/2) {
		return nil, &transport.Fault{}
	}

	address := addressOf(a)
	v, r := s.arrive(address, req)
	if r == nil || !r.refuses {
		a.Reused = a.Reuse // these proxies always have an idle connection
		connected(a)
	}

	size := 0
	if r == nil && req.Method != http.MethodHead {
		size = pageBytes
	}

	r = s.respond(ctx, v, r, auditedVisit(req, a, sent))
	switch {
	case r.drops:
		return nil, silence(ctx, a)
	case req.Path == "/robots.txt" && size > 0:
		head := message.Head{Status: http.StatusOK, Fields: r.fields, Length: int64(len(s.robots))}
		return &message.Response{Head: head, Body: &message.Buffer{Content: []byte(s.robots)}}, nil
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
	return &message.Response{Status: r.status, Fields: r.with("Content-Type", "text/html").fields, Length: int64(size), Body: &message.Buffer{}}, nil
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

// respond returns the response to v, and records the visit for the auditor. That is r if the model
// has rejected v. Otherwise it is the page, after the time that the site takes for it.
func (s *sites) respond(ctx context.Context, v *visit, r *rejection, seen audit.Visit) *rejection {
	if r != nil && r.turnsAway() {
		return r
	}

	number := ""
	// A tunnel test sends no request, and neither does a try that is cut while it connects.
	if ctx.Err() == nil && seen.Method != http.MethodConnect {
		number = s.log.Arrive(seen)
		defer s.log.Leave(number, r != nil && r.isTrouble())
	}

	if r == nil {
		r = s.render(ctx, v)
	}

	if wait, err := strconv.Atoi(valueOf(&message.Response{Fields: r.fields}, "Retry-After")); err == nil {
		s.log.StatesEnd(time.Now().Add(time.Duration(wait) * time.Second))
	}
	return r.with(audit.VisitField, number)
}

func (s *sites) render(ctx context.Context, v *visit) *rejection {
	page := status(http.StatusOK)
	if v.url == "/robots.txt" {
		return page
	}
	if s.pageFields != nil {
		page.fields = s.pageFields(v)
	}
	defer s.leave(v)
	sleep(ctx, v.delay)
	if v.batch > 0 {
		return page.with(batchField, strconv.Itoa(v.batch))
	}
	return page
}

// silence simulates a firewall that drops packets. An open connection stays silent, and a new one
// times out.
func silence(ctx context.Context, a *transport.Attempt) *transport.Fault {
	if !a.Reuse {
		sleep(ctx, a.ConnectTimeout)
		return &transport.Fault{Cause: transport.TimedOut, Progress: transport.Connected}
	}
	timeout := a.ResponseTimeout
	if timeout == 0 {
		timeout = 2 * time.Minute
	}
	if sleep(ctx, timeout) {
		return &transport.Fault{Cause: transport.TimedOut, Progress: transport.Sent}
	}
	return &transport.Fault{Progress: transport.Sent}
}

// arrive asks the model how the site responds. Unless the model rejects the visit, the site is busy
// with it until leave is called.
func (s *sites) arrive(address string, req *message.Request) (*visit, *rejection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cookie := cookieOf(req)
	v := &visit{address: address, method: req.Method, host: req.Authority, url: req.Path, now: time.Now(), cookie: cookie, busy: s.busy[address], allBusy: s.allBusy, cookieBusy: s.busy[cookie]}

	if key := cmp.Or(req.Find("X-Api-Key"), req.Find("User-Agent")); key != nil {
		v.key = key.Value
	}
	if body, posted := req.Body.(*message.Buffer); posted {
		v.url = string(body.Content)
	}

	r := s.judgeLocked(v)
	s.trace.visit(v, r)
	s.decided.visit(v, req.Path, r)
	s.digest.received(address, req)
	if r != nil && r.turnsAway() {
		s.turnedAway = true
		s.log.ConnectionFailed(address)
	}
	return v, r
}

func (s *sites) judgeLocked(v *visit) *rejection {
	if v.url == "/robots.txt" {
		if s.robotsModel == nil {
			return nil
		}
		return s.robotsModel(v)
	}

	s.requests++
	if r := s.model(v); r != nil {
		s.rejected++
		return r
	}

	s.busy[v.address]++
	s.busy[v.cookie]++
	s.allBusy++

	if cursor := v.cursor(); cursor != "" {
		s.batches[cursor]++
		v.batch = s.batches[cursor]
	}

	v.delay = seconds(s.pageTime.Seconds() * (1 + uniform(s.random, -s.jitter, s.jitter)))
	if s.delay != nil {
		v.delay += s.delay(v)
	}
	return nil
}

func cookieOf(req *message.Request) string {
	if f := req.Find("Cookie"); f != nil {
		return f.Value
	}
	return ""
}

func (s *sites) leave(v *visit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[v.address]--
	s.busy[v.cookie]--
	s.allBusy--
}

func (s *sites) count(address string, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.HasPrefix(address, vendorName) {
		s.vendorPages += size / pageBytes
		s.vendorBytes += headBytes + size
	}
}
