package gateway_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const plainShop = "http://shop.test"

func TestForms_ATunnelToPort80GetsItsPagesThroughAStockSquid(t *testing.T) {
	w := newWeb(t, serveStatuses)
	origin := servers.Site(t, servers.AnyPort, func(rw http.ResponseWriter, req *http.Request) {
		rw.Header().Set("X-Request", req.Host+req.RequestURI)
		serveStatuses(rw, visit{Request: req})
	})

	// The first two lines are stock settings. The last two lead port 80 of every name to the site.
	w.addProxyAt("squid", servers.Squid(t, fmt.Sprintf(`acl SSL_ports port 443
http_access deny CONNECT !SSL_ports
acl forbidden dstdomain -n other.test
http_access deny forbidden
cache_peer 127.0.0.1 parent %d 0 originserver no-query no-digest no-netdb-exchange
never_direct allow all`, netip.MustParseAddrPort(strings.TrimPrefix(origin, "http://")).Port())))
	g := w.startInspector()

	w.want("a forbidden host", g.getInTunnel("other.test", "/").String(), "502 upstream_refused")
	w.want("the site's own 405", g.crawler("").get(plainShop+"/405").String(), "405 1")
	w.want("the site's own 403", g.inTunnel(http.MethodPost, "third.test", "/403", "", "order").String(), "403 1 banned")

	fresh := w.startInspector() // It knows nothing of Squid yet.
	w.want("a POST", fresh.inTunnel(http.MethodPost, "shop.test", "/order", "", "one book").body, "one book")
	for n := range 5 {
		page := fresh.getInTunnel("shop.test", fmt.Sprint("/page?n=", n))
		w.want("a page", page.String()+" "+page.Header.Get("X-Request"), fmt.Sprint("200 1 shop.test/page?n=", n))
	}
	w.want("the forbidden host after those pages", fresh.getInTunnel("other.test", "/").String(), "502 upstream_refused")
	w.want("first requests", fmt.Sprint(fresh.Stats().Sent["first"]), "7")
}

func TestForms_PlainRequestsGetAllPagesThroughProxiesThatSpeakOnlyCONNECT(t *testing.T) {
	for name, parameters := range map[string]string{"inspected": ",inspect", "uninspected": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				io.WriteString(rw, v.RequestURI+v.Header.Get("Proxy-Authorization"))
			})
			w.addExits("a", "b", "c", "d")
			picky := []*formProxy{w.addFormProxy("e", onlyTunnels), w.addFormProxy("f", onlyTunnels)}
			g := w.startInspector()

			pages := 0
			for n := range 60 {
				c := g.send("GET "+plainShop+numbered(n), g.credentials(parameters))
				if text(c.Response) == numbered(n) {
					pages++
				}
				// A tunnel becomes idle just after the response, and before the gateway closes this connection.
				w.must(c.Conn.(*net.TCPConn).CloseWrite())
				_, err := io.Copy(io.Discard, c.in)
				w.must(err)
			}
			w.want("pages, and requests at the site", fmt.Sprint(pages, len(w.seen())), "60 60")
			for _, p := range picky {
				w.want("the requests to a proxy, whose tunnel is reused", p.asked(), "GET CONNECT")
			}
			w.wantNoBan(60)
		})
	}
}

func TestForms_TheOtherFormIsRememberedAfterAPageAndForTenMinutes(t *testing.T) {
	w := newWeb(t, serveStatuses)
	p := w.addFormProxy("a", onlyPlain)
	g, clock := w.startStoppedInspector()
	step := func(what, path, want string) {
		t.Helper()
		w.want(what, fmt.Sprint(g.getInTunnel("shop.test", path).StatusCode, " ", p.asked()), want)
	}

	step("no page", "/404", "404 CONNECT GET")
	step("the first page", "/", "200 CONNECT GET")
	clock.Step(9 * time.Minute)
	step("after nine minutes", "/a", "200 GET")
	clock.Step(time.Minute)
	step("after ten minutes", "/b", "200 CONNECT GET")
}

