package gateway_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// refusals are the ways in which a proxy turns a connection away.
var refusals = map[string]string{
	"502":     "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n",
	"503":     "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n",
	"429":     "HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\n\r\n",
	"a close": "",
}

func refuseConnection(c net.Conn, response string) bool {
	c.Read(make([]byte, 4096))
	io.WriteString(c, response)
	return true
}

func (g got) moved() string { return g.Header.Get(gatewayapi.MovedField) }

func (g *replica) moves() string { return fmt.Sprint(g.Stats().SessionMoves) }

// closing makes each request need a new connection through its exit.
func closing(rw http.ResponseWriter, v visit) {
	rw.Header().Set("Connection", "close")
	echoExit(rw, v)
}

func TestSession_StaysAndPaysNothingWhenItsProxyRefusesSomeConnections(t *testing.T) {
	t.Parallel()
	for name, response := range refusals {
		for _, parameters := range []string{",session=s", ",session=s,strict=true"} {
			t.Run(name+parameters, func(t *testing.T) {
				w := newWeb(t, closing)
				w.addExit("cheap")
				w.addExit("dear", func(p *fleet.Proxy) { p.Tier = 1; p.Pool = "dear" })
				w.intercept("cheap", func(n int, c net.Conn) bool { return n%3 != 0 && refuseConnection(c, response) })
				g := w.startInspector()
				pages := g.crawler(parameters)
				for n := range 4 {
					tunnel := g.connect("shop.test", parameters)
					w.want("a tunnel", tunnel.proxy, "cheap")
					w.want("an inspected page", pages.get(numbered(n)).body, "cheap")
				}
				w.want("moves", g.moves(), "map[]")
			})
		}
	}
}

func TestSession_LosesNoScriptOfAnotherSiteToARefusedConnection(t *testing.T) {
	t.Parallel()
	for _, parameters := range []string{"", ",session=s"} {
		t.Run("parameters"+parameters, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.intercept("a", func(n int, c net.Conn) bool { return n == 1 && refuseConnection(c, refusals["502"]) })
			scripts := w.startInspector().images(parameters)
			scripts.header.Set("Sec-Fetch-Dest", "script")
			w.want("the script", scripts.get("https://cdn.test/app.js").String(), "200 1")
		})
	}
}

// forbidHost makes the named proxy turn every tunnel to host away.
func (w *web) forbidHost(name, host, response string) {
	behind := w.addressOf(name)
	w.intercept(name, func(_ int, c net.Conn) bool {
		head := make([]byte, 4096)
		n, _ := c.Read(head)
		if strings.HasPrefix(string(head[:n]), "CONNECT "+host) {
			io.WriteString(c, response)
			return true
		}
		servers.Relay(c, behind, head[:n])
		return true
	})
}

func TestSession_MovesOnlyForAHostOfItsOwnSite(t *testing.T) {
	t.Parallel()
	for name, response := range map[string]string{
		"403": "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n", "502": refusals["502"], "a close": "",
	} {
		for host, want := range map[string]string{"ads.example": "a", "static.shop.test": "b"} {
			t.Run(name+" for "+host, func(t *testing.T) {
				w := newWeb(t, echoExit)
				w.addExit("a")
				w.forbidHost("a", host, response)
				g, other := w.startInspector(), w.startInspector()
				w.want("the first tunnel", g.connect("www.shop.test", ",session=s").proxy, "a")
				w.addExit("b")
				eventually.True(t, "the gateway has both exits", func() bool { return other.Stats().Available == 2 })
				other.connect(host, ",session=s") // this replica knows the session's site only from the operator
				w.want("the session", w.sessionProxy("s"), want)
			})
		}
	}
}

func TestSession_IsToldOfEachMoveWithItsCause(t *testing.T) {
	t.Parallel()
	for cause, spoil := range map[gatewayapi.MoveCause]func(w *web, name string){
		gatewayapi.MovedCooldown: func(w *web, name string) { w.ban(name, "shop.test") },
		gatewayapi.MovedGone:     func(w *web, name string) { w.fleet.Remove(key(name), name) },
		gatewayapi.MovedDraining: func(w *web, name string) { w.ledger.Withdraw(w.fleet.Get(key(name)).LeaseKey()) },
		gatewayapi.MovedBroken: func(w *web, name string) {
			w.fleet.SetVerdict(key(name), fleet.Verdict{
				Subject: w.fleet.Get(key(name)).Subject(), Health: fleet.Unhealthy,
			})
		},
	} {
		t.Run(string(cause), func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExits("a", "b")
			g, other := w.startInspector(), w.startInspector()
			pages, otherPages := g.crawler(",session=s"), other.crawler(",session=s")
			first := pages.get("/first")
			w.want("before the move", first.moved()+otherPages.get("/first").moved(), "")
			spoil(w, first.body)

			awaitMove := func(c *crawler) (page got) {
				eventually.True(t, "the session moves", func() bool {
					page = c.get("/moving")
					return page.body != first.body
				})
				return page
			}
			w.want("the first response through the new exit", awaitMove(pages).moved(), string(cause))
			w.want("the next", pages.get("/next").moved(), "")
			if awaitMove(otherPages).moved() == "" {
				t.Error("the other replica has not told its client")
			}
			w.want("the moves that the replicas have counted",
				g.moves()+other.moves(), fmt.Sprintf("map[%s:1]map[]", cause))
		})

		t.Run(string(cause)+", at a replica that has not seen the session", func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExits("a", "b")
			spoil(w, w.startInspector().crawler(",session=s").get("/first").body)
			successor := w.startInspector()
			pages := successor.crawler(",session=s")
			w.want("the first response", pages.get("/moving").moved(), string(cause))
			w.want("the next, and that of a third replica",
				pages.get("/next").moved()+w.startInspector().crawler(",session=s").get("/next").moved(), "")
			w.want("moves", successor.moves(), fmt.Sprintf("map[%s:1]", cause))
		})
	}
}

