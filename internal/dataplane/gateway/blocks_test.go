package gateway_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// blockAfter responds with a challenge to an exit after the given number of requests, unless its
// name begins with "new". A bare 403 takes 15 seconds to tell from a limit, so test/pushback covers
// that case in simulated time.
func blockAfter(requests int) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.earlier >= requests && !strings.HasPrefix(v.exit, "new") {
			w.Header().Set("Cf-Mitigated", "challenge")
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, v.exit)
	}
}

func TestBlocks_ACrawlGetsEveryPageWhenAllExitsAreBannedAtOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		parameters, cookie string
		limit              int32
	}{
		"rotating": {}, "with cookies": {cookie: "id=secret"},
		"in a session": {parameters: ",session=s"}, "capped": {limit: 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, blockAfter(10))
			limit := func(p *fleet.Proxy) { p.Cap = c.limit }
			for _, name := range []string{"a", "b", "c"} {
				w.addExit(name, limit)
			}

			crawler := w.startInspector().crawler(c.parameters)
			if c.cookie != "" {
				crawler.header.Set("Cookie", c.cookie)
			}
			w.want("the first page", crawler.get("/").String(), "200 1")
			eventually.True(t, "a URL that needed a cookie has been tested without", func() bool {
				return c.cookie == "" || w.count("/") == 2
			})

			var crawl sync.WaitGroup
			crawl.Go(func() { w.want("statuses", fmt.Sprint(crawler.crawl(60, numbered)), "map[200:60]") })
			w.awaitCooling("a b c")
			w.addExit("new", limit)
			crawl.Wait()

			blocked := 0
			for _, v := range w.seen() {
				if v.earlier >= 10 && v.exit != "new" {
					blocked++
				}
			}

			if blocked > 3*10 {
				t.Errorf("three bans took %d blocked requests", blocked)
			}
		})
	}
}

func TestBlocks_WhatASiteServesToBannedAddressesTooHidesNoBan(t *testing.T) {
	t.Parallel()
	for path, field := range map[string][2]string{
		"/favicon.ico": {"Server", "shop"}, "/logo": {"Content-Type", "image/png"}, "/cached": {"Age", "5"},
	} {
		t.Run(path[1:], func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.URL.Path == path {
					w.Header().Set(field[0], field[1])
					return
				}
				blockAfter(4)(w, v)
			})
			w.addExit("a")
			w.pin("browser")
			w.addExit("new")

			c := w.startInspector().crawler(",session=browser")
			for n := range 5 {
				c.get(path)
				w.want("a page", fmt.Sprint(c.get(numbered(n)).StatusCode), "200")
			}
			w.awaitCooling("a")
		})
	}
}

func TestBlocks_ACaptchaInACompressedBodyIsRetriedAndOtherBodiesArriveAsSent(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Content-Encoding", "gzip")
		packed := gzip.NewWriter(w)
		defer packed.Close()
		if v.exit == "a" && v.earlier > 0 {
			io.WriteString(packed, `<form id="captcha">`)
		}
		packed.Write(make([]byte, 1<<20))
	})
	w.addExits("a", "b")
	w.setSite(site.Spec{
		Rules: []site.Rule{{Match: site.Match{Status: []int{200}, BodyContains: `id="captcha"`}, Result: site.Banned}},
	})

	c := w.startInspector().crawler("")
	for n := range 5 {
		w.want("the size of a page", fmt.Sprint(len(c.get(numbered(n)).body)), fmt.Sprint(1<<20))
	}
	w.awaitCooling("a")
}

func TestBlocks_AForbiddenURLBansNothingAndTheClientGetsTheSitesResponse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size             int
		parameters, want string
	}{
		"small": {10, "", "403 2 banned"}, "large": {200 << 10, "", "403 2 banned"},
		"too large to keep": {3 << 20, "", "403 3 banned"}, "in a session": {10, ",session=s", "403 2 banned"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if strings.HasPrefix(v.URL.Path, "/secret") {
					w.WriteHeader(http.StatusForbidden)
					w.Write(make([]byte, c.size))
				}
			})
			w.addExits("a", "b", "c")

			crawler := w.startInspector().crawler(c.parameters + withoutLateTries)
			crawler.get("/")
			for n := range 12 {
				page := crawler.get(fmt.Sprint("/secret/", n))
				w.want("a forbidden page", fmt.Sprint(page, len(page.body)), fmt.Sprint(c.want, " ", c.size))
			}
			w.wantNoBan(13)
		})
	}
}