func TestForms_PagesThroughTunnelsKeepAPOSTFromTheRefusedForm(t *testing.T) {
	w := newWeb(t, serveStatuses)
	p := w.addFormProxy("a", onlyTunnels)
	g, clock := w.startStoppedInspector()
	c := g.crawler("")

	c.get(plainShop + "/a")
	clock.Step(9 * time.Minute)
	c.get(plainShop + "/b")
	clock.Step(9 * time.Minute)
	w.want("the POST", c.do(http.MethodPost, plainShop+"/order", strings.NewReader("one book")).body, "one book")
	w.want("the proxy's requests", p.asked(), "GET CONNECT CONNECT CONNECT")

	clock.Step(10 * time.Minute)
	c.get(plainShop + "/c")
	w.want("after ten minutes without a page", p.asked(), "GET CONNECT")
}

func TestForms_ASitesOwnErrorIsRepeatedOnlyUntilTheProxyHasBroughtAPage(t *testing.T) {
	w := newWeb(t, serveStatuses)
	p := w.addFormProxy("a", bothForms)
	g := w.startInspector()
	c := g.crawler("")

	w.want("a 405", c.get(plainShop+"/405").String()+" "+p.asked(), "405 1 GET CONNECT")
	w.want("counted", fmt.Sprint(g.Stats().Sent["first"], g.Stats().Sent["retry"]), "1 1")
	w.want("a page", c.get(plainShop+"/").String()+" "+p.asked(), "200 1 GET")
	w.want("a later 405", c.get(plainShop+"/405").String()+" "+p.asked(), "405 1 GET")
}

func TestForms_ASitesOwn403ToAPlainRequestIsABlock(t *testing.T) {
	w := newWeb(t, serveStatuses)
	p := w.addFormProxy("a", bothForms)

	blocked := w.startInspector().crawler(",wait=0").get(plainShop + "/403")
	w.want("the result", blocked.Header.Get("X-Egress-Result"), "banned")
	if asked := p.asked(); strings.Contains(asked, "CONNECT") {
		t.Errorf("the proxy was asked for a tunnel: %s", asked)
	}
}

func TestForms_ARequestThatMayBeSentOnlyOnceLeavesTheTunnelToTheNext(t *testing.T) {
	for name, c := range map[string]struct {
		method     string
		site       site.Spec
		proxy      []func(*fleet.Proxy)
		parameters string
	}{
		"a POST":              {method: http.MethodPost},
		"maxTries of 1":       {method: http.MethodGet, site: site.Spec{MaxTries: 1}},
		"a price per request": {method: http.MethodGet, proxy: []func(*fleet.Proxy){pricedPerRequest}},
		"a pinned request":    {method: http.MethodGet, parameters: ",pin/ns/a"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, serveStatuses)
			w.setSite(c.site)
			p := w.addFormProxy("a", onlyTunnels, c.proxy...)
			crawler := w.startInspector().crawler(c.parameters)

			w.want("the first", crawler.do(c.method, plainShop+"/a", nil).String()+" "+p.asked(), "405 1 "+c.method)
			for _, path := range []string{"/b", "/c"} {
				w.want(path, crawler.do(c.method, plainShop+path, nil).String()+" "+p.asked(), "200 1 CONNECT")
			}
		})
	}
}

func TestForms_ARepeatablePOSTIsSentAgainWithItsBody(t *testing.T) {
	w := newWeb(t, serveStatuses)
	w.setSite(site.Spec{RepeatablePosts: []string{"/search"}})
	w.addFormProxy("a", onlyTunnels)

	found := w.startInspector().crawler("").do(http.MethodPost, plainShop+"/search", strings.NewReader("books"))
	w.want("the response", found.String()+" "+found.body, "200 1 books")
}

