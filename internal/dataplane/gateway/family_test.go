package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// addIPv6Exits adds n exits that reach no site, and returns the count of their tries. If explains
// is set, they have the dialer of egress-proxy, and the gateway does not know their addresses.
// Otherwise it knows them, and they give no reason.
func (w *web) addIPv6Exits(n int, explains bool) *atomic.Int32 {
	var tries atomic.Int32
	dial := forwardproxy.NewDialer(forwardproxy.DestinationPolicy{}, netip.IPv6Loopback(), time.Minute)
	_, address, _ := w.serve(forwardproxy.Config{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		tries.Add(1)
		if !explains {
			return nil, io.EOF
		}
		return dial(ctx, network, w.plain.Addr().String())
	}})

	for i := range n {
		w.addExit(fmt.Sprint("six-", i), func(p *fleet.Proxy) {
			p.Endpoint.Port = int32(netip.MustParseAddrPort(address).Port())
			if !explains {
				p.ExitAddress = fmt.Sprint("2001:db8::", i+1)
			}
		})
	}
	return &tries
}

// uninspected returns a crawler that opens a tunnel for each HTTPS request, and accepts the site's
// own certificate.
func (g inspector) uninspected(parameters string) *crawler {
	c := g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address,
		User: url.UserPassword(g.access.Username+parameters, g.access.Password.Reveal()),
	})
	c.Transport.(*http.Transport).TLSClientConfig.RootCAs = g.web.siteRoots
	return c
}

func TestFamily_IPv6ExitsLoseNoRequestAndSendNoneToTheVendor(t *testing.T) {
	t.Parallel()
	for _, explains := range []bool{true, false} {
		for _, kind := range []struct{ scheme, parameters string }{
			{"http", ""},
			{"https", ""},
			{"http", ",inspect"},
			{"https", ",inspect"},
		} {
			t.Run(fmt.Sprint(explains, " ", kind), func(t *testing.T) {
				w := newWeb(t, func(http.ResponseWriter, visit) {})
				w.addExit("four")
				tries := w.addIPv6Exits(6, explains)
				w.addExit("acme", dear)
				g := w.startInspector()
				c := g.uninspected(kind.parameters)
				if kind.parameters != "" {
					c = g.crawler("")
				}

				for n := range 20 {
					// Each host is new, so nothing that the gateway has learned can help.
					resp := c.get(fmt.Sprint(kind.scheme, "://shop", n, ".test/"))
					w.want("status", fmt.Sprint(resp.StatusCode), "200")
				}

				own, paid := w.split()
				if own < 20 || paid > 0 || tries.Load() == 0 {
					t.Errorf("%d requests went through IPv4 and %d through the vendor, after %d tries through IPv6",
						own, paid, tries.Load())
				}
			})
		}
	}
}

func TestFamily_ASessionMovesToAnExitThatHasARoute(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			w := newWeb(t, func(http.ResponseWriter, visit) {})
			w.addExit("four")
			w.addIPv6Exits(6, true)
			w.addExit("acme", dear)

			g := w.startInspector()
			for n := range 5 {
				resp := g.crawler(fmt.Sprint(",session=", n)).get(fmt.Sprint(scheme, "://shop", n, ".test/"))
				w.want("status and exit", fmt.Sprint(resp.StatusCode, " ", resp.exit()), "200 four")
			}
		})
	}
}

func TestFamily_TheCauseIsNamedIfNoExitHasARoute(t *testing.T) {
	w := newWeb(t, func(http.ResponseWriter, visit) {})
	w.addIPv6Exits(4, true)
	g := w.startInspector()
	const want = "502 destination_ip_unroutable"
	w.want("a tunnel", g.connect("shop.test", "").Status, want)
	w.want("a session", g.connect("shop.test", ",session=1").Status, want)
	w.want("a plain request", g.uninspected("").get("http://shop.test/").Status, want)
	w.want("an inspected request", g.crawler("").get("/").Status, want)
}

func TestRetry_APlainRequestLeavesAProxyWhoseResolverIsBroken(t *testing.T) {
	w := newWeb(t, func(http.ResponseWriter, visit) {})
	_, address, _ := w.serve(forwardproxy.Config{Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.DNSError{Err: "server misbehaving"}
	}})
	w.addExit("broken", func(p *fleet.Proxy) { p.Endpoint.Port = int32(netip.MustParseAddrPort(address).Port()) })
	w.addExit("working")

	c := w.startInspector().uninspected("")
	for range 4 {
		w.want("status", c.get("http://shop.test/").Status, "200 OK")
	}
}