func TestBlocks_AnEndlessBlockedBodyIsRetriedWithoutBeingRead(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.exit == "a" {
			w.WriteHeader(http.StatusForbidden)
			for v.Context().Err() == nil {
				w.Write(make([]byte, 1<<10))
			}
		}
	})
	w.addExits("a", "b")

	c := w.startInspector().crawler("")
	for n := range 3 {
		w.want("the exit", c.get(numbered(n)).exit(), "b")
	}
}

func TestBlocks_AControlHasTheHeadersOfTheBlockedRequestButNoSecretsAndNoOtherPrincipalsURL(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/secret" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExit("a")

	g := w.startInspector()
	c := g.crawler("")
	for _, path := range []string{"/old", "/known", "/with?query", "/robots.txt"} {
		c.get(path)
	}

	_, team := w.login(teamToken)
	g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address, User: url.UserPassword("team,inspect", team.Password.Reveal()),
	}).get("/of-the-team")
	c.header = http.Header{
		"User-Agent": {"crawler"}, "Cookie": {"id=1"}, "Authorization": {"Bearer 1"}, "If-None-Match": {"x"},
	}
	w.want("the forbidden page", c.get("/secret").String(), "403 1 banned")

	control := w.seen()[6]
	w.want("the control", fmt.Sprint(control.Host, control.URL.Path, " ", control.Header),
		"shop.test/known map[Accept-Encoding:[gzip] User-Agent:[crawler]]")
	if len(control.URL.Query().Get("_")) == 0 {
		t.Errorf("a cache could serve %s", control.URL)
	}
}

func TestBlocks_RequestsThatMayNotBeRepeatedReachTheSiteOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, body, parameters string
		maxTries                 int
	}{
		"POST": {method: "POST", body: "order"}, "POST without a body": {method: "POST"},
		"GET with a body":  {method: "GET", body: "query"},
		"a strict session": {method: "GET", parameters: ",session=s,strict=true"},
		"maxTries 1":       {method: "GET", maxTries: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, blockAfter(1))
			w.addExits("a", "b")
			w.setSite(site.Spec{MaxTries: c.maxTries})
			crawler := w.startInspector().crawler(c.parameters)
			crawler.get("/")
			if c.parameters == "" {
				crawler.get("/")
			}

			page := crawler.do(c.method, "/once", strings.NewReader(c.body))
			w.want("the response", page.String()+" from "+page.body, "403 1 banned from "+page.exit())
			if c.maxTries == 1 {
				w.wantNoBan(3)
				w.want("requests, of which none is a control", fmt.Sprint(len(w.seen())), "3")
			} else {
				w.awaitCooling(page.exit())
			}
			w.want("requests", fmt.Sprint(w.count("/once")), "1")
		})
	}
}

func TestBlocks_WithoutAControlAnExitIsBannedOnceTheRequestSucceedsElsewhere(t *testing.T) {
	w := newWeb(t, blockAfter(0))
	w.addExits("a", "new")
	g := w.startInspector()

	// A tunnel makes the other exit the busier one.
	w.want("the tunnel", g.connect("other.test", ",name=new").proxy, "new")
	w.want("the first page", g.crawler("").get("/").String(), "200 2")
	eventually.True(t, "the next normal response of the group bans the exit", func() bool {
		g.crawler(",name=new").get("/")
		return w.cooling() == "a"
	})
}

func TestBlocks_TheClientGetsTheLastResponseWhenItsWaitRunsOut(t *testing.T) {
	w := newWeb(t, blockAfter(1))
	w.addExit("a")
	c := w.startInspector().crawler(",wait=0")
	c.get("/")
	page := c.get("/next")
	w.want("the blocked page", page.String()+" from "+page.body, "403 1 banned from a")
	w.want("a page after the ban", c.get("/next").String(), "503 no_match")
}

