package transport

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

var (
	shop = Server{Address: "shop.test:443", ServerName: "shop.test"}
	news = Server{Address: "news.test:443", ServerName: "news.test"}
)

// aheadRig is a transport with a --via proxy, and a route through an entry of a list behind it.
type aheadRig struct {
	*Transport
	route *Route
	// unused counts the received bytes that belong to no request.
	unused *atomic.Int64
}

// proxyTo starts a proxy that leads every tunnel to the listener to.
func proxyTo(t *testing.T, to net.Listener) net.Listener {
	l := servers.Listen(t, servers.AnyPort)
	servers.Proxy(t, l, forwardproxy.Config{
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, to.Addr().String())
		},
	})
	return l
}

func newAheadRig(t *testing.T, site net.Listener) aheadRig {
	via := proxyTo(t, proxyTo(t, site))
	r := aheadRig{unused: &atomic.Int64{}, route: &Route{
		ProxyID: "entry", List: "list", Owner: Owner{Principal: "default"}, Trust: sitecert.Trust{SkipVerify: true},
		// The gateway would reach a loopback address directly. This one is never dialled.
		Proxy: &proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "192.0.2.1", Port: 3128},
	}}
	r.Transport = New(Options{
		Via:            &upstream.Via{Proxy: proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "127.0.0.1", Port: uint16(servers.Port(via))}},
		ConnectTimeout: time.Hour, IdleTime: time.Hour, Clock: clock.RealClock{},
		Unused: func(_, down int64) { r.unused.Add(down) },
	})
	t.Cleanup(r.Close)
	return r
}

// openedAhead returns a rig in which one connection is waiting.
func openedAhead(t *testing.T) (aheadRig, AheadConn) {
	site := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(site.Close)
	r := newAheadRig(t, site.Listener)

	conn, fault := r.OpenAhead(t.Context(), shop, r.route)
	if fault != nil {
		t.Fatalf("connecting has failed: %+v", fault)
	}
	return r, conn
}

// leastHandshake is less than the bytes of a site's certificate.
const leastHandshake = 500

func TestAhead_TheHandshakesOfAnUnusedConnectionAreCounted(t *testing.T) {
	r, conn := openedAhead(t)
	conn.Discard()

	if r.unused.Load() < leastHandshake || r.idle.has("entry") {
		t.Errorf("%d bytes are counted, and the connection is kept: %t", r.unused.Load(), r.idle.has("entry"))
	}
}

func TestAhead_TheHandshakesOfAUsedConnectionCountForItsRequest(t *testing.T) {
	r, conn := openedAhead(t)
	a, user := r.attemptAhead(shop, r.route), &aheadUser{}
	a.User = user
	a.Reuse = true
	a.TakesAhead = true

	taken, err := r.acquire(t.Context(), shop.request(), a, true)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.exclusive.Cut()
	conn.Discard()

	if _, down := user.takeTraffic(); !a.OpenedAhead || down < leastHandshake || r.unused.Load() > 0 {
		t.Errorf("the request has %d bytes, and %d count as unused", down, r.unused.Load())
	}
}

func TestAhead_AStallAtTheViaProxyClosesAWaitingConnectionAndAllowsNoNewOne(t *testing.T) {
	r, _ := openedAhead(t)
	if n := r.idle.countBehindVia(); n != 1 || !r.WantsAhead(news, r.route) {
		t.Fatalf("%d connections count for the --via proxy", n)
	}

	stalled := r.room.via.begin(r.attemptAhead(shop, r.route))
	r.room.via.freeFor(stalled)
	r.room.via.freed = r.room.via.freed.Add(time.Hour) // however slow the machine is, that has just happened
	r.room.via.end(stalled, true)

	if r.idle.has("entry") || r.WantsAhead(shop, r.route) {
		t.Errorf("the connection is kept: %t, and another is wanted: %t", r.idle.has("entry"), r.WantsAhead(shop, r.route))
	}
}

func TestAhead_IsNotWantedBesideAConnectionOfAnotherPrincipal(t *testing.T) {
	r, _ := openedAhead(t)
	ofTeam := *r.route
	ofTeam.Owner.Principal = "team"
	if r.WantsAhead(shop, &ofTeam) {
		t.Error("a second connection from the same address is wanted")
	}
}

func TestAhead_IsNotWantedWhereConnectionsAreLimited(t *testing.T) {
	for name, limit := range map[string]func(*room){
		"by the proxy": func(r *room) { r.markFull("entry") },
		"by the account": func(r *room) {
			r.lists.accounts.of("list", time.Now()).ceiling = ceiling{fullAt: 100, since: time.Now()}
		},
	} {
		r, _ := openedAhead(t)
		if limit(r.room); r.WantsAhead(news, r.route) {
			t.Error("a connection is wanted although they are limited", name)
		}
	}
}

// Requests that all find a connection meet no refusal themselves. A full account would then stay
// full, and refuse the probes of its entries.
func TestAhead_FindsOutThatAnAccountIsFull(t *testing.T) {
	const limit = 16
	site := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(site.Close)

	tunnels := make(chan struct{}, limit)
	vendor := servers.Unstarted(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) {
		select {
		case tunnels <- struct{}{}:
			servers.Tunnel(w, site.Listener.Addr().String())
			<-tunnels
		default:
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	vendor.Start()

	transport := New(Options{
		ConnectTimeout: time.Hour, IdleTime: time.Hour, Clock: clock.RealClock{}, Unused: func(_, _ int64) {},
	})
	t.Cleanup(transport.Close)

	for entry := range 4 * limit {
		route := &Route{
			ProxyID: fmt.Sprint("entry", entry), List: "list", Trust: sitecert.Trust{SkipVerify: true},
			Proxy: &proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "127.0.0.1", Port: uint16(servers.Port(vendor.Listener))},
		}
		if !transport.WantsAhead(shop, route) {
			eventually.True(t, "the account has room for probes", func() bool { return len(tunnels) <= limit-2 })
			return
		}
		transport.OpenAhead(t.Context(), shop, route)
	}
	t.Errorf("connections are still opened ahead, although the account has %d of its %d", len(tunnels), limit)
}

func TestAhead_AHandshakeThatHangsEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	closed := make(chan struct{})
	r := newAheadRig(t, servers.TCP(t, func(c net.Conn) {
		c.Read(make([]byte, 1))
		cancel()
		io.Copy(io.Discard, c)
		close(closed)
	}))

	if _, fault := r.OpenAhead(ctx, shop, r.route); fault == nil || r.unused.Load() == 0 {
		t.Errorf("the fault is %+v, and %d bytes are counted", fault, r.unused.Load())
	}
	<-closed
}
