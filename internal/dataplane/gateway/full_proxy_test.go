package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
)

// limitedProxy is a vendor that allows only so many connections.
type limitedProxy struct {
	slots   chan struct{}
	refused atomic.Int32
}

// addLimitedProxy adds the proxy "vendor". refuse handles each connection above the limit, which
// waits if refuse is nil.
func (w *web) addLimitedProxy(scheme string, limit int, refuse func(net.Conn)) *limitedProxy {
	p := &limitedProxy{slots: make(chan struct{}, limit)}
	w.addExitBehind("vendor", scheme, func(c net.Conn, behind string) { p.serve(c, behind, refuse) })
	return p
}

// addExitBehind adds a proxy whose connections go to serve, which is told the address of a working
// proxy.
func (w *web) addExitBehind(name, scheme string, serve func(c net.Conn, behind string), change ...func(*fleet.Proxy)) {
	w.addExit(name, change...)
	behind := w.addressOf(name)
	l := servers.TCP(w, func(c net.Conn) { serve(c, behind) })
	w.put(w.fleet.Get(key(name)), func(p *fleet.Proxy) {
		p.Endpoint.Scheme = scheme
		p.Endpoint.Port = servers.Port(l)
	})
}

func (p *limitedProxy) serve(c net.Conn, behind string, refuse func(net.Conn)) {
	select {
	case p.slots <- struct{}{}:
	default:
		p.refused.Add(1)
		if refuse != nil {
			refuse(c)
			return
		}
		p.slots <- struct{}{}
	}
	defer func() { <-p.slots }()
	servers.Relay(c, behind, nil)
}

func refuseWith(status int) func(net.Conn) {
	return func(c net.Conn) {
		http.ReadRequest(bufio.NewReader(c))
		fmt.Fprintf(c, "HTTP/1.1 %d No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status)
	}
}

func refuseByClosing(net.Conn) {}

func refuseBySOCKS(c net.Conn) {
	io.WriteString(c, "\x05\x00"+"\x05\x01\x00\x01\x00\x00\x00\x00\x00\x00")
	io.Copy(io.Discard, c)
}

// crawlHosts has four clients fetch one page from each host, and counts the responses.
func (g inspector) crawlHosts(scheme string, hosts int) string {
	var mu sync.Mutex
	results := map[string]int{}
	clients := []*crawler{g.crawler(""), g.crawler(""), g.crawler(""), g.crawler("")}
	workers.Each(g.Context(), hosts, len(clients), func(client, i int) error {
		result := clients[client].get(fmt.Sprintf("%s://host%d.test/", scheme, i+1)).String()
		clients[client].CloseIdleConnections()
		mu.Lock()
		defer mu.Unlock()
		results[result]++
		return nil
	})
	return fmt.Sprint(results)
}

func (g inspector) wantNoFailedTry() {
	g.Helper()
	g.want("failures of the proxy", fmt.Sprint(g.Stats().UpstreamFailures), "0")
	g.want("control requests", fmt.Sprint(g.Stats().Controls), "0")
}

func emptyPage(http.ResponseWriter, visit) {}

func TestFullProxy_ABroadCrawlStaysBelowAHundredConnections(t *testing.T) {
	w := newWeb(t, emptyPage)
	vendor := w.addLimitedProxy("http", 100, refuseByClosing)
	g := w.startInspector()
	w.want("responses", g.crawlHosts("https", 200), "map[200 1:200]")
	w.want("refused connections", fmt.Sprint(vendor.refused.Load()), "0")
}

func TestFullProxy_IdleConnectionsGiveWayAndNobodyIsBlamed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		proxy, site string
		limit       int
		refuse      func(net.Conn)
	}{
		"closing":                    {"http", "https", 10, refuseByClosing},
		"closing, one for each user": {"http", "https", 4, refuseByClosing},
		"403":                        {"http", "https", 10, refuseWith(http.StatusForbidden)},
		"407":                        {"http", "https", 10, refuseWith(http.StatusProxyAuthRequired)},
		"429":                        {"http", "https", 10, refuseWith(http.StatusTooManyRequests)},
		"503":                        {"http", "https", 10, refuseWith(http.StatusServiceUnavailable)},
		"SOCKS5":                     {"socks5", "https", 10, refuseBySOCKS},
		"407 to a plain request":     {"http", "http", 10, refuseWith(http.StatusProxyAuthRequired)},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, emptyPage)
			vendor := w.addLimitedProxy(c.proxy, c.limit, c.refuse)
			g := w.startInspector()
			w.want("responses", g.crawlHosts(c.site, 30), "map[200 1:30]")
			w.want("requests at the site", fmt.Sprint(len(w.seen())), "30")
			g.wantNoFailedTry()
			if vendor.refused.Load() == 0 {
				t.Error("the limit was never reached")
			}
		})
	}
}