func TestBlocks_ABanCutsNoResponseThatIsUnderWay(t *testing.T) {
	finish := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path != "/download" {
			blockAfter(2)(w, v)
			return
		}
		http.NewResponseController(w).Flush()
		<-finish
		io.WriteString(w, "all of it")
	})
	w.addExit("a")

	g := w.startInspector()
	download := g.openShop().ask("GET", "/download", "Host: shop.test\r\n")
	uninspected := g.connect("shop.test", "")
	c := g.crawler(",wait=0")
	c.get("/")
	c.get("/next")
	if !uninspected.closed() {
		t.Error("the ban has not reached the gateway")
	}
	close(finish)
	w.want("the download", text(download), "all of it")
}

func TestBlocks_AResetOrSilenceIsRetriedElsewhereAndBansNothing(t *testing.T) {
	t.Parallel()
	for name, misbehave := range map[string]func(visit){
		"reset":   func(visit) { panic(http.ErrAbortHandler) },
		"silence": func(v visit) { <-v.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(_ http.ResponseWriter, v visit) {
				if v.exit == "a" {
					misbehave(v)
				}
			})
			w.addExits("a", "b")

			g, stopped := w.startStoppedInspector(func(o *gateway.Options) { o.DialTimeout = dialTimeoutToAwait })
			c := g.crawler("")
			for range 2 { // A repeated URL gets no second try, so a control request must find the silence.
				before := w.count("/")
				page := inBackground(func() got { return c.get("/") })
				eventually.True(t, "the request arrives", func() bool { return w.count("/") > before })
				w.advanceUntil(stopped, 10*time.Second, "the page arrives", func() bool { return len(page) > 0 })
				w.want("the exit", (<-page).exit(), "b")
			}
			g.stop()
			w.wantNoBan(2)
		})
	}
}

func TestBlocks_AResetAfterARequestWithABodyIsNotRetried(t *testing.T) {
	w := newWeb(t, func(http.ResponseWriter, visit) { panic(http.ErrAbortHandler) })
	w.addExits("a", "b")
	c := w.startInspector().openShop()
	for _, method := range []string{"GET", "POST"} {
		io.WriteString(c.Conn, method+" /"+method+" HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 2\r\n\r\nhi")
		w.want("the response", c.next(method).Status, "502 connection_terminated")
		w.want("requests", fmt.Sprint(w.count("/"+method)), "1")
		c = w.startInspector().openShop()
	}
}

func TestBlocks_ASiteWhoseHandshakeFailsEverywhereMovesNoSession(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.pin("s")
	w.addExit("b")
	// Port 80 of the site does not speak TLS.
	w.want("the response", w.startInspector().crawler(",session=s").get("https://shop.test:80/").String(),
		"502 tls_protocol_error")
	w.want("the session", w.sessionProxy("s"), "a")
}

func TestBlocks_ABanHoldsWhileTheOperatorIsAwayAndIsReportedLater(t *testing.T) {
	w := newWeb(t, blockAfter(2))
	w.addExits("a", "new")
	c := w.startInspector().crawler("")
	c.get("/")
	w.stopAPI()
	for n := range 20 {
		w.want("a page", fmt.Sprint(c.get(numbered(n)).StatusCode), "200")
	}

	if requests := len(w.seen()); requests > 21+3 {
		t.Errorf("21 pages took %d requests", requests)
	}
	w.startOperator()
	w.awaitCooling("a")
}

func TestBlocks_ASlowPageIsFetchedOnce(t *testing.T) {
	controlled := make(chan struct{})
	var once sync.Once
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.URL.Path == "/slow" {
			<-controlled
		} else {
			once.Do(func() { close(controlled) })
		}
	})
	w.addExits("a", "b")

	g, stopped := w.startStoppedInspector()
	page := inBackground(func() got { return g.crawler(",session=s").get("/slow") })
	eventually.True(t, "the request arrives", func() bool { return w.count("/slow") == 1 })
	const untilControl = 40 * time.Second // two thirds of the dial timeout
	w.advanceUntil(stopped, untilControl, "the page arrives", func() bool { return len(page) > 0 })

	w.want("the page, which takes until the gateway has sent a control", (<-page).String(), "200 1")
	w.want("requests for it", fmt.Sprint(w.count("/slow")), "1")
}
