package upgrade

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// pacedShop makes the gateways ask the operator for their turns at the shop.
const pacedShop = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: shop}
spec: {hosts: [127.0.0.1], rateLimit: {total: 20/s}}
`

// The kinds of request in a crawl, as the parameters of the user name.
const (
	tunneled  = ""
	inspected = ",inspect"
	inSession = ",inspect,session=cart"
)

// crawl fetches the pages of an HTTPS shop through gateways, and fails the test for each lost page.
// It never repeats a request.
type crawl struct {
	t            *testing.T
	shop, caFile string
	access       client.Access
	roots        *x509.CertPool
	// downloadBegun and downloadMayEnd are closed to pace the shop's page /download.
	downloadBegun, downloadMayEnd chan struct{}

	mu sync.Mutex
	// pages counts the pages by the gateway's name and the kind of request.
	pages map[[2]string]int
	// sessionProxy is the proxy of the session's first page.
	sessionProxy string
}

func newCrawl(h *host) *crawl {
	t := h.t
	c := &crawl{t: t, pages: map[[2]string]int{}, downloadBegun: make(chan struct{}), downloadMayEnd: make(chan struct{})}
	signed := selfsigned.New(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	shop := servers.Unstarted(t, servers.AnyPort, c.respond)
	shop.TLS = signed.Config()
	shop.StartTLS()
	c.shop, c.caFile = shop.URL, filepath.Join(h.dir, "shop.crt")
	write(t, c.caFile, string(signed.PEM))
	h.sh.Run(`kubectl apply -f - <<<"$1"`, pacedShop)

	api, err := client.New(client.Options{BaseURL: "http://" + h.api, Token: crawlerToken})
	must(t, err)
	c.access, err = api.Access(t.Context())
	must(t, err)
	must(t, api.Close(t.Context()))

	c.roots, err = c.access.RootCAs()
	must(t, err)
	c.roots.AppendCertsFromPEM(signed.PEM)
	return c
}

func (c *crawl) respond(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/download" {
		close(c.downloadBegun)
		select {
		case <-c.downloadMayEnd:
		case <-r.Context().Done():
		}
	}
	_, _ = io.WriteString(w, "page")
}

// get fetches one page on a new connection.
func (c *crawl) get(g *gateway, kind, path string) {
	proxy := &url.URL{Scheme: "http", Host: g.address, User: url.UserPassword(c.access.Username+kind, c.access.Password.Reveal())}
	through := &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: c.roots}, DisableKeepAlives: true}
	header, err := fetch(c.t.Context(), through, c.shop+path, "page")
	if err != nil {
		if c.t.Context().Err() == nil {
			c.t.Errorf("%s has lost %s with the parameters %q: %v", g.name, path, kind, err)
		}
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages[[2]string{g.name, kind}]++
	if kind != inSession {
		return
	}
	if used := header.Get("X-Egress-Proxy"); c.sessionProxy == "" && used != "" {
		c.sessionProxy = used
	} else if used != c.sessionProxy || used == "" {
		c.t.Errorf("%s has sent the session through %q instead of %q", g.name, used, c.sessionProxy)
	}
}

// use does for g what a Service does: it sends g requests of each kind while g is Ready. stop
// returns when the last of them has ended.
func (c *crawl) use(g *gateway) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var workers sync.WaitGroup
	for _, kind := range []string{tunneled, inspected, inSession} {
		workers.Go(func() {
			pace := time.NewTicker(100 * time.Millisecond)
			defer pace.Stop()
			for page := 0; ctx.Err() == nil; page++ {
				if g.ready(ctx) == nil {
					c.get(g, kind, fmt.Sprint("/page/", page))
				}
				<-pace.C
			}
		})
	}

	stop = func() { cancel(); workers.Wait() }
	c.t.Cleanup(stop)
	return stop
}

// awaitPages waits until each of the gateways has served a new request of each kind.
func (c *crawl) awaitPages(gateways ...*gateway) {
	c.t.Helper()
	count := func(g *gateway, kind string) int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.pages[[2]string{g.name, kind}]
	}

	for _, g := range gateways {
		for _, kind := range []string{tunneled, inspected, inSession} {
			// The next page may belong to a request that has already begun.
			want := count(g, kind) + 2
			eventually.Within(time.Minute).True(c.t, fmt.Sprintf("pages through %s with the parameters %q", g.name, kind), func() bool { return count(g, kind) >= want })
		}
	}
}

// beginDownload requests a page that the shop withholds until finish is called.
func (c *crawl) beginDownload(g *gateway) (finish func()) {
	var download sync.WaitGroup
	download.Go(func() { c.get(g, tunneled, "/download") })
	c.t.Cleanup(download.Wait)
	eventually.Receive(c.t, "the start of the download", c.downloadBegun)

	return func() {
		close(c.downloadMayEnd)
		eventually.Returns(c.t, "the download", download.Wait)
	}
}
