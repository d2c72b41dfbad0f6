package gateway_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const apiToken, teamToken, gatewayToken = "token-of-the-default-principal", "token-of-a-team", "token-of-the-gateways"

// rig is the operator's real ledger and API over a fleet that the test sets, with real proxies and
// one site that has every name.
type rig struct {
	*testing.T
	fleet   *fleet.Store
	ledger  *lease.Ledger
	api     string
	stopAPI func()
	client  *client.Client
	access  client.Access
	site    *httptest.Server
	team    atomic.Pointer[server.Principal]
	hits    atomic.Int32
	// teamChanged is closed and replaced by setTeam.
	teamChanged atomic.Pointer[chan struct{}]
	// slow ends the requests for /slow when it is closed.
	slow            chan struct{}
	probed, working sync.Map
	doubted         sync.Map
	health          atomic.Pointer[health.Engine]
	ca              atomic.Pointer[authority.Authority]
	trusted         *x509.CertPool
	sites           site.Holder
	budgets         budget.Book
	// newToken, unless it is empty, is the GATEWAY_TOKEN of the next operator, and previousToken
	// its GATEWAY_TOKEN_PREVIOUS.
	newToken, previousToken string
}

func (r *rig) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	p, ok := r.All()[hash]
	return p, ok
}

func (r *rig) Changed() <-chan struct{} { return *r.teamChanged.Load() }

// setTeam tells the gateways at once.
func (r *rig) setTeam(p *server.Principal) {
	r.team.Store(p)
	if told := r.teamChanged.Swap(new(make(chan struct{}))); told != nil {
		close(*told)
	}
}

func (r *rig) All() map[[sha256.Size]byte]server.Principal {
	if p := r.team.Load(); p != nil {
		return map[[sha256.Size]byte]server.Principal{sha256.Sum256([]byte(teamToken)): *p}
	}
	return nil
}

func newRig(t *testing.T, change ...func(*lease.Options)) *rig {
	t.Parallel()
	r := &rig{T: t, fleet: fleet.NewStore(), api: ports.Address(t), slow: make(chan struct{})}
	r.setTeam(&server.Principal{Name: "team"})
	r.site = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.hits.Add(1)
		switch req.URL.Path {
		case "/pay":
			w.WriteHeader(http.StatusPaymentRequired)
		case "/drop":
			panic(http.ErrAbortHandler)
		case "/slow":
			select {
			case <-r.slow:
			case <-req.Context().Done():
			}
		case "/hang":
			<-req.Context().Done()
		}
		fmt.Fprint(w, req.Host, req.Header.Get("Proxy-Authorization"))
	}))
	r.Cleanup(r.site.Close)

	ca, trusted := r.newCA()
	r.ca.Store(ca)
	r.trusted = trusted
	r.budgets.SetBudgets(nil)
	r.budgets.Loaded()
	r.startOperator(change...)
	r.client, r.access = r.login(apiToken)
	return r
}

