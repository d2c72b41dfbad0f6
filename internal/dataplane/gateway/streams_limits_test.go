package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	framing "golang.org/x/net/http2"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestStreams_AClientThatCancelsOrLeavesBlamesNoExit(t *testing.T) {
	t.Parallel()
	for name, giveUp := range map[string]func(c frames, id uint32){
		"it resets the stream":   func(c frames, id uint32) { c.WriteRSTStream(id, framing.ErrCodeCancel) },
		"it ends the connection": func(c frames, _ uint32) { c.WriteWindowUpdate(0, 1<<31-1) },
	} {
		t.Run(name, func(t *testing.T) {
			arrived, ended := make(chan struct{}), make(chan struct{})
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.URL.Path == "/open" {
					arrived <- struct{}{}
					<-v.Context().Done()
					ended <- struct{}{}
				}
			})
			w.addExits("a", "b")

			g := w.startInspector()
			g.crawler(",mirror").crawl(4, numbered)
			for _, method := range []string{"GET", "POST", "GET", "POST", "GET", "GET"} {
				c := g.openFrames(",mirror")
				c.ask(1, method, "/open")
				eventually.Receive(t, "the request", arrived)
				giveUp(c, 1)
				eventually.Receive(t, "the site is told", ended)
			}

			w.wantNoBan(10)
			g.wantNoFailedTry()
			w.want("requests, with any controls", fmt.Sprint(len(w.seen())), "10")
		})
	}
}

func TestStreams_AFloodAffectsNoOtherConnection(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, echoExit))
	w.addExit("a")
	g := w.startInspector()
	neighbour, flood := g.openFrames(",mirror"), g.openFrames(",mirror")
	neighbour.ask(1, http.MethodGet, "/open")
	<-arrived

	for id := uint32(1); id < 2000; id += 2 {
		flood.ask(id, http.MethodPost, "/", "content-length", "1")
		flood.WriteRSTStream(id, framing.ErrCodeCancel)
	}

	for end := flood.next(); end != "GOAWAY ENHANCE_YOUR_CALM"; end = flood.next() {
		if end != "REFUSED_STREAM" {
			t.Fatalf("the flood ended with %q", end)
		}
	}
	close(release)
	w.want("a request on the same connection to the site", neighbour.next(), "200 a")
}

func TestStreams_OneBeyondTheLimitOfItsPrincipalIsResetIfItsClientDoesNotRead(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, echoExit)
	w.addExit("a")
	c := w.startInspector(func(o *gateway.Options) { o.MaxPerPrincipal = 1 }).openFrames(",mirror", framing.Setting{
		ID: framing.SettingInitialWindowSize,
	})
	w.want("the end of the stream", c.get(1, "/"), "INTERNAL_ERROR")
}

func TestStreams_ABudgetCountsEveryByteAlsoOfCancelledDownloads(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, servePages))
	v := w.addVendor(sticky())
	spec := w.setBudget(1e9)
	g := w.startInspector()
	c, open := g.crawler(",mirror,session=s"), make(chan got)
	go func() { open <- c.get("/open") }() // it keeps the connection open, so that all arrives that the vendor has sent
	<-arrived

	for range 3 {
		resp, err := c.Get("https://shop.test/endless")
		w.must(err)
		io.CopyN(io.Discard, resp.Body, 100_000)
		resp.Body.Close()
		c.crawl(4, numbered)
	}

	eventually.Succeeds(t, "the counts agree", func() error {
		spent, stats, billed := w.spent(spec), g.Stats(), v.bytes.Load()
		if billed < 360_000 || spent.Bytes != billed || stats.BytesUp+stats.BytesDown != billed {
			return fmt.Errorf("the vendor has %d bytes, the Budget %+v and the gateway %+v", billed, spent, stats)
		}
		return nil
	})
	close(release)
	<-open
}

func TestStreams_ASpentBudgetClosesTheConnection(t *testing.T) {
	w := newWeb(t, servePages)
	v := w.addVendor(sticky())
	spec := w.setBudget(1e6)
	g := w.startInspector()
	w.want("a page that leaves an idle connection", g.crawler(",mirror,session=idle").get("/").String(), "200 1")
	c := g.crawler(",mirror")
	w.exhaust(spec, func() *http.Response {
		resp, err := c.Get("https://shop.test/endless")
		w.must(err)
		return resp
	}, g)

	eventually.True(t, "the vendor has no connection", func() bool { return v.open.Load() == 0 })
	w.want("the next stream", c.get("/").String(), "503 budget_exhausted")
}

func TestStreams_ACappedProxyCarriesOneStreamOnEachConnection(t *testing.T) {
	var open atomic.Int32
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		defer open.Add(-1)
		if open.Add(1) > 1 || v.ProtoMajor != 2 {
			rw.WriteHeader(http.StatusTeapot)
		}
	})
	exit := w.addExit("a", capped)
	w.want("the pages", fmt.Sprint(w.startInspector().crawler(",mirror").crawl(16, numbered)), "map[200:16]")
	w.want("connections", fmt.Sprint(w.connections.Load()), "16")
	eventually.True(t, "the proxy has no connection", func() bool { return exit.Connections() == 0 })
}

