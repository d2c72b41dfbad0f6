package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const requestPrice = money.Unit / 1000

func pricedPerRequest(p *fleet.Proxy) {
	p.Price.PerRequest = requestPrice
	p.Tier = 2
}

// addUnblocker adds a vendor with the preset zyte. The site stands in for the part of the vendor
// that ends TLS.
func (w *web) addUnblocker() *vendor { return w.addVendor(w.preset("zyte"), pricedPerRequest) }

func (w *web) preset(name string) *v1alpha1.Rotating {
	presets, err := preset.All()
	w.must(err)
	return presets[slices.IndexFunc(presets, func(p preset.Preset) bool { return p.Name == name })].Spec(nil)
}

func (v visit) isBilled() bool { return strings.HasPrefix(v.exit, "acme") }

// billed lists the paths that have come through the vendor.
func (w *web) billed() string {
	var paths []string
	for _, v := range w.seen() {
		if v.isBilled() {
			paths = append(paths, v.URL.Path)
		}
	}
	return strings.Join(paths, " ")
}

func TestPerRequest_EachPageIsSentAndCountedOnce(t *testing.T) {
	w := newWeb(t, servePages)
	w.addUnblocker()
	g := w.startInspector()
	c := g.crawler("")
	c.header.Set("Cookie", "visitor=1") // another proxy would get a page check for this
	w.want("the statuses", fmt.Sprint(c.crawl(199, numbered)), "map[200:199]")

	plain := g.send("GET http://shop.test/", g.credentials(""))
	text(plain.Response)
	w.awaitBill(func(u client.UsageCost) bool { return u.Connections == 200 && u.TrafficCost == "0.2" })
	w.want("requests at the vendor", fmt.Sprint(len(w.seen())), "200")
}

func TestPerRequest_ABudgetStopsAtItsLimitAndLetsPaidRequestsFinish(t *testing.T) {
	release := make(chan struct{})
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.URL.Path == "/slow" {
			<-release
		}
	})
	w.addUnblocker()

	spec := &budget.Spec{
		ID: "uid", Namespace: "ns", Name: "acme", Period: budget.Month,
		Measure: budget.Cost, Limit: int64(50 * requestPrice),
	}
	w.budgets.SetBudgets([]*budget.Spec{spec})
	c := w.startInspector().crawler("")
	slow := make(chan got)
	go func() { slow <- c.get("/slow") }()
	eventually.True(t, "the slow request is paid", func() bool { return w.count("/slow") == 1 })
	w.want("the statuses", fmt.Sprint(c.crawl(100, numbered)), "map[200:49 503:51]")
	eventually.True(t, "the operator has the spending", func() bool { return w.spent(spec).Cost == 50*requestPrice })
	w.want("a further request", c.get("/").String(), "503 budget_exhausted")
	close(release)
	w.want("the slow request", (<-slow).String(), "200 1")
	w.want("requests at the vendor", fmt.Sprint(len(w.seen())), "50")
}

func TestPerRequest_ARequestGetsAtMostTwoTriesAndNoControl(t *testing.T) {
	status := func(code int, errorType ...string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.Header()["Zyte-Error-Type"] = errorType
			w.WriteHeader(code)
		}
	}
	for name, c := range map[string]struct {
		respond func(http.ResponseWriter)
		want    string
	}{
		"the site's refusal": {status(http.StatusForbidden), "403 2 banned"},
		"the site's limit":   {status(http.StatusTooManyRequests), "429 2 rate_limited"},
		"a server error":     {status(http.StatusInternalServerError), "500 2"},
		"the vendor's 520":   {status(520, "/download/temporary-error"), "502 no_exit"},
		"a reset":            {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, "502 connection_terminated"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.URL.Path == "/bad" {
					c.respond(rw)
				}
			})
			w.addUnblocker()

			crawler := w.startInspector().crawler(",wait=0")
			crawler.get("/before")
			w.want("the response", crawler.get("/bad").String(), c.want)
			w.want("the next page", crawler.get("/after").String(), "200 1")
			w.wantNoBan(3)
			w.want("billed", w.billed(), "/before /bad /bad /after")
		})
	}
}

