package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// servePages sends a page of 5,000 bytes, and for /endless as much as the client takes.
func servePages(rw http.ResponseWriter, v visit) {
	page := make([]byte, 5000)
	for _, err := rw.Write(page); err == nil && v.URL.Path == "/endless"; {
		_, err = rw.Write(page)
	}
}

// setBudget limits the bytes through the vendor.
func (r *rig) setBudget(limit int64, principals ...string) *budget.Spec {
	spec := &budget.Spec{
		ID: "uid", Namespace: "ns", Name: "acme", Selector: map[string]string{"name": "vendor"}, Principals: principals,
		Period: budget.Month, Measure: budget.Bytes, Limit: limit,
	}
	r.budgets.SetBudgets([]*budget.Spec{spec})
	return spec
}

func (r *rig) spent(spec *budget.Spec) budget.Spend {
	status, _ := r.budgets.Status(spec, time.Now())
	return status.Spent
}

// exhaust repeats an endless download, which must be cut each time, until the gateways have carried
// the Budget's bytes. That usually takes one download. A gateway whose report is answered late cuts
// it at the end of its reserve, while the Budget still has something left.
func (r *rig) exhaust(spec *budget.Spec, download func() *http.Response, gateways ...inspector) {
	r.Helper()
	eventually.True(r, "the gateways have carried the Budget's bytes", func() bool {
		resp := download()
		defer resp.Body.Close()

		_, err := io.Copy(io.Discard, resp.Body)
		if resp.StatusCode == http.StatusOK && (err == nil || wire.IsTimeout(err)) {
			r.Fatalf("the download ended with %v", err)
		}

		var carried int64
		for _, g := range gateways {
			stats := g.Stats()
			carried += stats.BytesUp + stats.BytesDown
		}
		return carried >= spec.Limit
	})
}

func TestBudget_CountsWhatTheVendorCounts(t *testing.T) {
	t.Parallel()
	for name, fetch := range map[string]func(g inspector){
		"tunnels": func(g inspector) {
			text(g.openPlain("").ask(http.MethodGet, "/", "Host: shop.test\r\nConnection: close\r\n"))
		},
		"plain requests":     func(g inspector) { text(g.send("GET http://shop.test/", g.credentials("")).Response) },
		"inspected requests": func(g inspector) { g.crawler("").crawl(4, numbered) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, servePages)
			v := w.addVendor(sticky(), func(p *fleet.Proxy) { p.Price.PerGB = 4 * money.Unit })
			spec := w.setBudget(1e9)
			g := w.startInspector()
			for range 10 {
				fetch(g)
			}

			eventually.Succeeds(t, "the counts agree", func() error {
				spent, stats, billed := w.spent(spec), g.Stats(), v.bytes.Load()
				if billed < 50_000 || spent.Bytes != billed ||
					stats.BytesUp+stats.BytesDown != billed || int64(spent.Cost) != 4*billed {
					return fmt.Errorf("the vendor has %d bytes, the Budget %+v and the gateway %+v",
						billed, spent, stats)
				}
				return nil
			})
		})
	}
}

func TestBudget_OnceSpentItClosesConnectionsAndNamesItselfUntilItIsRaised(t *testing.T) {
	w := newWeb(t, servePages)
	v := w.addVendor(sticky())
	spec := w.setBudget(1e6)
	one, other := w.startInspector(), w.startInspector()
	idle := other.openPlain("")
	strict := other.crawler(",session=s,strict=true")
	w.want("a strict session", strict.get("/").String(), "200 1")
	w.exhaust(spec, func() *http.Response {
		return one.openPlain("").ask(http.MethodGet, "/endless", "Host: shop.test\r\n")
	}, one, other)
	w.want("the other gateway's tunnel is closed", fmt.Sprint(idle.closed()), "true")
	eventually.True(t, "the vendor has no connection", func() bool { return v.open.Load() == 0 })

	before := len(v.connections())
	for _, g := range []inspector{one, other, w.startInspector()} {
		refused := g.crawler("").get("/")
		w.want("a request",
			fmt.Sprint(refused, " ", strings.Contains(refused.body, "the Budget ns/acme is spent")),
			"503 budget_exhausted true")
		w.want("a tunnel of a new session", g.via("shop.test", ",session=new"), "503 budget_exhausted")
	}
	w.want("the strict session", strict.get("/").String(), "503 budget_exhausted")
	w.want("new connections to the vendor", fmt.Sprint(len(v.connections())-before), "0")

	w.setBudget(1e12)
	eventually.True(t, "the strict session goes on", func() bool { return strict.get("/").StatusCode == http.StatusOK })
}

