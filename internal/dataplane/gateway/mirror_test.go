package gateway_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// pickySite records whose hellos it gets: "copy" for those of a marked crawler, and "own" for the
// gateway's.
type pickySite struct {
	mu     sync.Mutex
	hellos []string
}

// startPickySite starts the site. An error of check ends the handshake with an alert.
func (w *tlsWeb) startPickySite(leaf certified, check func(kind string, c net.Conn) error) *pickySite {
	s := &pickySite{}
	config := presenting(leaf)
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		kind := "own"
		if !slices.Contains(hello.SupportedCurves, tls.CurveP521) {
			kind = "copy"
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hellos = append(s.hellos, kind)
		return nil, check(kind, hello.Conn)
	}

	w.startSite(config)
	return s
}

// take returns the hellos since its last call.
func (s *pickySite) take() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := strings.Join(s.hellos, " ")
	s.hellos = nil
	return taken
}

func acceptAll(string, net.Conn) error { return nil }

func rejectCopies(kind string, _ net.Conn) error {
	if kind == "copy" {
		return io.EOF
	}
	return nil
}

// marked gives c a hello that differs from the gateway's own.
func marked(c *crawler, curves ...tls.CurveID) *crawler {
	transport := c.Transport.(*http.Transport)
	transport.TLSClientConfig.CurvePreferences = append(curves, tls.X25519)
	return c
}

func TestMirror_AFallbackIsRememberedForOneExitAndThenForOnePrincipal(t *testing.T) {
	w := newTLSWeb(t, echoExit)
	picky := w.startPickySite(w.issue("shop.test", w.root), rejectCopies)
	for _, name := range []string{"a", "b", "c"} {
		w.addExit(name)
	}

	g, clock := w.startStoppedInspector()
	sessions := 0
	through := func(exit string) string { // each session has connections of its own
		sessions++
		return fmt.Sprint(",mirror,name=", exit, ",session=s", sessions)
	}

	expect := func(what string, c *crawler, address, hellos string) {
		t.Helper()
		w.want(what, fmt.Sprint(c.get(address), ": ", picky.take()), "200 1: "+hellos)
	}
	expect("the first connection", marked(g.crawler(through("a"))), "/", "copy own")
	expect("the same exit", marked(g.crawler(through("a"))), "/", "own")
	expect("a second exit", marked(g.crawler(through("b"))), "/", "copy own")
	expect("a third exit", marked(g.crawler(through("c"))), "/", "own")
	expect("another host", marked(g.crawler(through("a"))), "https://other.test/", "copy own")
	expect("another handshake", marked(g.crawler(through("a")), tls.CurveP256), "/", "copy own")

	_, team := w.login(teamToken)
	proxy := &url.URL{
		Scheme: "http", Host: g.address,
		User: url.UserPassword(team.Username+through("a"), team.Password.Reveal()),
	}
	expect("another principal", marked(g.crawlerAs(proxy)), "/", "copy own")
	clock.Step(11 * time.Minute)
	expect("later", marked(g.crawler(through("b"))), "/", "copy own")
	w.want("fallbacks, failures and cooldowns",
		fmt.Sprint(g.Stats().MirrorFallbacks, g.Stats().UpstreamFailures, w.cooling()), "8 0")
}

func TestMirror_AFirewallOrABanDowngradesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		block  func(net.Conn)
		hellos string
	}{
		"a reset":  {func(c net.Conn) { c.(*net.TCPConn).SetLinger(0); c.Close() }, "copy"},
		"an alert": {func(net.Conn) {}, "copy own"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTLSWeb(t, echoExit)
			var lifted atomic.Bool
			picky := w.startPickySite(w.issue("shop.test", w.root), func(_ string, conn net.Conn) error {
				if lifted.Load() {
					return nil
				}
				c.block(conn)
				return io.EOF
			})

			w.addExit("a")
			w.addExit("b")
			w.setSite(site.Spec{MaxTries: 1})
			g := w.startInspector()
			for _, exit := range []string{"a", "b"} {
				response := marked(g.crawler(",mirror,name=" + exit)).get("/")
				w.want("while it lasts", fmt.Sprint(response.StatusCode, " ", picky.take()), "502 "+c.hellos)
			}

			lifted.Store(true)
			response := marked(g.crawler(",mirror")).get("/")
			w.want("afterwards",
				fmt.Sprint(response, " ", picky.take(), " ", g.Stats().MirrorFallbacks), "200 1 copy 0")
		})
	}
}