func TestSession_IsToldOfAMoveForABrokenProxyOrARejection(t *testing.T) {
	t.Parallel()
	t.Run("a dead proxy", func(t *testing.T) {
		r := newRig(t)
		kill := r.addProxy("a")
		g := r.startGateway()
		r.want("before", g.via("shop.test", ",session=s"), "a")
		r.addProxy("b")
		eventually.True(t, "the gateway has both proxies", func() bool { return g.Stats().Available == 2 })
		kill()
		r.want("the tunnel that moves",
			g.connect("shop.test", ",session=s").Header.Get(gatewayapi.MovedField), "broken")
		r.want("the next", g.connect("shop.test", ",session=s").Header.Get(gatewayapi.MovedField), "")
	})

	for name, addExits := range kindsOfExits {
		t.Run("a challenge through "+name, func(t *testing.T) {
			w := newWeb(t, challengeAfter(5))
			addExits(w)
			pages := w.startInspector().crawler(",session=s")
			var told []string
			for n := range 7 {
				told = append(told, pages.get(numbered(n)).moved())
			}
			w.want("the fields", strings.Join(strings.Fields(strings.Join(told, " ")), " "), "rejected")
		})
	}
}

func TestSession_AnEndedSessionHasNotMoved(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b")
	g := w.startInspector()
	first := g.crawler(",session=s").get("/").body
	w.must(w.client.EndSession(t.Context(), "s"))
	next := g.crawler(",session=s").get("/")
	if next.body == first || next.moved() != "" || g.moves() != "map[]" {
		t.Errorf("the new session has the exit %s after %s, the field %q and the moves %s",
			next.body, first, next.moved(), g.moves())
	}
}

func TestSession_ABrowserIsToldOfAMoveUntilItsScriptCanSeeIt(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		rw.Header().Set(gatewayapi.MovedField, "forged")
		if v.URL.Path == "/account" {
			http.Redirect(rw, v.Request, "/login", http.StatusFound)
		}
	})
	w.addExits("a", "b")

	g := w.startInspector()
	pages, images := g.crawler(",session=s"), g.images(",session=s")
	images.header.Set("Sec-Fetch-Site", "same-origin")
	w.ban(pages.get("/").exit(), "shop.test")
	w.want("an image", images.get("/1.png").moved(), "cooldown")
	w.want("a page behind a redirect", pages.get("/account").moved(), "cooldown")
	w.want("the next image and page", images.get("/2.png").moved()+pages.get("/").moved(), "")
}

// tiedCookieSite gives 403 to a cookie that it has not set for the address.
func tiedCookieSite(rw http.ResponseWriter, v visit) {
	switch id, err := v.Cookie("id"); {
	case v.URL.Path == "/login":
		http.SetCookie(rw, &http.Cookie{Name: "id", Value: v.exit, Path: "/"})
	case err == nil && id.Value != v.exit:
		rw.WriteHeader(http.StatusForbidden)
	}
}

func (w *web) conclusions() (all []string) {
	status, err := w.client.SiteStatus(w.Context())
	w.must(err)
	for _, f := range status.Findings {
		all = append(all, f.Conclusion)
	}
	return all
}

// The gateway's clock stands still, so a request that is held for a pause never ends.
func TestSession_TheRefusalOfAnOldCookieGoesToTheClientAndShowsNoLimit(t *testing.T) {
	t.Parallel()
	for name, parameters := range map[string]string{"a session": ",session=s", "a login": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, tiedCookieSite)
			w.addExits("a", "b", "c")
			g, _ := w.startStoppedInspector()
			c := g.withCookies(parameters)
			first := c.do(http.MethodPost, "/login", nil).exit()
			w.want("a page", c.get("/before").String(), "200 1")
			w.ban(first, "shop.test")
			for n := range 12 {
				w.want("a page with the old cookie", c.get(numbered(n)).String(), "403 1 banned")
			}

			w.want("the verdict", w.recentRequest(numbered(0)).Tries[0].Verdict, "old_cookies")
			c.do(http.MethodPost, "/login", nil)
			w.want("a page after the next login", c.get("/after").String(), "200 1")
			w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), "2")
		})
	}
}

