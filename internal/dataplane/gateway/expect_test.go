package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/sitetest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var pageWithoutPrice = sitetest.Page{Status: http.StatusOK, Body: "<title>Please wait</title>"}

func expectingText(text, prefix string) site.Spec {
	return site.Spec{Expect: []site.ExpectedText{{Text: text, PathPrefix: prefix}}}
}

func TestExpect_AClientGetsAllOf200PagesPastAnUnknownPage(t *testing.T) {
	tier.Full(t, "it fetches 200 pages")
	crawlPastBlockPage(t, expectingText("price", "/page/"), pageWithoutPrice, 200)
}

func TestExpect_ReadsTheWholeHeldBody(t *testing.T) {
	filler := strings.Repeat("<p>text", 40_000)
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		page := sitetest.Page{Status: http.StatusOK, Body: filler + v.URL.Path}
		if v.URL.Path == "/huge" {
			page.Body = strings.Repeat(filler, 9)
		}
		page.Send(w)
	})
	w.addExits("a", "b")
	w.setSite(expectingText("price", ""))

	c := w.startInspector().crawler("")
	w.want("a page that ends with the text", c.get("/price").String(), "200 1")
	got := c.get("/other")
	w.want("a page without it, and whether it is whole",
		fmt.Sprint(got.Header.Get("X-Egress-Result"), " ", got.body == filler+"/other"), "banned true")
	w.want("a page that is too large to hold", c.get("/huge").String(), "200 1")
}

func TestExpect_ATextThatNoPageHasHadBlamesNoExit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ prefix, controlPath string }{
		"every page": {}, "below a path": {prefix: "/page/"}, "with a controlPath": {controlPath: "/"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, _ visit) { pageWithoutPrice.Send(w) })
			w.addExits("a", "b")
			spec := expectingText("price", c.prefix)
			spec.ControlPath = c.controlPath
			w.setSite(spec)
			g := w.startInspector()
			crawler := g.crawler(",wait=0")
			crawler.get("/about")
			for n := range 24 {
				w.want("the result", crawler.get(numbered(n)).Header.Get("X-Egress-Result"), "banned")
			}

			w.want("blocked groups and controls", fmt.Sprint(g.Stats().BlockedGroups, w.count("/")), "0 0")
			w.wantNoBan(25)
		})
	}
}

func TestExpect_AnExitIsBannedOnceAPageHasLostItsText(t *testing.T) {
	var switched atomic.Bool
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/about" || switched.Load() && v.exit == "a" {
			pageWithoutPrice.Send(w)
			return
		}
		pricedPage.Send(w)
	})
	w.addExits("a", "b")
	w.setSite(expectingText("price", "/page/"))

	g, clock := w.startStoppedInspector()
	c := g.crawler("")
	c.crawl(4, numbered)
	w.want("a page outside the path, which must not become the control", c.get("/about").String(), "200 1")
	switched.Store(true)
	page := 4
	eventually.True(t, "the exit is banned", func() bool {
		page++
		w.want("the exit of a page", c.get(numbered(page)).exit(), "b")
		clock.Step(time.Second)
		return w.cooling() == "a"
	})
}

func TestExpect_ExitsThatAreBlockedFromTheStartLoseNoPage(t *testing.T) {
	tier.Full(t, "it fetches 200 pages for each kind of crawl")
	for name, c := range map[string]struct{ cookie, query string }{
		"plain": {}, "with a cookie": {cookie: "id=1"}, "with a query": {query: "?q=1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.exit < "c" {
					sitetest.Page{Status: http.StatusAccepted, Body: "Please wait"}.Send(w)
					return
				}
				pricedPage.Send(w)
			})
			w.addExits("a", "b", "c", "d")
			w.setSite(expectingText("price", "/page/"))

			crawler := w.startInspector().crawler("")
			if c.cookie != "" {
				crawler.header.Set("Cookie", c.cookie)
			}
			w.want("statuses",
				fmt.Sprint(crawler.crawl(200, func(n int) string { return numbered(n) + c.query })),
				"map[200:200]")
		})
	}
}
