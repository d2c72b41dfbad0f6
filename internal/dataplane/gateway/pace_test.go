package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

var onceAnHour = site.Rate{Count: 1, Seconds: 3600}

func TestPace_ATotalHoldsAcrossGatewaysForEveryKindOfRequest(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b")
	w.addExit("capped", capped)
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: onceAnHour}})
	first, second := w.startInspector(), w.startInspector()
	w.want("the first request", first.crawler(",wait=0").get("/").String(), "200 1")

	for _, parameters := range []string{"", ",session=s", ",name=capped"} {
		refused := second.crawler(parameters).get("https://www.shop.test/")
		w.want("a request with "+parameters, refused.String(), "503 rate_limited")
		if after, _ := strconv.Atoi(refused.Header.Get("Retry-After")); after < 3000 {
			t.Errorf("Retry-After is %d", after)
		}
		w.want("a tunnel with "+parameters, second.connect("shop.test", parameters).Status, "503 rate_limited")
	}

	w.want("another site", second.crawler("").get("https://other.test/").String(), "200 1")
	w.want("requests to the paced site", fmt.Sprint(len(w.seen())), "2")
}

func TestPace_EachExitGetsItsOwnTurnsAcrossGateways(t *testing.T) {
	w := newWeb(t, echoExit)
	for n := range 30 { // more than one question offers
		w.addExit(fmt.Sprint(n), func(p *fleet.Proxy) { p.Pool = "" })
	}
	w.setSite(site.Spec{RateLimit: site.RateLimit{PerExit: onceAnHour}})
	crawlers := []*crawler{w.startInspector().crawler(""), w.startInspector().crawler("")}
	exits := map[string]bool{}
	for n := range 30 {
		exits[crawlers[n%2].get("/").body] = true
	}

	w.want("exits", fmt.Sprint(len(exits)), "30")
	w.want("one more request", w.startInspector().crawler(",wait=0").get("/").String(), "503 rate_limited")
}

// The order of the turns depends on timing, so package pacing tests it in simulated time.
func TestPace_EachPrincipalWaitsInItsOwnLine(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: 100}}})
	var waiting sync.Map
	g := w.startInspector(w.watching(func(path string, body []byte) {
		var r gatewayapi.PaceRequest
		if path == gatewayapi.PacePath && json.Unmarshal(body, &r) == nil {
			for _, line := range r.Sites[0].Lines {
				waiting.Store(line.Principal, line.Waiting)
			}
		}
	}))
	g.crawler("").get("/")
	_, team := w.login(teamToken)
	small := g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address,
		User: url.UserPassword("team,inspect,wait=300", team.Password.Reveal()),
	})

	var crawl sync.WaitGroup
	for n, c := range []*crawler{g.crawler(",wait=300"), g.crawler(",wait=300"), small} {
		crawl.Go(func() { c.get(numbered(n)) })
	}
	eventually.True(t, "the operator is told what each principal waits for", func() bool {
		ofDefault, _ := waiting.Load(server.DefaultPrincipal)
		ofTeam, _ := waiting.Load("team")
		return ofDefault == 2 && ofTeam == 1
	})

	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 100, Seconds: 1}}})
	crawl.Wait()
	w.want("pages", fmt.Sprint(len(w.seen())), "4")
}

