package gateway_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// closesSocket is the status of a proxy that sends no response.
const closesSocket = 0

// terseProxy reports the hosts that begin with "down" by a status that nothing marks as its own.
type terseProxy struct {
	// broken makes it report every host like that, and flakes the next so many connections.
	broken           atomic.Bool
	flakes, refusals atomic.Int32
}

func (w *web) addTerseProxy(name string, status int) *terseProxy {
	w.addExit(name, listed)
	p, behind := &terseProxy{}, w.addressOf(name)
	w.intercept(name, func(_ int, c net.Conn) bool {
		var read bytes.Buffer
		req, err := http.ReadRequest(bufio.NewReader(io.TeeReader(c, &read)))
		if err != nil {
			return true
		}

		if strings.HasPrefix(req.Host, "down") || p.broken.Load() || p.flakes.Add(-1) >= 0 {
			p.refusals.Add(1)
			if status != closesSocket {
				fmt.Fprintf(c, "HTTP/1.1 %d Error\r\nContent-Length: 5\r\nConnection: close\r\n\r\nsorry", status)
			}
			return true
		}
		servers.Relay(c, behind, read.Bytes())
		return true
	})
	return p
}

// closeAfterPage makes each request need a new connection.
func closeAfterPage(w http.ResponseWriter, v visit) {
	w.Header().Set("Connection", "close")
	echoExit(w, v)
}

func (w *web) setHealth(name string, health fleet.Health) {
	w.fleet.SetVerdict(key(name), fleet.Verdict{Subject: w.fleet.Get(key(name)).Subject(), Health: health})
}

func (w *web) awaitDoubt(name string) {
	w.Helper()
	eventually.True(w, "the operator is asked to check "+name, func() bool {
		_, found := w.doubted.Load(name)
		return found
	})
}

func TestDeadLink_FailsAfterFewTriesAndIsNoPage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status                   int
		parameters, scheme, want string
		mostTries                int32
	}{
		"a closed socket":       {closesSocket, "", "https", "502", 4 * 5}, // the transport repeats a connection
		"an unmarked 500":       {500, "", "http", "500", 8},
		"an unmarked 503":       {503, "", "http", "503", 8},
		"a status of its own":   {594, "", "http", "594", 8},
		"503 in a session":      {503, ",session=s", "http", "503", 8},
		"404 for unknown names": {404, "", "http", "404", 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			proxy := w.addTerseProxy("a", c.status)
			g := w.startInspector()
			w.want("a page", g.crawler("").get("/page").String(), "200 1")
			w.want("the dead link",
				fmt.Sprint(g.crawler(c.parameters).get(c.scheme+"://down.test/dead").StatusCode), c.want)
			if tries := proxy.refusals.Load(); tries > c.mostTries {
				t.Errorf("the proxy has got %d tries, want at most %d", tries, c.mostTries)
			}
			if history := w.history("/dead"); strings.HasSuffix(history, ": ok") {
				t.Errorf("the request counts as a page: %s", history)
			}

			if _, failed := w.probed.Load("a"); failed {
				t.Error("the proxy is reported as failing")
			}
		})
	}
}

func TestDeadLink_MovesNoSessionWhoseProxyClosesTheSocket(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addTerseProxy("a", closesSocket)
	w.addTerseProxy("b", closesSocket)
	g := w.startInspector()
	c := g.crawler(",session=s,target=down.test")
	exit := c.get("/before").body
	w.want("the dead link", c.get("https://down.test/").String(), "502 destination_unavailable")
	after := c.get("/after")
	w.want("the exit", after.body, exit)
	w.want("the move", after.Header.Get("X-Egress-Moved"), "")
}

func TestDeadLink_A404IsAPageOnceTheHostHasWorked(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path != "/" {
			w.WriteHeader(http.StatusNotFound)
		}
	})
	w.addExit("a")

	c := w.startInspector().crawler("")
	for _, path := range []string{"/robots.txt", "/", "/missing"} {
		c.get("http://shop.test" + path)
		w.want(path, w.history(path), "ok: ok")
	}
}

func TestDeadLink_ASiteThatRestartsAsTheCrawlBeginsGivesItsPage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		address, parameters string
		status              int
	}{
		"plain":               {"http://shop.test/", "", 502},
		"in a session":        {"http://shop.test/", ",session=s", 502},
		"behind a site's 599": {"https://shop.test/", "", 599},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			w := newWeb(t, func(w http.ResponseWriter, _ visit) {
				if requests.Add(1) <= 2 {
					w.WriteHeader(c.status)
				}
			})
			w.addExits("a", "b")
			page := w.startInspector().crawler(c.parameters).get(c.address)
			w.want("the status", fmt.Sprint(page.StatusCode), "200")
		})
	}
}

func TestDeadLink_AFlakyProxyGetsTheFirstPageOfAHost(t *testing.T) {
	w := newWeb(t, echoExit)
	proxy := w.addTerseProxy("a", closesSocket)
	c := w.startInspector().crawler("")
	c.get("/")
	proxy.flakes.Store(3)
	w.want("the page", c.get("https://new.test/").String(), "200 1")
}

func TestDeadLink_ARequestOutlastsTheRenewalOfAList(t *testing.T) {
	t.Parallel()
	for name, earlierHosts := range map[string]int{"as the crawl begins": 0, "in a broad crawl": 10} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, closeAfterPage)
			old := w.addTerseProxy("old", closesSocket)
			c := w.startInspector().crawler("")
			for n := range earlierHosts {
				c.get(fmt.Sprintf("https://host%d.test/", n))
			}
			old.broken.Store(true)
			for n := range min(earlierHosts, 3) { // So few hosts in a row are taken for dead links.
				c.get(fmt.Sprintf("https://lost%d.test/", n))
			}

			page := inBackground(func() got { return c.get("https://new.test/") })
			w.awaitDoubt("old")
			w.setHealth("old", fleet.Unhealthy)
			w.addExit("new", listed)
			w.want("the exit of the page", (<-page).body, "new")
		})
	}
}

func TestDeadLink_AProxyThatFailsForEveryHostIsToBlameAndNotTheSite(t *testing.T) {
	w := newWeb(t, closeAfterPage)
	proxy := w.addTerseProxy("a", http.StatusServiceUnavailable)
	c := w.startInspector().crawler("")
	c.get("https://shop.test/before") // The connection of a plain request would stay open.
	findings := func() int {
		status, err := w.client.SiteStatus(t.Context())
		w.must(err)
		return len(status.Findings)
	}

	proxy.broken.Store(true)
	page := inBackground(func() got { return c.get("http://shop.test/during") })
	w.awaitDoubt("a")
	eventually.True(t, "the site looks down before the probes have failed", func() bool { return findings() > 0 })
	w.setHealth("a", fleet.Unhealthy)
	eventually.True(t, "the finding is withdrawn", func() bool { return findings() == 0 })
	proxy.broken.Store(false)
	w.setHealth("a", fleet.Healthy)
	w.want("the exit of the page", (<-page).body, "a")
}