// Cleanup is like that of testing.T, but lets go of f once it has run. Package testing keeps the
// cleanups of parallel tests until the last test has ended, and with them every gateway and ledger.
func (r *rig) Cleanup(f func()) {
	r.T.Cleanup(func() {
		f()
		f = nil
	})
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// background runs f until stop is called or the test ends.
func (r *rig) background(f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	stop = func() { cancel(); running.Wait() }
	r.Cleanup(stop)
	return stop
}

// startOperator starts a new ledger on the same address.
func (r *rig) startOperator(change ...func(*lease.Options)) {
	o := lease.Options{Fleet: r.fleet, Clock: clock.RealClock{}, Sites: r.sites.Index}
	for _, c := range change {
		c(&o)
	}

	ledger, err := lease.New(o)
	r.must(err)
	var inspection server.InspectionOptions
	if r.ca.Load() != nil {
		inspection.Authority = r.ca.Load
	}

	api, err := server.New(server.Options{
		Token: apiToken, Tokens: r, Fleet: r.fleet, Ledger: ledger, Clock: clock.RealClock{},
		ShutdownTimeout: time.Millisecond,
		Inspection:      inspection, Sites: &r.sites, Budgets: &r.budgets,
		Gateway: server.GatewayOptions{
			Token: cmp.Or(r.newToken, gatewayToken), PreviousToken: r.previousToken,
			ExternalAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
			Probe:         func(key types.NamespacedName) { r.probed.Store(key.Name, true) },
			Doubt:         func(key types.NamespacedName) { r.doubted.Store(key.Name, true) },
			Working:       func(key types.NamespacedName) { r.working.Store(key.Name, true) },
			Confirm: func(key types.NamespacedName, within time.Duration) bool {
				probes := r.health.Load()
				return probes != nil && probes.Confirm(key, within)
			},
		},
	})

	r.must(err)
	r.ledger = ledger
	r.background(func(ctx context.Context) { ledger.Start(ctx) })
	served := api.Listener(r.api, nil)
	r.stopAPI = r.background(func(ctx context.Context) { served.Start(ctx) })
	_, err = served.Addr(r.Context())
	r.must(err)
}

func (r *rig) login(token string) (*client.Client, client.Access) {
	c, err := client.New(client.Options{BaseURL: "http://" + r.api, Token: token})
	r.must(err)
	r.Cleanup(func() { c.Close(context.Background()) })
	access, err := c.Access(r.Context())
	r.must(err)
	return c, access
}

func (r *rig) serve(config forwardproxy.Config) (s *forwardproxy.Server, address string, stop func()) {
	l := servers.Listen(r, ports.Address(r))
	s = servers.Proxy(r, l, config)
	return s, l.Addr().String(), r.background(func(ctx context.Context) { <-ctx.Done(); s.Shutdown(ctx); l.Close() })
}

func (r *rig) addressOf(proxy string) string { return r.fleet.Get(key(proxy)).Endpoint.Address() }

// addProxy starts a proxy that leads every name but down.test to the site, and returns the function
// that kills it.
func (r *rig) addProxy(name string, change ...func(*fleet.Proxy)) (kill func()) {
	_, address, kill := r.serve(forwardproxy.Config{
		SOCKS5: true, Authorize: forwardproxy.StaticCredentials(name, "secret"),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if strings.HasPrefix(address, "down.test") {
				return nil, io.EOF
			}
			return new(net.Dialer).DialContext(ctx, network, r.site.Listener.Addr().String())
		},
	})
	r.put(&fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeExternal, Provisioned: true,
		Attributes: map[string]string{"name": name},
		Endpoint: fleet.Endpoint{
			Scheme: "http", Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(address).Port()),
		},
		Credentials: &provider.Credentials{Username: name, Password: "secret"},
	}, change...)
	return kill
}

func key(name string) types.NamespacedName { return types.NamespacedName{Namespace: "ns", Name: name} }

func (r *rig) put(from *fleet.Proxy, change ...func(*fleet.Proxy)) {
	p := *from
	for _, c := range change {
		c(&p)
	}
	subject := p.Subject()
	r.fleet.Apply(&p)
	r.fleet.SetVerdict(p.Key, fleet.Verdict{Subject: subject, Health: fleet.Healthy})
}

func capped(p *fleet.Proxy) { p.Cap = 1 }

// replica is one gateway.
type replica struct {
	*rig
	*gateway.Gateway
	server  *forwardproxy.Server
	address string
	// stop returns when the gateway has sent its last report.
	stop func()
}

// dialTimeoutToAwait is for the tests that wait for a socket's deadline, which is in real time. It is no
// shorter than the program's default, because their other connections must meet it on a busy machine.
const dialTimeoutToAwait = 15 * time.Second

// patientCalls carries the calls of a gateway, and ignores their deadlines. Even on the real clock, a
// missed deadline would lose a turn that the operator has granted.
type patientCalls struct{ http.RoundTripper }