func TestMirror_BothHandshakesVerifyTheSite(t *testing.T) {
	t.Parallel()
	for hellos, check := range map[string]func(string, net.Conn) error{"copy": acceptAll, "copy own": rejectCopies} {
		t.Run(hellos, func(t *testing.T) {
			w := newTLSWeb(t, echoExit)
			picky := w.startPickySite(w.issue("shop.test", w.root), check)
			w.addExit("a")
			w.setSite(site.Spec{Hosts: []string{"trusted.test"}, UnverifiedHosts: []string{"trusted.test"}})
			c := marked(w.startInspector().crawler(",mirror"))
			w.want("another name", fmt.Sprint(c.get("https://wrong.test/"), " ", picky.take()), untrusted+" "+hellos)
			w.want("a Site that skips verification",
				fmt.Sprint(c.get("https://trusted.test/"), " ", picky.take()), "200 1 "+hellos)
		})
	}
}

func TestMirror_AMissingIntermediateIsFetchedWithoutAFallback(t *testing.T) {
	var ca certified
	w := newTLSWeb(t, func(rw http.ResponseWriter, _ visit) { rw.Write(ca.Raw) })
	ca = w.issue("CA", w.root)
	picky := w.startPickySite(w.issue("shop.test", ca, linksTo("http://ca.test/")), acceptAll)
	w.addExit("a")
	response := marked(w.startInspector().crawler(",mirror")).get("/")
	w.want("the response and the hellos", fmt.Sprint(response, " ", picky.take()), "200 1 copy copy")
}

func TestMirror_ConnectionsAreSharedOnlyWithinOneHandshake(t *testing.T) {
	w := newTLSWeb(t, echoExit)
	picky := w.startPickySite(w.issue("shop.test", w.root), acceptAll)
	w.addExit("a")
	g := w.startInspector()
	ask := func(parameters string, curves ...tls.CurveID) string {
		c := marked(g.crawler(parameters), curves...)
		c.Transport.(*http.Transport).ForceAttemptHTTP2 = false // so that only the hello tells the clients apart
		return fmt.Sprint(c.get("/"), ":", picky.take())
	}
	w.want("inspect", ask(""), "200 1:own")
	w.want("mirror", ask(",mirror"), "200 1:copy")
	eventually.True(t, "the connection is idle", func() bool { return g.Stats().Results.OK == 2 })
	w.want("the same handshake", ask(",mirror"), "200 1:")
	w.want("another handshake", ask(",mirror", tls.CurveP256), "200 1:copy")
}

func TestMirror_AHelloThatIsTooLargeFallsBack(t *testing.T) {
	w := newTLSWeb(t, echoExit)
	picky := w.startPickySite(w.issue("shop.test", w.root), acceptAll)
	w.addExit("a")
	g := w.startInspector()
	c := marked(g.crawler(",mirror"))
	c.Transport.(*http.Transport).TLSClientConfig.NextProtos = slices.Repeat([]string{strings.Repeat("x", 200)}, 100)
	w.want("the response, hellos and fallbacks",
		fmt.Sprint(c.get("/"), " ", picky.take(), " ", g.Stats().MirrorFallbacks), "200 1 own 1")
}

// OpenSSL offers more than utls implements, and has no extension for renegotiation in its first hello.
func TestMirror_CurlIsServedByOpenSSL(t *testing.T) {
	for name, c := range map[string]struct {
		options      []string
		renegotiates bool
		fallbacks    int64
	}{
		"a renegotiation":           {options: []string{"-tls1_2"}, renegotiates: true},
		"CBC with encrypt-then-MAC": {options: []string{"-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-SHA"}, fallbacks: 1},
		"CBC with SHA-384": {options: []string{
			"-tls1_2", "-serverpref", "-cipher", "ECDHE-ECDSA-AES256-SHA384:ECDHE-ECDSA-AES128-GCM-SHA256",
		}, fallbacks: 1},
		"X448": {options: []string{"-serverpref", "-groups", "X448:P-384"}, fallbacks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Standard(t)
			installed.Need(t, "curl")

			w := newTLSWeb(t, echoExit)
			server := w.startOpenSSL(c.options...)
			w.addExit("a")
			g := w.startInspector()
			var page strings.Builder
			curl := exec.CommandContext(t.Context(), "curl", "--disable",
				"--silent", "--insecure", "--curves", "X25519:X448:P-256:P-384",
				"--proxy", g.withoutCredentials(",mirror"), "https://shop.test/")
			curl.Env = []string{}
			curl.Stdout = &page
			w.must(curl.Start())
			server.await("GET /")
			if c.renegotiates && !server.renegotiate() {
				t.Error("the renegotiation has failed")
			}

			io.WriteString(server.input, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\npage")
			w.must(curl.Wait())
			w.want("the page and the fallbacks", fmt.Sprint(&page, " ", g.Stats().MirrorFallbacks),
				fmt.Sprint("page ", c.fallbacks))
		})
	}
}
