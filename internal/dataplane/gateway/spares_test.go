package gateway_test

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// distantClock stands still, but whatever is timed with it has taken 20 ms. That makes a proxy on
// loopback a distant one.
type distantClock struct{ *clocktesting.FakeClock }

func (c distantClock) Since(t time.Time) time.Duration {
	return c.FakeClock.Since(t) + 20*time.Millisecond
}

// front is the network in front of a real proxy. It sees which connections carry no request yet,
// and can break them.
type front struct {
	*replica
	clock *clocktesting.FakeClock

	mu sync.Mutex
	// unused has the open connections without a request, and for each what happens to its request
	// in place of the proxy, or nil.
	unused map[net.Conn]func(net.Conn)
	// accepted counts all connections.
	accepted atomic.Int32
}

// newFront starts a distant proxy named vendor, and a gateway.
func newFront(t *testing.T, scheme string, change ...func(*gateway.Options)) *front {
	r := newRig(t)
	f := &front{clock: clocktesting.NewFakeClock(time.Now()), unused: map[net.Conn]func(net.Conn){}}
	r.addProxy("vendor")
	behind := r.addressOf("vendor")
	l := servers.Listen(r, servers.AnyPort)
	var trust *v1alpha1.EndpointTLS
	if scheme == "https" {
		s := httptest.NewTLSServer(nil)
		s.Close()
		l = tls.NewListener(l, s.TLS)
		trust = &v1alpha1.EndpointTLS{
			CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}),
		}
	}

	servers.Accept(r, l, func(c net.Conn) {
		f.accepted.Add(1)
		f.relay(c, behind, scheme)
	})

	r.put(r.fleet.Get(key("vendor")), func(p *fleet.Proxy) {
		p.Endpoint.Scheme = scheme
		p.Endpoint.Port = servers.Port(l)
		p.TLS = trust
	})

	f.replica = r.startGateway(append([]func(*gateway.Options){func(o *gateway.Options) {
		o.Clock = distantClock{f.clock}
	}}, change...)...)
	return f
}

func (f *front) relay(c net.Conn, behind, scheme string) {
	defer c.Close()
	if secure, is := c.(*tls.Conn); is && secure.Handshake() != nil {
		return
	}

	proxy, err := net.Dial("tcp", behind)
	if err != nil {
		return
	}
	defer proxy.Close()

	if scheme == "socks5" { // the greeting and the login are not yet a request
		for _, size := range []int{4, 3 + len("vendor") + len("secret")} {
			if _, err := io.CopyN(proxy, c, int64(size)); err != nil {
				return
			}
			io.CopyN(c, proxy, 2)
		}
	}

	f.mu.Lock()
	f.unused[c] = nil
	f.mu.Unlock()
	first := make([]byte, 1)
	_, err = io.ReadFull(c, first)
	f.mu.Lock()
	fault := f.unused[c]
	delete(f.unused, c)
	f.mu.Unlock()
	if err != nil {
		return
	}
	if fault != nil {
		fault(c)
		return
	}

	proxy.Write(first)
	go io.Copy(c, proxy)
	io.Copy(proxy, c)
}

func (f *front) spares() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.unused)
}

func (f *front) tunnels(n int) {
	f.Helper()
	for range n {
		f.want("a tunnel", f.via("shop.test", ""), "vendor")
	}
}

// makeBusy opens tunnels until the proxy has a spare.
func (f *front) makeBusy() {
	f.Helper()
	f.tunnels(3)
	eventually.True(f, "the proxy has a spare", func() bool { return f.spares() > 0 })
}

func (f *front) awaitNoSpares() {
	f.Helper()
	eventually.True(f, "the spares are closed", func() bool { return f.spares() == 0 })
}

// untilASpareIsUsed opens tunnels until one begins on a connection that was open before it. fault
// then handles its request.
func (f *front) untilASpareIsUsed(fault func(net.Conn)) {
	f.Helper()
	var used atomic.Bool
	eventually.True(f, "a tunnel uses a spare", func() bool {
		f.mu.Lock()
		for c := range f.unused {
			f.unused[c] = func(c net.Conn) {
				used.Store(true)
				fault(c)
			}
		}
		f.mu.Unlock()
		f.tunnels(1)
		return used.Load()
	})
}

func (f *front) wantNoBlame() {
	f.Helper()
	if n := f.Stats().UpstreamFailures; n != 0 {
		f.Errorf("%d failures count against the proxy", n)
	}
}