func TestSession_GoesOnIfItsNextExitIsRefusedToo(t *testing.T) {
	var refused atomic.Value
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.exit == refused.Load() {
			rw.Header().Set("Cf-Mitigated", "challenge")
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExit("a")
	w.addExit("b", func(p *fleet.Proxy) { p.Tier = 1 })
	w.addExit("c", func(p *fleet.Proxy) { p.Tier = 2 })
	w.setSite(site.Spec{ControlPath: "/health"})

	c := w.startInspector().crawler(",session=s")
	c.header.Set("Cookie", "tracking=1")
	w.want("before", c.get("/first").exit(), "a")
	refused.Store("b")
	w.ban("a", "shop.test")
	page := c.get("/second")
	w.want("the page", fmt.Sprint(page.StatusCode, page.exit()), "200c")
}

func TestSession_RetriesRefusalsAgainOnceItsCookiesHaveWorked(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/unlucky" && v.Header.Get("Cookie") != "" && v.earlier < 4 {
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExits("a", "b")

	c := w.startInspector().crawler(",session=s")
	c.header.Set("Cookie", "tracking=1")
	w.ban(c.get("/first").exit(), "shop.test")
	w.want("the first page after the move", c.get("/second").String(), "200 1")
	if got := c.get("/unlucky"); got.Header.Get("X-Egress-Tries") == "1" {
		t.Errorf("the request got %s, and no retry", got)
	}
}

func TestSession_IsNotPutOnAProxyThatHasJustFailed(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	requests := r.addFaulty("bad", responding(http.StatusProxyAuthRequired))
	g, _ := r.startStoppedGateway()
	for requests.Load() == 0 {
		g.via("shop.test", "")
	}

	for i := range 6 {
		g.via("shop.test", fmt.Sprint(",session=", i))
	}
	r.want("requests to that proxy", fmt.Sprint(requests.Load()), "1")
}

func TestSession_ASilentConnectionCostsNoStyleSheetAndNoPage(t *testing.T) {
	t.Parallel()
	const part = 128<<10 + 1 // its last byte takes another block of the gateway's memory
	styleOf := func(site string) http.Header {
		return http.Header{"Sec-Fetch-Dest": {"style"}, "Sec-Fetch-Site": {site}}
	}
	for name, c := range map[string]struct {
		header http.Header
		// begun says that the connection falls silent within the body.
		begun  bool
		cap    int32
		within time.Duration
	}{
		"a style sheet":                        {header: styleOf("same-origin"), within: 30 * time.Second},
		"a style sheet through a capped proxy": {header: styleOf("same-origin"), cap: 1, within: 30 * time.Second},
		"a style sheet of another site":        {header: styleOf("cross-site"), within: 30 * time.Second},
		"the body of such a style sheet":       {header: styleOf("cross-site"), begun: true, within: 30 * time.Second},
		"a page":                               {header: http.Header{}, within: 100 * time.Second},
		"the body of a page":                   {header: http.Header{}, begun: true, within: 100 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var fellSilent atomic.Bool
			mayBegin := make(chan struct{})
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				rw.Header().Set("Content-Type", "text/html")
				if v.URL.Path != "/wanted" || fellSilent.Swap(true) {
					io.WriteString(rw, longPage(1))
					return
				}

				if c.begun {
					<-mayBegin
					sendPart(rw, longPage(1)[:part])
				}
				<-v.Context().Done()
			})

			w.addExit("a", func(p *fleet.Proxy) { p.Cap = c.cap })
			w.addExit("b", func(p *fleet.Proxy) { p.Cap = c.cap })
			g, clock := w.startStoppedInspector()
			browser := g.crawler(",session=s")
			browser.get("/first")
			browser.header = c.header

			result := inBackground(func() fetched { return browser.fetch(t.Context(), "https://shop.test/wanted") })
			eventually.True(t, "the site has the request", fellSilent.Load)
			if c.begun { // a body that is still arriving at the end of its hold is passed on
				before := g.Stats().MemoryUsed
				close(mayBegin)
				eventually.True(t, "the gateway holds the part", func() bool {
					return g.Stats().MemoryUsed >= before+part
				})
			}

			began := clock.Now()
			w.advanceUntil(clock, c.within/2, "the request is sent again", func() bool {
				return w.count("/wanted") >= 2
			})
			if waited := clock.Since(began); waited > c.within {
				t.Errorf("by the gateway's clock, the request was sent again only after %v", waited)
			}
			if got := <-result; got.err != nil || got.body != longPage(1) {
				t.Errorf("got %d bytes and the error %v", len(got.body), got.err)
			}
			w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), "1")
		})
	}
}
