package gateway_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// web is a rig with a site that has every name, speaks TLS on port 443 and knows the exit of each
// request.
type web struct {
	*rig
	secure, plain net.Listener
	siteRoots     *x509.CertPool
	certificate   func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	exits         sync.Map
	connections   atomic.Int32
	// sources has the local addresses from which exits connect, for the exits that need their own.
	sources map[string]net.Addr

	mu     sync.Mutex
	visits []visit
}

// visit is one request that the site has received.
type visit struct {
	*http.Request
	exit string
	// earlier counts the requests of the exit before it.
	earlier int
}

func (r *rig) newCA() (*authority.Authority, *x509.CertPool) {
	certPEM, keyPEM, err := authority.Generate(time.Now())
	r.must(err)
	ca, err := authority.Parse(certPEM, keyPEM)
	r.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	return ca, roots
}

func newWeb(t *testing.T, respond func(http.ResponseWriter, visit)) *web {
	w := &web{rig: newRig(t)}
	siteCA, siteRoots := w.newCA()
	w.siteRoots = siteRoots
	names := issuer.New(issuer.Options{
		Clock: clock.RealClock{},
		Sign:  func(_ context.Context, key []byte) ([][]byte, error) { return siteCA.Sign(key, time.Now()) },
	})
	names.SetAuthority(siteCA.ID())
	w.background(names.Run)
	w.must(names.Await(t.Context()))

	handler := http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) { respond(rw, w.record(req)) })
	start := func(config *tls.Config) net.Listener {
		l := servers.Listen(t, servers.AnyPort)
		s := &http.Server{Handler: handler, TLSConfig: config, MaxHeaderValueCount: 1000, ErrorLog: log.New(io.Discard, "", 0)}
		if config == nil {
			go s.Serve(l)
		} else {
			go s.ServeTLS(l, "", "")
		}
		w.Cleanup(func() { s.Close() })
		return l
	}

	w.plain = start(nil)
	w.certificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return names.Certificate(strings.TrimPrefix(cmp.Or(hello.ServerName, "2001:4860::1"), "wrong."))
	}
	w.secure = start(&tls.Config{GetCertificate: w.certificate})
	return w
}

func (w *web) record(req *http.Request) visit {
	exit, _ := w.exits.Load(req.RemoteAddr)
	v := visit{Request: req, exit: exit.(string)}
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, old := range w.visits {
		if old.exit == v.exit {
			v.earlier++
		}
	}
	w.visits = append(w.visits, v)
	return v
}

func (w *web) seen() []visit {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.visits)
}

// count counts the visits to path.
func (w *web) count(path string) (n int) {
	for _, v := range w.seen() {
		if v.URL.Path == path {
			n++
		}
	}
	return n
}

// addExit starts a member of the pool "own". It leads every name to the site, but stalled.test to a
// server that says nothing.
func (w *web) addExit(name string, change ...func(*fleet.Proxy)) *forwardproxy.Server {
	exit, address, _ := w.serve(forwardproxy.Config{
		SOCKS5: true, Authorize: forwardproxy.StaticCredentials(name, "secret"),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			to := w.plain
			switch {
			case strings.HasPrefix(address, "stalled.test"):
				c, peer := net.Pipe()
				go io.Copy(io.Discard, peer)
				return c, nil
			case strings.HasSuffix(address, ":25"):
				c, peer := net.Pipe()
				go func() { io.WriteString(peer, "220 hello\r\n"); peer.Close() }()
				return c, nil
			case strings.HasSuffix(address, ":443"):
				to = w.secure
			}

			c, err := (&net.Dialer{LocalAddr: w.sources[name]}).DialContext(ctx, network, to.Addr().String())
			if err == nil {
				w.connections.Add(1)
				w.exits.Store(c.LocalAddr().String(), name)
			}
			return c, err
		},
	})

	w.put(&fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeExternal, Provisioned: true,
		Attributes: map[string]string{"name": name}, Pool: "own",
		Endpoint: fleet.Endpoint{
			Scheme: "http", Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(address).Port()),
		},
		Credentials: &provider.Credentials{Username: name, Password: "secret"},
	}, change...)
	return exit
}

func (w *web) addExits(names ...string) {
	for _, name := range names {
		w.addExit(name)
	}
}

// setSite must be called before the gateway starts.
func (w *web) setSite(s site.Spec) {
	s.Namespace = cmp.Or(s.Namespace, "ns")
	s.Name = "shop"
	s.Hosts = append(s.Hosts, "shop.test")
	w.sites.Set(site.NewIndex([]*site.Spec{&s}))
}

// inspector is a gateway of a web.
type inspector struct {
	*replica
	web *web
}

func (w *web) startInspector(change ...func(*gateway.Options)) inspector {
	return inspector{w.startGateway(append(change, func(o *gateway.Options) { o.SiteRoots = w.siteRoots })...), w}
}

func (w *web) startStoppedInspector(change ...func(*gateway.Options)) (inspector, *clocktesting.FakeClock) {
	stopped := clocktesting.NewFakeClock(time.Now())
	return w.startInspector(append(change, func(o *gateway.Options) { o.Clock = stopped })...), stopped
}