func TestSpares_CarryTheTunnelsOfABusyProxyAndCloseWhenItIsIdle(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"http", "https", "socks5"} {
		t.Run(scheme, func(t *testing.T) {
			f := newFront(t, scheme)
			f.makeBusy()
			const tunnels, most = 30, 8
			f.tunnels(tunnels)
			f.mu.Lock()
			before := slices.Collect(maps.Keys(f.unused))
			f.mu.Unlock()
			f.tunnels(tunnels)
			f.mu.Lock()
			for _, c := range before {
				if _, unused := f.unused[c]; unused {
					t.Error("a spare was passed over")
				}
			}
			f.mu.Unlock()
			if n := f.accepted.Load(); n > 3+2*tunnels+most {
				t.Errorf("%d connections for %d tunnels", n, 3+2*tunnels)
			}

			open := f.connect("shop.test", "")
			f.clock.Step(8 * time.Second)
			f.awaitNoSpares()
			if !open.works() {
				t.Error("a tunnel has ended with the spares")
			}
			f.wantNoBlame()
		})
	}
}

func TestSpares_ADeadOneLosesNoRequestAndBlamesNoProxy(t *testing.T) {
	t.Parallel()
	respond := func(status int) func(net.Conn) {
		return func(c net.Conn) {
			fmt.Fprintf(c, "HTTP/1.1 %d Status\r\n\r\n", status)
			io.Copy(io.Discard, c)
		}
	}

	for name, fault := range map[string]func(net.Conn){
		"it closes as the request arrives": func(net.Conn) {},
		"it times out just then":           respond(http.StatusRequestTimeout),
		"it was one too many":              respond(http.StatusTooManyRequests),
		"it is silent":                     func(c net.Conn) { io.Copy(io.Discard, c) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFront(t, "http", func(o *gateway.Options) { o.DialTimeout = dialTimeoutToAwait })
			f.makeBusy()
			f.untilASpareIsUsed(fault)
			f.awaitNoSpares()
			f.wantNoBlame()
		})
	}

	t.Run("it was closed after an error page", func(t *testing.T) {
		f := newFront(t, "http")
		f.makeBusy()
		f.mu.Lock()
		for c := range f.unused {
			io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n\r\n")
			c.Close()
		}
		f.mu.Unlock()
		f.tunnels(3)
		f.wantNoBlame()
	})
}

func TestSpares_CloseWhenTheProxyChangesOrTheGatewayStops(t *testing.T) {
	t.Parallel()
	changing := func(change func(*fleet.Proxy)) func(*front) {
		return func(f *front) { f.put(f.fleet.Get(key("vendor")), change) }
	}
	for name, change := range map[string]func(*front){
		"endpoint": changing(func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" }),
		"certificate": changing(func(p *fleet.Proxy) {
			p.Endpoint.Certificate = string(p.TLS.CABundle)
		}),
		"instance": changing(func(p *fleet.Proxy) { p.UID = "another" }),
		"cordon":   changing(func(p *fleet.Proxy) { p.Cordoned = true }),
		"cap":      changing(capped),
		"removal":  func(f *front) { f.fleet.Remove(key("vendor"), "vendor") },
		"Budget":   func(f *front) { f.setBudget(1 << 30) },
		"shutdown": func(f *front) { f.CutAll() },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFront(t, "https")
			f.makeBusy()
			change(f)
			f.awaitNoSpares()
		})
	}
}

func TestSpares_AreNotOpenedWhereTheyWouldCostMoreThanTheySave(t *testing.T) {
	t.Parallel()
	const requests = 10

	// with changes the proxy, and continues with a gateway that knows of that.
	with := func(change func(*front)) func(*front) {
		return func(f *front) {
			change(f)
			f.replica = f.startGateway(func(o *gateway.Options) { o.Clock = distantClock{f.clock} })
			f.tunnels(requests)
		}
	}
	changing := func(change func(*fleet.Proxy)) func(*front) {
		return with(func(f *front) { f.put(f.fleet.Get(key("vendor")), change) })
	}

	for name, use := range map[string]func(*front){
		"capped":   changing(func(p *fleet.Proxy) { p.Cap = 100 }),
		"priced":   changing(func(p *fleet.Proxy) { p.Price.PerGB = 1 }),
		"rotating": changing(func(p *fleet.Proxy) { p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{}) }),
		"Budget":   with(func(f *front) { f.setBudget(1 << 30) }),
		"nearby": func(f *front) {
			f.replica, _ = f.startStoppedGateway()
			f.tunnels(requests)
		},
		"seldom used": func(f *front) {
			for range requests {
				f.tunnels(1)
				f.clock.Step(5 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFront(t, "http")
			use(f)
			if n := f.accepted.Load(); n != requests {
				t.Errorf("%d connections for %d tunnels", n, requests)
			}
		})
	}
}