func TestPerRequest_AFileThatBreaksOffIsRepeatedAndNotResumed(t *testing.T) {
	var w *web
	w = newWeb(t, func(rw http.ResponseWriter, _ visit) {
		rw.Header().Set("ETag", `"1"`)
		rw.Header().Set("Accept-Ranges", "bytes")
		rw.Header().Set("Content-Length", fmt.Sprint(3*len(script)))
		io.WriteString(rw, strings.Repeat(script, 1+len(w.seen())))
	})
	w.addUnblocker()

	file := w.startInspector().crawler("").get("/file")
	if len(file.body) != 3*len(script) || w.billed() != "/file /file" || w.seen()[1].Header.Get("Range") != "" {
		t.Errorf("the client got %s with %d bytes, and the vendor %s", file, len(file.body), w.billed())
	}
}

func TestVendorErrors_InsideATunnelCountOnlyIfTheVendorEndsTLS(t *testing.T) {
	for want, change := range map[string]func(*fleet.Proxy){
		"502 site_prohibited": pricedPerRequest, "404 1": atFourPerGB,
	} {
		t.Run(want, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, _ visit) {
				rw.Header().Set("X-Reason", "restricted target")
				rw.WriteHeader(http.StatusNotFound)
			})
			w.addVendor(sticky(), change)
			w.want("the response", w.startInspector().crawler(",wait=0").get("/").String(), want)
		})
	}
}

func TestVendorHeaders_ReplaceTheClientsAndReachNoOtherProxy(t *testing.T) {
	const name = "Zyte-Disable-Follow-Redirect"
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.isBilled() && v.URL.Path == "/hard" {
			rw.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(rw, v.Header[name])
	})
	w.addUnblocker()
	w.addExit("last", func(p *fleet.Proxy) { p.Tier = 3 })

	g := w.startInspector()
	for _, parameters := range []string{"", ",mirror"} {
		c := g.crawler(parameters)
		w.want("after a try through the vendor", c.get("/hard").body, "[]")
		c.header.Set(name, "false")
		w.want("through the vendor", c.get("/").body+c.get("http://shop.test/").body, "[true][true]")
	}
}

func TestPerRequest_SubresourcesAndRobotsUseItOnlyIfNoOtherExitCan(t *testing.T) {
	w := newWeb(t, func(http.ResponseWriter, visit) {})
	w.addUnblocker()
	w.addExit("other", func(p *fleet.Proxy) { p.Tier = 3 })
	w.setSite(site.Spec{Robots: "mybot", Hosts: []string{site.AnyHost}})
	w.ban("other", "hard.test")
	g := w.startInspector()
	g.crawler("").get("/page")
	w.want("the exit of a script", g.loader(",inspect").get("/app").exit(), "other")
	w.want("billed", w.billed(), "/page")
	g.crawler("").get("https://hard.test/page")
	g.loader(",inspect").get("https://hard.test/app")
	w.want("billed without another exit", w.billed(), "/page /robots.txt /page /app")
}

func TestPerRequest_TunnelsAndDirectLeasesNeverGetIt(t *testing.T) {
	w := newWeb(t, servePages)
	v := w.addVendor(sticky(), pricedPerRequest)
	g := w.startInspector()
	w.want("a script of a session", g.loader(",inspect,session=bound").get("/").exit(), "vendor")

	for _, parameters := range []string{"", ",session=new", ",session=bound", ",pin/ns/vendor"} {
		if refused := g.openPlain(parameters); refused.StatusCode == http.StatusOK ||
			!strings.Contains(text(refused.Response), "add inspect") {
			t.Errorf("a tunnel with %q got %s", parameters, refused.Status)
		}
	}

	if _, err := w.client.Acquire(t.Context(), client.Request{}); !errors.Is(err, client.ErrNoMatch) {
		t.Errorf("a direct lease got %v", err)
	}
	w.want("connections at the vendor", fmt.Sprint(len(v.connections())), "1")
}

func TestPerRequest_ANewPriceClosesOpenTunnels(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	open := r.startGateway().connect("shop.test", "")
	r.want("the tunnel's proxy", open.proxy, "a")
	r.put(r.fleet.Get(key("a")), func(p *fleet.Proxy) { p.Price.PerRequest = requestPrice })
	if !open.closed() {
		t.Error("the tunnel has stayed open")
	}
}