// crawler is an HTTP client that neither retries nor reports.
type crawler struct {
	*http.Client
	t      *testing.T
	header http.Header
}

// withoutLateTries is the parameter for a test of the usual tries. Late tries take seconds, so they are
// tested in simulated time, in test/pushback.
const withoutLateTries = ",wait=0"

func (g inspector) crawler(parameters string) *crawler {
	user, password, _ := strings.Cut(g.credentials(",inspect"+parameters), ":")
	return g.crawlerAs(&url.URL{Scheme: "http", Host: g.address, User: url.UserPassword(user, password)})
}

func (g inspector) crawlerAs(proxy *url.URL) *crawler {
	transport := &http.Transport{
		Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: g.web.trusted},
		MaxIdleConnsPerHost: 8, ForceAttemptHTTP2: true,
		ExpectContinueTimeout: time.Hour,
	}
	g.Cleanup(transport.CloseIdleConnections)
	return &crawler{
		Client: &http.Client{Transport: transport, Timeout: eventually.DefaultLimit},
		t:      g.T, header: http.Header{},
	}
}

// got is a response with its body.
type got struct {
	*http.Response
	body string
}

// String gives the status and what the gateway says about the request.
func (g got) String() string {
	code := strings.TrimPrefix(g.Header.Get("Proxy-Status"), "egress-gateway; error=")
	return strings.Join(strings.Fields(fmt.Sprint(g.StatusCode, " ",
		g.Header.Get("X-Egress-Tries"), " ", g.Header.Get("X-Egress-Result"), code)), " ")
}

func (g got) exit() string { return strings.TrimPrefix(g.Header.Get("X-Egress-Proxy"), "ns/") }

func (c *crawler) do(method, address string, body io.Reader) got {
	if strings.HasPrefix(address, "/") {
		address = "https://shop.test" + address
	}
	req, _ := http.NewRequest(method, address, body)
	req.Header = c.header.Clone()
	resp, err := c.Do(req)
	if err != nil {
		c.t.Errorf("%s %s: %v", method, address, err)
		return got{Response: &http.Response{}}
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Errorf("%s %s: reading the body: %v", method, address, err)
	}
	return got{resp, string(text)}
}

func (c *crawler) get(address string) got { return c.do(http.MethodGet, address, nil) }

// crawl fetches so many pages with eight workers, and counts the responses by status.
func (c *crawler) crawl(pages int, path func(n int) string) map[int]int {
	var mu sync.Mutex
	statuses := map[int]int{}
	workers.Each(c.t.Context(), pages, 8, func(_, i int) error {
		status := c.get(path(i + 1)).StatusCode
		mu.Lock()
		defer mu.Unlock()
		statuses[status]++
		return nil
	})
	return statuses
}

func numbered(n int) string { return fmt.Sprint("/page/", n) }

// open opens an inspected tunnel, and starts TLS in it if config is not nil.
func (g inspector) open(address string, config *tls.Config) *tunnel {
	t := g.send("CONNECT "+address, g.credentials(",inspect"))
	if config != nil {
		secure := tls.Client(t.Conn, config)
		g.must(secure.Handshake())
		t.Conn = secure
		t.in = bufio.NewReader(secure)
	}
	return t
}

func (g inspector) openShop() *tunnel {
	return g.open("shop.test:443", &tls.Config{ServerName: "shop.test", RootCAs: g.web.trusted})
}

// ask sends a request without a body, and reads the head of a response.
func (t *tunnel) ask(method, path, fields string) *http.Response {
	fmt.Fprintf(t.Conn, "%s %s HTTP/1.1\r\n%s\r\n", method, path, fields)
	return t.next(method)
}

func (t *tunnel) next(method string) *http.Response {
	resp, err := http.ReadResponse(t.in, &http.Request{Method: method})
	if err != nil {
		return &http.Response{Status: err.Error(), Body: http.NoBody}
	}
	return resp
}

func text(resp *http.Response) string {
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// cooling lists the proxies that the operator has in cooldown.
func (w *web) cooling() string {
	var names []string
	for c, err := range w.client.Cooldowns(w.Context(), client.CooldownOptions{}) {
		w.must(err)
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

func (w *web) awaitCooling(want string) {
	w.Helper()
	eventually.Succeeds(w, "the operator has the bans", func() error {
		if got := w.cooling(); got != want {
			return fmt.Errorf("in cooldown: %q, want %q", got, want)
		}
		return nil
	})
}

// wantNoBan waits until the operator has the usage of so many requests, which no earlier ban can
// have come after.
func (w *web) wantNoBan(requests int) {
	w.Helper()
	eventually.True(w, "the usage is reported", func() bool {
		for u, err := range w.client.Usage(w.Context(), client.UsageByPrincipal, time.Hour) {
			w.must(err)
			return u.Connections >= int64(requests)
		}
		return false
	})
	w.want("in cooldown", w.cooling(), "")
}