func TestForms_BothFormsCountAgainstAStatedMaxTries(t *testing.T) {
	w := newWeb(t, serveStatuses)
	w.setSite(site.Spec{MaxTries: 2})
	for _, name := range []string{"a", "b", "c"} {
		w.addFormProxy(name, onlyPlain)
	}

	// These proxies do not mark their refusals, which therefore look like the site's 403.
	w.want("the response", w.startInspector().getInTunnel("shop.test", "/403").String(), "502 upstream_refused")
	w.want("requests at the site", fmt.Sprint(w.count("/403")), "2")
}

func TestForms_TheSecondFormTakesItsOwnTurnUnderARateLimit(t *testing.T) {
	w := newWeb(t, serveStatuses)
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: onceAnHour}})
	w.addFormProxy("a", bothForms)

	w.want("the response", w.startInspector().crawler("").get(plainShop+"/405").String(), "405 1")
	w.want("requests at the site", fmt.Sprint(w.count("/405")), "1")
}

func TestForms_APOSTThatMayHaveReachedTheSiteGoesThroughNoOtherProxy(t *testing.T) {
	w := newWeb(t, serveStatuses)
	w.addFormProxy("a", onlyPlain)
	w.addFormProxy("b", onlyPlain)

	order := w.startInspector().inTunnel(http.MethodPost, "shop.test", "/403", "", "one book")
	w.want("the response, and requests at the site", fmt.Sprint(order, " ", w.count("/403")), "502 upstream_refused 1")
}

func TestForms_ARefusedTunnelCostsNoPricePerRequest(t *testing.T) {
	w := newWeb(t, serveStatuses)
	w.addFormProxy("a", onlyPlain, pricedPerRequest)

	w.want("the page", w.startInspector().getInTunnel("shop.test", "/").String(), "200 1")
	w.awaitBill(func(u client.UsageCost) bool { return u.Connections == 1 && u.TrafficCost == "0.001" })
}

func TestForms_AProxyThatForbidsASiteIsNotTakenForThatSite(t *testing.T) {
	w := newWeb(t, serveStatuses)
	p := w.addFormProxy("a", forbidsOtherHost)
	g := w.startInspector()

	w.want("the forbidden site", g.getInTunnel("other.test", "/").String()+" "+p.asked(), "502 upstream_refused CONNECT GET")
	w.want("another site", g.getInTunnel("shop.test", "/").String()+" "+p.asked(), "200 1 CONNECT")
	w.want("once tunnels have worked", g.getInTunnel("other.test", "/").String()+" "+p.asked(), "502 upstream_refused CONNECT")
	w.wantNoBan(3)
}

func TestForms_AVendorsProhibitionIsNotTriedInTheOtherForm(t *testing.T) {
	w := newWeb(t, serveStatuses)
	v := w.addVendor(sticky())
	v.refuse(func(string, string) string { return restricted })

	w.want("the response", w.startInspector().getInTunnel("shop.test", "/").String(), "502 site_prohibited")
	w.want("connections", fmt.Sprint(len(v.connections())), "1")
}

func TestForms_ARequestLeavesItsTunnelOnlyIfItMeansTheSameOutside(t *testing.T) {
	const refused, served = "502 upstream_refused CONNECT", "200 1 CONNECT GET"
	for name, c := range map[string]struct{ path, fields, want string }{
		"another host in Host": {"/", "Host: other.test\r\n", refused},
		"an absolute URL":      {"http://other.test/", "", refused},
		"a WebSocket":          {"/", "Connection: Upgrade\r\nUpgrade: websocket\r\n", refused},
		"an offer of HTTP/2":   {"/", "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAEAAEAA\r\n", served},
		"a port in Host":       {"/", "Host: SHOP.test:80\r\n", served},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, serveStatuses)
			p := w.addFormProxy("a", onlyPlain)
			response := w.startInspector().inTunnel(http.MethodGet, "shop.test", c.path, c.fields, "")
			w.want("the response", response.String()+" "+p.asked(), c.want)
		})
	}
}