func (p patientCalls) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path == "/healthz" { // Only its deadline ends a ping to an operator that hangs.
		return p.RoundTripper.RoundTrip(req)
	}
	return eventually.PatientTransport{Next: p.RoundTripper}.RoundTrip(req)
}

func (r *rig) startGateway(change ...func(*gateway.Options)) *replica {
	o := gateway.Options{
		API: "http://" + r.api, Token: gatewayToken, DialTimeout: time.Minute,
		MaxStale: time.Hour, MaxPerPrincipal: 1000, MaxSessions: 1000, MaxConnections: 2000,
	}
	o.Clock = patientClock{}
	o.IdleTime, o.RoomPatience = time.Hour, time.Hour // on a busy machine, the connections that a test counts would be closed
	for _, c := range change {
		c(&o)
	}
	_, o.IgnoreSpeed = o.Clock.(patientClock)
	if o.Network.Operator == nil {
		calls := &http.Transport{}
		r.Cleanup(calls.CloseIdleConnections)
		o.Network.Operator = patientCalls{calls}
	}

	g := &replica{rig: r, Gateway: gateway.New(o)}
	g.stop = r.background(g.Run)
	g.server, g.address, _ = r.serve(forwardproxy.Config{
		Backend: g.Gateway, MaxConnections: o.MaxConnections, DisplaceIdle: g.Shared,
		Name: "egress-gateway", CodeAsReason: true, SOCKS5: true, IdleTimeout: time.Hour,
	})

	if o.Token == gatewayToken {
		eventually.True(r, "the gateway is ready", g.Ready)
	}
	return g
}

// tunnel is the client's end of a CONNECT.
type tunnel struct {
	net.Conn
	*http.Response
	in *bufio.Reader
	// proxy is the name without the namespace.
	proxy string
}

// send sends one request with the given credentials, and reads the head of the response.
func (g *replica) send(line, credentials string) *tunnel {
	c, err := net.Dial("tcp", g.address)
	if err != nil {
		g.Error(err)
		return &tunnel{Response: &http.Response{}}
	}

	g.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(eventually.DefaultLimit))
	fmt.Fprintf(c, "%s HTTP/1.1\r\nProxy-Authorization: Basic %s\r\n\r\n",
		line, base64.StdEncoding.EncodeToString([]byte(credentials)))
	t := &tunnel{Conn: c, in: bufio.NewReader(c)}
	if t.Response, err = http.ReadResponse(t.in, nil); err != nil {
		g.Errorf("%s: %v", line, err)
		t.Response = &http.Response{}
	}

	t.proxy = strings.TrimPrefix(t.Header.Get("X-Egress-Proxy"), "ns/")
	return t
}

func (g *replica) credentials(parameters string) string {
	return g.access.Username + parameters + ":" + g.access.Password.Reveal()
}

func (g *replica) connect(host, parameters string) *tunnel {
	return g.send("CONNECT "+host+":443", g.credentials(parameters))
}

// via opens a tunnel, uses it, closes it, and returns the proxy's name or else the status.
func (g *replica) via(host, parameters string) string {
	t := g.connect(host, parameters)
	defer t.Conn.Close()

	if t.StatusCode != http.StatusOK {
		return t.Status
	}
	if !t.works() {
		return "broken tunnel through " + t.proxy
	}
	return t.proxy
}

func (t *tunnel) works() bool {
	io.WriteString(t.Conn, "GET / HTTP/1.1\r\nHost: site\r\n\r\n")
	resp, err := http.ReadResponse(t.in, nil)
	if err != nil {
		return false
	}
	body, _ := io.ReadAll(resp.Body)
	return string(body) == "site"
}

// closed waits for the other side to close the tunnel.
func (t *tunnel) closed() bool {
	_, err := t.in.ReadByte()
	return err != nil && !wire.IsTimeout(err)
}

func (r *rig) want(what, got, want string) {
	r.Helper()
	if got != want {
		r.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (r *rig) ban(name, target string) {
	r.must(r.client.ReportProxy(r.Context(), "ns", name, client.Report{Result: client.ResultBanned, Target: target}))
}
