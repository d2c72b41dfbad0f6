package gateway_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestFlaky_FailedConnectionsOfTheOnlyProxyAreNotBlamedOnTheSite(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(net.Conn){
		"502": refuseWith(http.StatusBadGateway), "closing": refuseByClosing,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				w.Header().Set("Connection", "close")
				echoExit(w, v)
			})
			w.addExit("a")
			w.intercept("a", func(n int, c net.Conn) bool {
				if n%8 < 6 {
					return false
				}
				refuse(c)
				return true
			})

			g := w.startInspector()
			c := g.crawler("")
			for n := range 16 {
				w.want("a page", c.get(numbered(n)).String(), "200 1")
			}
			w.want("control requests", fmt.Sprint(g.Stats().Controls), "0")
			w.awaitTrait("a", "flaky")
			for range 8 {
				w.want("a tunnel", g.openPlain("").seenAs(), "a")
			}
		})
	}
}

func TestFlaky_AProxyThatForgesCertificatesCostsNoPage(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("honest", "forger")
	own := httptest.NewTLSServer(nil)
	t.Cleanup(own.Close)

	var forged atomic.Int32
	w.intercept("forger", func(_ int, c net.Conn) bool {
		forged.Add(1)
		http.ReadRequest(bufio.NewReader(c))
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		tls.Server(c, own.TLS).Handshake()
		return true
	})

	c := w.startInspector().crawler("")
	for n := range 10 {
		w.want("the exit", c.get(numbered(n)).body, "honest")
	}
	w.want("forged certificates", fmt.Sprint(forged.Load()), "1")
	w.awaitTrait("forger", "forging")
	w.wantNoBan(10)
}

func TestFlaky_AProxyThatCutsTheResponsesToPostsIsAvoided(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.exit == "cutter" {
			breakOff(w)
		}
	})
	w.addExits("a", "b", "cutter")

	g, _ := w.startStoppedInspector()
	c, broken := g.crawler(""), 0
	for range 45 {
		resp, err := c.Post("https://shop.test/", "", nil)
		w.must(err)
		if text(resp) != "" {
			broken++
		}
	}

	if broken > 5 {
		t.Errorf("%d responses have broken off", broken)
	}
}

func TestFlaky_ASlowExitIsPassedOverAndRecovers(t *testing.T) {
	var delay atomic.Pointer[func(visit)]
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		(*delay.Load())(v)
		echoExit(w, v)
	})
	w.addExits("a", "b", "c", "slow")

	g, stopped := w.startStoppedInspector()
	c := g.crawler("")
	crawl := func(slowTime time.Duration) map[string]int {
		delay.Store(new(func(v visit) {
			if v.exit == "slow" {
				stopped.Step(slowTime)
			}
		}))

		shares := map[string]int{}
		for n := range 40 {
			shares[c.get(numbered(n)).body]++
		}
		return shares
	}

	if shares := crawl(900 * time.Millisecond); shares["slow"] > 3 || min(shares["a"], shares["b"], shares["c"]) < 8 {
		t.Errorf("the shares are %v", shares)
	}

	stopped.Step(time.Minute)
	if shares := crawl(0); shares["slow"] < 6 {
		t.Errorf("after the recovery, the shares are %v", shares)
	}
}

func rejectAfter(pages, status int) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.earlier >= pages {
			w.WriteHeader(status)
		}
	}
}

func TestRotation_AListedEndpointThatRotatesIsFound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		parameters string
		status     int
	}{"a ban": {"", 403}, "a limit": {"", 429}, "with mirror": {",mirror", 403}, "in a session": {",session=s", 403}} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, rejectAfter(8, c.status))
			w.addVendor(nil, listed)
			g := w.startInspector()
			crawler := g.crawler(c.parameters)
			for n := range 40 {
				w.want("the status", fmt.Sprint(crawler.get(numbered(n)).StatusCode), "200")
			}
			w.awaitTrait("vendor", "rotating")
			w.wantNoBan(40)
		})
	}
}

func TestRotation_AFixedProxyPaysFewRejectionsAndALongListNone(t *testing.T) {
	t.Parallel()
	for entries, most := range map[int]int{1: 9, 6: 3} {
		t.Run(fmt.Sprint(entries, " entries"), func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.earlier > 0 {
					w.Header().Set("Cf-Mitigated", "challenge")
					w.WriteHeader(http.StatusForbidden)
				}
			})
			for n := range entries {
				w.addExit(fmt.Sprint("e", n), listed)
			}

			c := w.startInspector().crawler(",name=e0,wait=0")
			c.get("/first")
			c.get("/second")
			w.awaitCooling("e0")
			if rejected := len(w.seen()) - 1; rejected > most {
				t.Errorf("the site has rejected %d requests, want at most %d", rejected, most)
			}
		})
	}
}

func TestRotation_IDsAreRenewedBeforeALimitPerAddress(t *testing.T) {
	w := newWeb(t, rejectAfter(4, http.StatusTooManyRequests))
	w.addVendor(sticky())
	g, _ := w.startStoppedInspector()
	c := g.crawler("")
	for n := range 60 {
		w.want("the status", fmt.Sprint(c.get(numbered(n)).StatusCode), "200")
	}

	if rejected := len(w.seen()) - 60; rejected > 6 {
		t.Errorf("the site has rejected %d requests", rejected)
	}
}

func TestFlaky_AProxyThatFailsEveryRequestIsReportedWithItsError(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"https", "http"} {
		t.Run(scheme, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExits("broken", "good")
			w.intercept("broken", func(_ int, conn net.Conn) bool {
				refuseWith(http.StatusBadGateway)(conn)
				return true
			})

			client, pages := w.startInspector().crawler(""), 0
			want := regexp.MustCompile(`^1 proxy is flaky: \S+ \(ns/broken, (\d+) of (\d+) recent tries failed, last error: status 502\)$`)
			eventually.Succeeds(t, "the line about the proxy", func() error {
				pages++
				w.want("the exit", client.get(fmt.Sprint(scheme, "://shop.test/", pages)).body, "good")
				status, err := w.client.SiteStatus(t.Context())
				w.must(err)
				line := strings.Join(diagnosis.Proxies(status.ProxyFindings, strings.Clone), "\n")
				if counts := want.FindStringSubmatch(line); counts == nil || counts[1] != counts[2] {
					return fmt.Errorf("got %q", line)
				}
				return nil
			})
		})
	}
}
