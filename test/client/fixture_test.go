package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	leasesPath   = "/v1/leases"
	testToken    = "token-SENTINEL-7f3a"
	testUser     = "user-SENTINEL-51c2"
	testPassword = "password-SENTINEL-d09e"
	// waitLimit is how long a condition may take to hold on a busy machine.
	waitLimit = 30 * time.Second
)

// rig serves the API for a fleet that the test can change. Requests pass through an interceptor, a
// reverse proxy in which tests inject faults.
type rig struct {
	t       testing.TB
	fleet   *fleet.Store
	clock   fakeClock
	ledger  *lease.Ledger
	leading atomic.Bool
	// url is the interceptor's URL. It forwards to the server whose URL is in direct.
	url    string
	direct atomic.Pointer[string]
	// before is called for each request at the interceptor. It returns true if it has handled the
	// request.
	before atomic.Pointer[func(w http.ResponseWriter, r *http.Request, forward http.Handler) bool]

	mu       sync.Mutex
	requests []string
	conns    map[string]int
}

func newRig(t testing.TB, change ...func(*lease.Options)) *rig {
	t.Helper()
	r := &rig{
		t: t, fleet: fleet.NewStore(), conns: map[string]int{},
		clock: fakeClock{clocktesting.NewFakeClock(time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)), &atomic.Int32{}},
	}
	r.leading.Store(true)
	r.ledger = r.newLedger(change...)
	r.forwardTo(r.ledger)
	r.url = r.startInterceptor(func() string { return *r.direct.Load() })
	return r
}

func (r *rig) newLedger(change ...func(*lease.Options)) *lease.Ledger {
	r.t.Helper()
	o := lease.Options{Fleet: r.fleet, Clock: r.clock.FakeClock}
	for _, c := range change {
		c(&o)
	}
	ledger, err := lease.New(o)
	must(r.t, err)
	r.background(ledger.Start)
	return ledger
}

// serve starts a server for ledger, and returns its URL.
func (r *rig) serve(ledger *lease.Ledger) string {
	r.t.Helper()
	api, err := server.New(server.Options{
		Token: testToken, Fleet: r.fleet, Ledger: ledger, Clock: r.clock.FakeClock, Leading: r.leading.Load,
		ShutdownTimeout: time.Second,
	})
	must(r.t, err)

	served := api.Listener("127.0.0.1:0", nil)
	r.background(served.Start)
	addr, err := served.Addr(r.t.Context())
	must(r.t, err)
	return "http://" + addr.String()
}

// forwardTo starts a server for ledger, and makes the interceptor forward to it.
func (r *rig) forwardTo(ledger *lease.Ledger) { r.direct.Store(new(r.serve(ledger))) }

// background runs start until the test ends.
func (r *rig) background(start func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- start(ctx) }()
	r.t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			r.t.Logf("server: %v", err)
		}
	})
}

// startInterceptor starts a reverse proxy to the URL that target returns, and returns its own URL.
func (r *rig) startInterceptor(target func() string) string {
	transport := &http.Transport{DisableCompression: true}
	forward := &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			to, _ := url.Parse(target())
			p.SetURL(to)
		},
		Transport:    transport,
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		r.requests = append(r.requests, req.Method+" "+req.URL.Path)
		r.conns[req.RemoteAddr]++
		r.mu.Unlock()
		if f := r.before.Load(); f != nil && (*f)(w, req, forward) {
			return
		}
		forward.ServeHTTP(w, req)
	}))

	r.t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	return server.URL
}

// on makes the interceptor call f for each request.
func (r *rig) on(f func(w http.ResponseWriter, req *http.Request, forward http.Handler) bool) {
	r.before.Store(&f)
}

// cutAnswers lets the next n matching requests reach the server, and then closes the connection
// instead of responding.
func (r *rig) cutAnswers(n int32, match func(*http.Request) bool) {
	var left atomic.Int32
	left.Store(n)
	r.on(func(_ http.ResponseWriter, req *http.Request, forward http.Handler) bool {
		if !match(req) || left.Add(-1) < 0 {
			return false
		}
		forward.ServeHTTP(httptest.NewRecorder(), req)
		panic(http.ErrAbortHandler)
	})
}

func acquiring(req *http.Request) bool {
	return req.Method == http.MethodPost && req.URL.Path == leasesPath
}

// count returns how many requests so far had that method and path.
func (r *rig) count(method, path string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, got := range r.requests {
		if got == method+" "+path {
			n++
		}
	}
	return n
}

// client returns a client that is closed when the test ends.
func (r *rig) client(change ...func(*client.Options)) *client.Client {
	r.t.Helper()
	o := client.Options{BaseURL: r.url, Token: testToken}
	clockOf(&o).Set(reflect.ValueOf(r.clock))
	for _, c := range change {
		c(&o)
	}

	c, err := client.New(o)
	must(r.t, err)
	r.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		_ = c.Close(ctx)
	})
	return c
}

// clockOf returns the clock of the options. The field is not exported, because only tests set it.
func clockOf(o *client.Options) reflect.Value {
	field := reflect.ValueOf(o).Elem().FieldByName("clock")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

func realTime(o *client.Options) { clockOf(o).SetZero() }

// left returns the time until a lease expires.
func (r *rig) left(l *client.Lease) time.Duration { return max(0, l.ExpiresAt().Sub(r.clock.Now())) }

// put adds a proxy to the fleet. It is available unless change says otherwise.
func (r *rig) put(name string, change ...func(*fleet.Proxy)) {
	p := &fleet.Proxy{
		Key: types.NamespacedName{Namespace: "ns", Name: name}, UID: "uid-" + name, Mode: v1alpha1.ModeManaged, Provider: "local", Attempt: 1,
		Endpoint:    fleet.Endpoint{Scheme: "http", Host: name + ".proxies.test", Port: 3128},
		ExitAddress: "198.51.100.7", Attributes: map[string]string{"country": "de"}, Provisioned: true, Phase: v1alpha1.PhaseReady,
		Credentials: &provider.Credentials{Username: testUser, Password: testPassword, Revision: "1"},
		Cap:         1, ObservedAt: r.clock.Now(),
	}
	for _, c := range change {
		c(p)
	}

	key, subject := p.Key, p.Subject()
	r.fleet.Apply(p)
	r.fleet.SetVerdict(key, fleet.Verdict{Subject: subject, Health: fleet.Healthy, Latency: 12 * time.Millisecond})
}

func (r *rig) remove(name string) {
	r.fleet.Remove(types.NamespacedName{Namespace: "ns", Name: name}, "uid-"+name)
}

func unlimited(p *fleet.Proxy) { p.Cap = 0 }
func draining(p *fleet.Proxy)  { p.Draining = true }

func (r *rig) wantLive(n int) {
	r.t.Helper()
	eventually.True(r.t, "live leases", func() bool { return r.ledger.Live() == n })
}

// step advances the clock by d, once n goroutines of the client are waiting for it.
func (r *rig) step(d time.Duration, n int32) {
	r.t.Helper()
	eventually.True(r.t, "the client to wait", func() bool { return r.clock.asleep.Load() == n })
	r.clock.Step(d)
}

// steps repeatedly advances the clock by d until the condition holds.
func (r *rig) steps(d time.Duration, what string, condition func() bool) {
	r.t.Helper()
	eventually.True(r.t, what, func() bool {
		if condition() {
			return true
		}
		r.clock.Step(d)
		return false
	})
}

func (r *rig) acquire(c *client.Client, req client.Request) *client.Lease {
	r.t.Helper()
	l, err := c.Acquire(r.t.Context(), req)
	must(r.t, err)
	return l
}