func TestStreams_NTLMAuthenticatesNoOtherRequest(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) { io.WriteString(rw, v.RemoteAddr) })
	w.addExit("a")
	g := w.startInspector()
	anonymous, user := g.crawler(",mirror"), g.crawler(",mirror")
	user.header.Set("Authorization", "NTLM abc")
	before, authenticated, after := anonymous.get("/").body, user.get("/").body, anonymous.get("/").body
	if authenticated == before || authenticated == after {
		t.Errorf("the connections were %s, %s and %s", before, authenticated, after)
	}
}

func TestStreams_ADrainingGatewayFinishesOpenOnes(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	w := newWeb(t, holdOpen(arrived, release, echoExit))
	w.addExit("a")
	g := w.startInspector()
	idle, busy := g.openFrames(",mirror"), g.openFrames(",mirror")
	w.want("a page", idle.get(1, "/"), "200 a")
	busy.ask(1, http.MethodGet, "/open")
	<-arrived

	drained := make(chan error)
	go func() { drained <- g.server.Shutdown(context.Background()) }()
	w.want("the idle connection", idle.next()+", "+idle.next(), "GOAWAY NO_ERROR, EOF")
	w.want("the busy connection", busy.next(), "GOAWAY NO_ERROR")
	w.want("a later request", busy.get(3, "/"), "REFUSED_STREAM")
	close(release)
	w.want("the open request", busy.next()+", "+busy.next(), "200 a, EOF")
	w.must(eventually.Receive(t, "the end of the shutdown", drained))
}

func TestStreams_AnIdleStreamGets504AndAnIdleConnectionGOAWAY(t *testing.T) {
	arrived := make(chan struct{})
	w := newWeb(t, holdOpen(arrived, nil, echoExit))
	w.addExit("a")
	g, clock := w.startInspector(), clocktesting.NewFakeClock(time.Now())
	g.server, g.address, _ = w.serve(forwardproxy.Config{Backend: g.Gateway, Clock: clock, IdleTimeout: time.Minute})
	c := g.openFrames(",mirror")
	c.ask(1, http.MethodGet, "/open")
	<-arrived
	clock.Step(time.Minute)
	w.want("the idle stream", c.next()[:3], "504")
	w.want("the next stream", c.get(3, "/"), "200 a")
	eventually.True(t, "the connection is closed", func() bool {
		clock.Step(time.Minute)
		return g.server.Connections() == 0
	})
	w.want("the idle connection", c.next(), "GOAWAY NO_ERROR")
}

func TestStreams_EachIsPaced(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{Mirror: true, RateLimit: site.RateLimit{Total: onceAnHour}})
	c := w.startInspector().crawler(",wait=0")
	first, second := c.get("/"), c.get("/")
	w.want("two streams", fmt.Sprint(first, ", ", second, " ", second.Proto), "200 1, 503 rate_limited HTTP/2.0")
}

func TestStreams_FollowTheRulesAndRepeatablePostsOfASite(t *testing.T) {
	var blocked atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		size, _ := io.Copy(io.Discard, v.Body)
		if !blocked.Swap(true) {
			io.WriteString(rw, "slow down ")
		}
		fmt.Fprint(rw, v.Proto, " ", size)
	})
	w.addExits("a", "b", "c")
	w.setSite(site.Spec{
		Mirror: true, RepeatablePosts: []string{"/graphql"},
		Rules: []site.Rule{{Match: site.Match{BodyContains: "slow down"}, Result: site.RateLimited}},
	})

	c := w.startInspector().crawler("")
	query := c.do(http.MethodPost, "/graphql", io.MultiReader(strings.NewReader(strings.Repeat("x", 300_000))))
	w.want("a query", fmt.Sprint(query, " ", query.body), "200 2 HTTP/2.0 300000")
	blocked.Store(false)
	w.want("another POST", c.do(http.MethodPost, "/order", strings.NewReader("x")).String(), "200 1 rate_limited")
}

func TestStreams_ALoginWithRedirectsKeepsItsExit(t *testing.T) {
	w := newWeb(t, loginSite)
	w.addExits("a", "b", "c")
	c := w.startInspector().crawler(",mirror")
	c.Jar, _ = cookiejar.New(nil)
	c.do(http.MethodPost, "/sso", strings.NewReader("password"))
	w.want("pages behind the login", fmt.Sprint(c.crawl(12, numbered)), "map[202:12]")
	for _, v := range w.seen() {
		w.want(v.URL.Path, v.Proto+" "+v.exit, "HTTP/2.0 "+w.seen()[0].exit)
	}
}
