package gateway_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestPin_SendsOnceThroughOneProxyAndTeachesNothing(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]int32{"uncapped": 0, "capped": 1} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				rw.Header().Set("X-Egress-Rule", "the site's")
				switch v.URL.Path {
				case "/blocked", "/control":
					rw.WriteHeader(http.StatusForbidden)
				case "/limited":
					rw.Header().Set("Retry-After", "3600")
					rw.WriteHeader(http.StatusTooManyRequests)
				case "/reset":
					panic(http.ErrAbortHandler)
				}
			})
			w.addExit("a", func(p *fleet.Proxy) { p.Cap = limit })
			w.addExit("b")
			w.setSite(site.Spec{ControlPath: "/control"})
			g := w.startInspector()
			pinned := g.crawler(",pin/ns/a")
			w.want("a reset", pinned.get("/reset").String(), "502 connection_terminated")
			for path, want := range map[string]string{
				"/": "200 1 a ", "/blocked": "403 1 banned a status 403",
				"/limited": "429 1 rate_limited a status 429",
			} {
				got := pinned.get(path)
				w.want(path, fmt.Sprint(got, " ", got.exit(), " ", got.Header.Get("X-Egress-Rule")), want)
			}
			w.want("requests at the site", fmt.Sprint(len(w.seen())), "4")
			w.want("an ordinary request", g.crawler(",name=a,wait=20").get("/").String(), "200 1")
			w.wantNoBan(1)
			w.want("counted results", fmt.Sprintf("%+v", g.Stats().Results),
				"{OK:1 Banned:0 RateLimited:0 Tries:1 BlockedTries:0}")

			w.ban("a", "shop.test")
			w.want("in cooldown", pinned.get("/").exit(), "a")
			tunnel := g.openPlain(",pin/ns/a")
			w.ban("a", "test")
			w.want("a tunnel after another ban",
				tunnel.ask(http.MethodGet, "/", "Host: shop.test\r\n").Status, "200 OK")
		})
	}
}

func TestPin_GivesNoFurtherRights(t *testing.T) {
	w := newWeb(t, servePages)
	w.addExit("a")
	w.addExit("dear", dear)
	w.addExit("cordoned", func(p *fleet.Proxy) { p.Cordoned = true })
	w.addExit("full", capped)
	w.addVendor(sticky())
	w.setSite(site.Spec{
		BarredTiers: policy.Above(0), RateLimit: site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: 3600}},
	})
	w.setBudget(0)
	w.team.Store(&server.Principal{Name: "team", Selector: map[string]string{"name": "dear"}})

	g := w.startGateway()
	w.want("the first requests",
		g.connect("shop.test", ",pin/ns/a").proxy+" "+g.connect("other.test", ",pin/ns/full").proxy, "a full")
	for parameters, want := range map[string]string{
		",pin/ns/a": "503 rate_limited", ",pin/ns/dear": "503 no_match",
		",pin/ns/cordoned": "503 no_match", ",pin/ns/vendor": "503 budget_exhausted",
		",pin/ns/none": "503 no_match", ",pin/ns/a,name=dear": "503 no_match", ",pin/ns/full,wait=0": "503 no_match",
		",pin/a": "400 invalid_parameter", ",pin/ns/a,pin/ns/a": "400 invalid_parameter",
		",pin/ns/a,session=s": "400 invalid_parameter",
		",pin/a=b":            "503 no_match",
	} {
		w.want(parameters, g.connect("shop.test", parameters).Status, want)
	}

	_, team := w.login(teamToken)
	w.want("another principal",
		g.send("CONNECT other.test:443", team.Username+",pin/ns/a:"+team.Password.Reveal()).Status,
		"503 no_match")
}

func TestUsage_ARequestThatGetsNoProxyCountsAsFailed(t *testing.T) {
	r := newRig(t)
	g := r.startGateway()
	g.connect(gatewayapi.CheckHost, "").closed()
	g.connect("shop.test", "")
	eventually.True(t, "the site has the failure", func() bool {
		for u, err := range r.client.Usage(r.Context(), client.UsageByTarget, time.Hour) {
			r.must(err)
			return u.Key == "shop.test" && u.Connections == 1 && u.Failures == 1
		}
		return false
	})

	for u := range r.client.Usage(r.Context(), client.UsageByProxy, time.Hour) {
		t.Errorf("there is a row for the proxy %q", u.Key)
	}
}

func TestUsage_AProxysErrorPageCountsAsAFailureAndNotAsAPage(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway()
	r.want("the response", fmt.Sprint(g.send("GET http://down.test/", g.credentials(",inspect")).StatusCode), "502")
	eventually.True(t, "the site has a failure and no page", func() bool {
		for u, err := range r.client.Usage(r.Context(), client.UsageByTarget, time.Hour) {
			r.must(err)
			return u.Failures == 1 && g.Stats().Results.OK == 0
		}
		return false
	})
}