// makingRoomSoon closes unused connections for one that waits, but never gives that one up.
func makingRoomSoon(o *gateway.Options) { o.RoomPatience, o.DialTimeout = time.Second, time.Hour }

// The gateway cannot tell a connection that waits from one that is slow, so on a busy machine it
// makes room before the limit is reached.
func TestFullProxy_IdleConnectionsGiveWayToOneThatWaits(t *testing.T) {
	w := newWeb(t, emptyPage)
	vendor := w.addLimitedProxy("http", 10, nil)
	g := w.startInspector(makingRoomSoon)
	w.want("responses", g.crawlHosts("https", 30), "map[200 1:30]")
	w.want("requests at the site", fmt.Sprint(len(w.seen())), "30")
	g.wantNoFailedTry()
	if len(vendor.slots) == 0 {
		t.Error("the gateway has kept no connection, so none had to give way")
	}
}

func TestFullProxy_APlainCrawlSurvivesRefusalsThatLookLikeTheSites(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(net.Conn){
		"closing": refuseByClosing, "429": refuseWith(http.StatusTooManyRequests),
		"503": refuseWith(http.StatusServiceUnavailable),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, emptyPage)
			vendor := w.addLimitedProxy("http", 10, refuse)
			c := w.startInspector().crawler("")
			for n := range 30 {
				w.want("the status", fmt.Sprint(c.get(fmt.Sprintf("http://host%d.test/", n)).StatusCode), "200")
			}

			if n := vendor.refused.Load(); n == 0 || n > 3 {
				t.Errorf("the proxy has refused %d connections", n)
			}
		})
	}
}

func TestFullProxy_SparesGiveWay(t *testing.T) {
	w := newWeb(t, emptyPage)
	vendor := w.addLimitedProxy("http", 4, refuseWith(http.StatusProxyAuthRequired))
	g := w.startInspector(func(o *gateway.Options) { o.Clock = distantClock{clocktesting.NewFakeClock(time.Now())} })
	for range 3 {
		w.want("a tunnel", g.connect("shop.test", "").Status, "200 Connection established")
	}
	eventually.True(t, "a spare has the last connection", func() bool { return len(vendor.slots) == 4 })
	w.want("a plain request, which cannot use the spare",
		fmt.Sprint(g.crawler("").get("http://shop.test/").StatusCode), "200")
	g.wantNoFailedTry()
}

func TestFullProxy_ARefusalThatLastsReachesTheClient(t *testing.T) {
	w := newWeb(t, emptyPage)
	vendor := w.addLimitedProxy("http", 2, refuseWith(http.StatusTooManyRequests))
	g := w.startInspector()
	g.crawler("").get("/")
	eventually.True(t, "the page's connection being idle", func() bool { return g.Stats().Results.OK == 1 })
	for range 2 {
		w.want("a tunnel", g.connect("shop.test", "").Status, "200 Connection established")
	}

	before := vendor.refused.Load()
	w.want("one too many", g.connect("shop.test", ",wait=0").Status, "502 upstream_refused")
	if n := vendor.refused.Load() - before; n > 5 {
		t.Errorf("the proxy has refused %d connections", n)
	}
}
