package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// Defaults of TransportOptions.
const (
	DefaultIdleTimeout = 30 * time.Second
	DefaultMaxLeases   = 100
)

const (
	maxMaxLeases   = 100_000
	maxIdleTimeout = time.Hour
)

// TransportOptions configure a Transport.
type TransportOptions struct {
	// Client leases the proxies. Required. Close the transport before the client.
	Client *Client
	// Lease is the template for lease requests. Leave its Target empty, because the transport sets it
	// for every lease. If its Wait is 0, a request fails with *NoMatchError when no proxy is free.
	Lease Request
	// RequestsPerLease is the number of requests after which a lease is replaced. 1 gives every
	// request its own lease, and 0 means no limit.
	RequestsPerLease int
	// ConcurrencyPerLease is how many requests may share a lease at the same time. A request counts
	// until its response body is closed. Further requests get additional leases. 0 means no limit.
	ConcurrencyPerLease int
	// IdleTimeout is how long a lease may go unused before it is released. The maximum is 1 h, and
	// 0 means 30 s.
	IdleTimeout time.Duration
	// MaxLeases limits the total number of leases across all target hosts. The range is 1 to 100,000,
	// and 0 means 100. At the limit, the lease that has been idle longest is released, and requests wait
	// if no lease is idle. A dead proxy's lease does not count while it is being replaced.
	MaxLeases int
	// Classify maps every response or error to a Result. If it is nil, DefaultClassify is used. It
	// must not read or close the body, and it is called concurrently. After ResultRateLimited or
	// ResultBanned, the lease gets no further requests.
	Classify func(*http.Response, error) Result
	// Target returns the host name to lease a proxy for, in any form that CanonicalTarget accepts,
	// or "" for no specific host. If Target is nil, the host of the request's URL is used. It is
	// called concurrently and must not modify the request.
	Target func(*http.Request) (string, error)
	// Base is cloned for each lease and supplies TLS settings and timeouts. Its Proxy and
	// OnProxyConnectResponse are replaced, and its Dial, DialTLS and DialTLSContext are ignored. If
	// it is nil, http.DefaultTransport's settings apply, with a dial timeout of 10 s.
	Base *http.Transport
}

// Transport is an http.RoundTripper that sends requests through leased proxies. For each target
// host it leases a proxy, sends requests through it and classifies the responses. When it no longer
// needs the lease, it reports the result and releases the lease:
//
//	             RequestsPerLease used, banned or rate limited,
//	             idle, draining, lost, dead proxy, Close            last body closed
//	lease in use ───────────────────────────────────────▶ retired ──────────────────▶ reported, released
//
// Every lease has its own connections, which are closed when the lease ends. Nothing is ever sent
// through a lost lease, and a request in flight is aborted when its lease is lost. Each lease gets
// one report. A ban or rate limit is reported before RoundTrip returns, so that the next request
// gets another exit address. Otherwise "ok" is reported at the end.
//
// If a proxy is dead (it is unreachable, rejects the credentials, is overloaded or drops the
// connection), its lease is replaced and the request is retried once through another proxy. This
// requires that the body can be rewound, and that the request has not been sent yet or is
// idempotent (GET, HEAD, OPTIONS, TRACE, or with an Idempotency-Key). On a rotating proxy, every
// lease has its own exit address, and any failure replaces the lease.
//
// A lease is held until its response bodies are closed. A caller that keeps bodies from MaxLeases
// hosts open and then requests another host deadlocks, so give requests a deadline. All methods are
// safe for concurrent use.
type Transport struct {
	o  TransportOptions
	wg sync.WaitGroup // the goroutines of slots

	mu     sync.Mutex
	closed bool
	slots  map[*slot]struct{}
	// open holds the slots that still accept requests, by target host.
	open map[string][]*slot
	// count is how many slots count against MaxLeases.
	count int
	// changed is closed and replaced to wake the requests that are blocked by MaxLeases.
	changed chan struct{}
}