func TestBudget_NamesItselfAlsoIfItsProxyIsUnavailable(t *testing.T) {
	w := newWeb(t, servePages)
	w.addVendor(sticky(), func(p *fleet.Proxy) { p.Cordoned = true })
	w.setBudget(0)
	g := w.startInspector()
	eventually.True(t, "the gateway has heard of the spent Budget, and names it", func() bool {
		return g.via("shop.test", ",wait=0") == "503 budget_exhausted"
	})
}

func TestBudget_OtherProxiesAndOtherPrincipalsGoOn(t *testing.T) {
	w := newWeb(t, servePages)
	w.addVendor(sticky())
	w.addExit("a", dear)
	w.setBudget(1e9, "default")
	g := w.startInspector()
	session := g.crawler(",session=s")
	w.want("a session", session.get("/").exit(), "vendor")
	w.setBudget(1, "default")
	eventually.True(t, "a tunnel avoids the vendor", func() bool { return g.connect("shop.test", "").proxy == "a" })
	w.want("the session, and a request without one", session.get("/").exit()+" "+g.crawler("").get("/").exit(), "a a")
	_, team := w.login(teamToken)
	w.want("another principal",
		g.send("CONNECT shop.test:443", team.Username+":"+team.Password.Reveal()).proxy, "vendor")
}

func TestBudget_WithoutTheOperatorAGatewaySpendsOnlyItsReserve(t *testing.T) {
	w := newWeb(t, servePages)
	v := w.addVendor(sticky())
	spec := w.setBudget(200_000)
	g, clock := w.startStoppedInspector()
	c := g.crawler(",wait=0")
	w.want("a request", c.get("/").String(), "200 1")
	w.stopAPI()
	eventually.True(t, "the gateway has lost the operator", func() bool { return !g.Stats().Connected })
	clock.Step(2 * time.Second)
	pages := 0
	for ; pages < 100 && c.get("/").StatusCode == http.StatusOK; pages++ {
	}
	w.want("the next request", c.get("/").String(), "503 budget_exhausted")
	if billed := v.bytes.Load(); billed < 100_000 || billed > 115_000 {
		t.Errorf("%d pages took %d bytes, want half the Budget and at most two pages more", pages, billed)
	}

	w.startOperator()
	eventually.True(t, "the operator learns what was spent, and the rest can be used", func() bool {
		clock.Step(time.Second / 2)
		return w.spent(spec).Bytes == v.bytes.Load() && c.get("/").StatusCode == http.StatusOK
	})
}

func TestBudget_ABlockedPoolDoesNotHideIt(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int { return forbidIf(!v.paid()) })
	w.setBudget(1e9)
	c := w.startInspector().crawler("")
	c.crawl(20, numbered)
	w.setBudget(1)
	eventually.True(t, "requests are told of the Budget", func() bool {
		return c.get("/").String() == "503 budget_exhausted"
	})
}

func TestBudget_GoesOnCountingWhenItReturnsToThePublishedSet(t *testing.T) {
	w := newWeb(t, servePages)
	v := w.addVendor(sticky())
	spec := w.setBudget(1e9)
	g := w.startInspector()
	c := g.crawler("")
	c.crawl(20, numbered)
	eventually.True(t, "the pages are counted", func() bool { return w.spent(spec).Bytes == v.bytes.Load() })

	// Another Budget that is spent shows when the gateway has the set without the first.
	other := *spec
	other.ID = "other"
	other.Limit = 0
	w.budgets.SetBudgets([]*budget.Spec{&other})
	eventually.True(t, "the Budget has left", func() bool { return c.get("/").String() == "503 budget_exhausted" })
	eventually.True(t, "the vendor has no connection", func() bool { return v.open.Load() == 0 })
	uncovered := v.bytes.Load() - w.spent(spec).Bytes

	w.setBudget(1e9)
	eventually.True(t, "the Budget has returned", func() bool { return c.get("/").StatusCode == http.StatusOK })
	eventually.True(t, "the last page is counted", func() bool {
		return w.spent(spec).Bytes >= v.bytes.Load()-uncovered
	})
}
