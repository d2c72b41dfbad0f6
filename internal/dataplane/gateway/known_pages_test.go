package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/sitetest"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// pricedPage is large enough for its control to begin with HEAD where traffic has a price.
var pricedPage = sitetest.Page{Status: http.StatusOK, Body: strings.Repeat("<p>text", 3000) + "price"}

// crawlPastBlockPage switches two of four exits to block, and wants so many real pages all the same.
func crawlPastBlockPage(t *testing.T, spec site.Spec, block sitetest.Page, pages int) {
	var switched atomic.Bool
	var blocked atomic.Int32
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if switched.Load() && v.exit < "c" {
			blocked.Add(1)
			block.Send(w)
			return
		}
		pricedPage.Send(w)
	})
	for _, name := range []string{"a", "b", "c", "d"} {
		w.addExit(name, func(p *fleet.Proxy) { p.Price.PerGB = 1 })
	}

	w.setSite(spec)
	c := w.startInspector().crawler("")
	for n := range 4 {
		c.get(numbered(-n))
	}
	switched.Store(true)

	var workers sync.WaitGroup
	for first := range 4 {
		workers.Go(func() {
			for n := first; n < pages; n += 4 {
				if got := c.get(numbered(n)); got.body != pricedPage.Body {
					t.Errorf("page %d: got %s %.60q", n, got, got.body)
				}
			}
		})
	}

	workers.Wait()
	if blocked.Load() == 0 {
		t.Error("no request has met the block page")
	}

	for _, v := range w.seen() {
		if v.Method == http.MethodHead {
			t.Fatal("a control has used HEAD, which cannot show the page")
		}
	}
}

func TestKnownPages_AClientGetsOnlyRealPages(t *testing.T) {
	crawlPastBlockPage(t, site.Spec{}, sitetest.Pages[0], 12)
}

func TestKnownPages_AClientGetsAllOf200PagesPastEachDefence(t *testing.T) {
	tier.Full(t, "it crawls once for each known page")
	for _, p := range sitetest.Pages {
		if p.Defence != "Anubis" {
			t.Run(p.Defence, func(t *testing.T) { crawlPastBlockPage(t, site.Spec{}, p, 200) })
		}
	}
}

func TestKnownPages_AnubisIsOnlyMarked(t *testing.T) {
	t.Parallel()
	for _, p := range sitetest.Pages {
		if p.Defence != "Anubis" {
			continue
		}

		t.Run(fmt.Sprint(p.Status), func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, _ visit) { p.Send(w) })
			w.addExits("a", "b")
			c := w.startInspector().crawler("")
			c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			w.want("the response", c.get("/").String(), fmt.Sprint(p.Status, " 1 banned"))
			w.want("requests", fmt.Sprint(len(w.seen())), "1")
		})
	}
}

func TestKnownPages_ASiteThatChallengesEveryAddressBuysOnlyTrials(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, _ visit) { sitetest.Pages[0].Send(w) })
	w.addExits("a", "b")
	w.setSite(site.Spec{ControlPath: "/control"})
	g, clock := w.startStoppedInspector()
	c := g.crawler(",wait=0")
	for n := range 4 { // further requests would not be sent
		w.want("the result", c.get(numbered(n)).Header.Get("X-Egress-Result"), "banned")
	}

	clock.Step(time.Minute)
	w.awaitCooling(c.get("/").exit())
}

func TestKnownPages_ABodyThatFollowsItsHeadLateIsNoticed(t *testing.T) {
	tier.Full(t, "it outlasts the second for which the rules wait")
	w := newWeb(t, func(w http.ResponseWriter, _ visit) {
		w.Header().Set("Content-Type", "text/html")
		w.(http.Flusher).Flush()
		<-time.After(1500 * time.Millisecond)
		io.WriteString(w, `<script id="anubis_challenge"></script>`)
	})
	w.addExit("a")
	w.want("the response", w.startInspector().crawler("").get("/").String(), "200 1 banned")
}