// NewTransport returns a Transport. It does not block. It returns an error that names the option if
// an option is missing or out of range.
func NewTransport(o TransportOptions) (*Transport, error) {
	if o.Client == nil {
		return nil, errors.New("client: TransportOptions.Client is required")
	}
	if o.IdleTimeout == 0 {
		o.IdleTimeout = DefaultIdleTimeout
	}
	if o.MaxLeases == 0 {
		o.MaxLeases = DefaultMaxLeases
	}

	switch {
	case o.Lease.Target != "":
		return nil, errors.New("client: TransportOptions.Lease.Target must be empty: it is filled in for every lease")
	case o.RequestsPerLease < 0:
		return nil, fmt.Errorf("client: RequestsPerLease %d is negative", o.RequestsPerLease)
	case o.ConcurrencyPerLease < 0:
		return nil, fmt.Errorf("client: ConcurrencyPerLease %d is negative", o.ConcurrencyPerLease)
	case o.IdleTimeout < 0 || o.IdleTimeout > maxIdleTimeout:
		return nil, fmt.Errorf("client: IdleTimeout %v is not within 0 and %v", o.IdleTimeout, maxIdleTimeout)
	case o.MaxLeases < 1 || o.MaxLeases > maxMaxLeases:
		return nil, fmt.Errorf("client: MaxLeases %d is not within 1 and %d", o.MaxLeases, maxMaxLeases)
	}

	if _, err := o.Lease.checked(); err != nil {
		return nil, err
	}
	if o.Classify == nil {
		o.Classify = DefaultClassify
	}
	if o.Target == nil {
		o.Target = func(req *http.Request) (string, error) { return req.URL.Hostname(), nil }
	}
	if o.Base == nil {
		o.Base = baseTransport()
	}
	return &Transport{o: o, slots: map[*slot]struct{}{}, open: map[string][]*slot{}, changed: make(chan struct{})}, nil
}

func baseTransport() *http.Transport {
	if t, ok := http.DefaultTransport.(*http.Transport); ok {
		t = t.Clone()
		t.DialContext = nil
		return t
	}

	return &http.Transport{
		ForceAttemptHTTP2:   true,
		TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout:     90 * time.Second,
	}
}

// RoundTrip implements http.RoundTripper. It blocks until it has a lease and then the response
// header, or until the request's context ends. It returns the context's error, an error from
// Client.Acquire, *ProxyError, ErrClosed, the reason why the lease was lost, or an error from
// net/http. No error contains the proxy's password.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	target, err := t.target(req)
	if err != nil {
		closeBody(req)
		return nil, err
	}

	s, err := t.take(req.Context(), target)
	if err != nil {
		closeBody(req)
		return nil, err
	}

	resp, again, err := s.send(req)
	if !again {
		t.put(s)
		return resp, err
	}

	second, takeErr := t.takeInstead(req.Context(), s)
	if takeErr != nil {
		return nil, fmt.Errorf("%w (no other proxy: %w)", err, takeErr)
	}
	if req, takeErr = rewound(req); takeErr != nil {
		t.put(second)
		return nil, takeErr
	}

	resp, again, err = second.send(req)
	if again {
		t.retire(second)
	}
	t.put(second)
	return resp, err
}

func (t *Transport) target(req *http.Request) (string, error) {
	if req.URL == nil || (req.URL.Scheme != "http" && req.URL.Scheme != "https") {
		return "", errors.New("client: only http and https URLs can be requested")
	}
	host, err := t.o.Target(req)
	if err != nil || host == "" {
		return "", err
	}
	return CanonicalTarget(host)
}

// rewound returns a copy of req with a fresh body from GetBody, or req itself if it has no body.
func rewound(req *http.Request) (*http.Request, error) {
	if req.Body == nil || req.Body == http.NoBody {
		return req, nil
	}

	body, err := req.GetBody()
	if err != nil {
		return nil, err
	}

	copied := *req
	copied.Body = body
	return &copied, nil
}

func closeBody(req *http.Request) {
	if req.Body != nil {
		_ = req.Body.Close()
	}
}

// CloseIdleConnections releases, in the background, the leases that no request uses, and closes all
// idle connections. It does not block. http.Client's method of that name calls it.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for s := range t.slots {
		if s.users == 0 {
			t.retireLocked(s)
		}
		if s.http != nil {
			s.http.CloseIdleConnections()
		}
	}
}

// Close aborts the requests in flight, reports and releases all leases, and makes later requests
// fail with ErrClosed. It blocks until that is done, or returns the context's error if ctx ends
// first. It may be called more than once.
func (t *Transport) Close(ctx context.Context) error {
	t.mu.Lock()
	t.closed = true
	for s := range t.slots {
		t.retireLocked(s)
		s.cut(ErrClosed)
	}
	t.mu.Unlock()

	done := make(chan struct{})
	go func() {
		t.wg.Wait()
		close(done)
	}()

	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