func TestPace_OnlyWaitingForAnExitIsLoadAndAClientThatLeavesGivesUpItsPlace(t *testing.T) {
	t.Parallel()
	slow := site.Rate{Count: 1, Seconds: 50}
	for name, c := range map[string]struct {
		limit site.RateLimit
		load  int
	}{"per exit": {site.RateLimit{PerExit: slow}, 3}, "total": {site.RateLimit{Total: slow}, 0}} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.setSite(site.Spec{RateLimit: c.limit})
			var reports, load atomic.Int32
			g := w.startInspector(w.watching(func(path string, body []byte) {
				var r gatewayapi.Report
				if path == gatewayapi.ReportPath && json.Unmarshal(body, &r) == nil && !r.Uncounted {
					total := 0
					for _, n := range r.Unleased {
						total += n
					}
					load.Store(int32(total))
					reports.Add(1)
				}
			}))

			g.crawler("").get("/")
			var clients []*tunnel
			for range 3 {
				clients = append(clients, g.openShop())
				io.WriteString(clients[len(clients)-1].Conn, "GET / HTTP/1.1\r\n\r\n")
			}

			eventually.True(t, "the requests wait", func() bool { return g.Stats().Queued == 3 })
			before := reports.Load()
			eventually.True(t, "the load is reported", func() bool {
				return reports.Load() > before+1 && int(load.Load()) == c.load
			})
			for _, client := range clients {
				client.Conn.Close()
			}
			eventually.True(t, "the line is empty", func() bool { return g.Stats().Queued == 0 })
		})
	}
}

// watching lets see look at each call of the gateway to the operator.
func (w *web) watching(see func(path string, body []byte)) func(*gateway.Options) {
	operator := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.api})
	operator.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {}
	between := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		see(req.URL.Path, body)
		req.Body = io.NopCloser(bytes.NewReader(body))
		operator.ServeHTTP(rw, req)
	}))
	w.Cleanup(between.Close)
	return func(o *gateway.Options) { o.API = between.URL }
}

func TestPace_OnlyALimitThatARequestGetsPastMakesASiteCostCalls(t *testing.T) {
	var limitOnce atomic.Bool
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/always" || limitOnce.CompareAndSwap(true, false) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExits("a", "b", "c", "d")
	w.setSite(site.Spec{})
	var questions atomic.Int32
	g := w.startInspector(w.watching(func(path string, _ []byte) {
		if path == gatewayapi.PacePath || path == gatewayapi.LeasePath {
			questions.Add(1)
		}
	}))
	c := g.crawler("")
	c.crawl(200, numbered)
	w.want("a URL that is always limited", g.crawler(",wait=0").get("/always").String(), "429 3 rate_limited")
	c.crawl(20, numbered)
	w.want("questions", fmt.Sprint(questions.Load()), "0")

	limitOnce.Store(true)
	w.want("a limited request", c.get("/").String(), "200 2")
	w.want("a tunnel", g.connect("shop.test", "").Status, "200 Connection established")
	w.want("questions for a tunnel", fmt.Sprint(questions.Load()), "0")
	eventually.True(t, "the site is paced once the exit works again", func() bool {
		w.want("the next request", c.get("/").String(), "200 1")
		return questions.Load() > 0
	})
}

func TestPace_AGatewayGoesOnPacingWithoutTheOperator(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{Hosts: []string{"*"}, RateLimit: site.RateLimit{Total: onceAnHour}})
	c := w.startInspector().crawler("")
	w.want("before", c.get("/").String(), "200 1")
	w.stopAPI()
	w.want("a site that has had its turn", c.get("/").String(), "503 rate_limited")
	w.want("another host", c.get("https://other.test/").String(), "200 1")
	w.want("that host again", c.get("https://other.test/").String(), "503 rate_limited")
}

func TestPace_WithoutTheOperatorAGatewayLeavesATenthForOneThatHadNoTraffic(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: onceAnHour}})
	w.startInspector()

	c := w.startInspector().crawler("")
	for n := range 2 { // the response to the first report has told it of the other gateway
		c.get("https://other.test/")
		w.wantNoBan(n + 1)
	}

	w.want("before", c.get("/").String(), "200 1")
	w.stopAPI()
	if after, _ := strconv.Atoi(c.get("/").Header.Get("Retry-After")); after < 3800 {
		t.Errorf("the next turn is in %d s, and nine tenths of the rate make that 4000 s", after)
	}
}

func TestPace_ABanIsConfirmedAndRetriedInTurns(t *testing.T) {
	w := newWeb(t, blockAfter(3))
	w.addExits("a", "new")
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 50, Seconds: 1}}})
	w.want("statuses", fmt.Sprint(w.startInspector().crawler("").crawl(30, numbered)), "map[200:30]")
	w.awaitCooling("a")
}
