package gateway_test

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestBroadCrawl_ARequestThatCannotChangeItsExitCostsOthersNoPage(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(g inspector) got{
		"a strict session": func(g inspector) got { return g.crawler(",session=s,strict=true").get("/first") },
		"a session that has had a page": func(g inspector) got {
			c := g.crawler(",session=s")
			c.get("https://easy.test/")
			return c.get("/first")
		},
		"a POST": func(g inspector) got { return g.crawler("").do(http.MethodPost, "/first", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newTiers(t, func(v visit) int { return forbidIf(v.Host == "shop.test" && !v.paid()) })
			g := w.startInspector()
			g.crawlHosts("http", 8)
			w.want("its own status", fmt.Sprint(send(g).StatusCode), "403")
			w.want("the status of another request", fmt.Sprint(g.crawler("").get("/second").StatusCode), "200")
		})
	}
}

func TestBroadCrawl_ANewSessionMovesUpOnlyIfTheHostBlocksThePool(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int {
		return forbidIf(v.Host == "shop.test" && !v.paid() || v.URL.Path == "/forbidden")
	})
	g := w.startInspector()
	g.crawlHosts("http", 8)
	c := g.crawler(",session=stays")
	w.want("a forbidden URL", fmt.Sprint(c.get("https://easy.test/forbidden").StatusCode), "403")
	c.get("https://easy.test/page")
	_, paid := w.split()
	w.want("requests through the vendor", fmt.Sprint(paid), "0")
	w.want("a host that blocks the pool", fmt.Sprint(g.crawler(",session=moves").get("/page").StatusCode), "200")
}

func TestBroadCrawl_ANewSessionLeavesAnExitThatItsControlRequestHasShownToBeRefused(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int { return forbidIf(v.Host == "shop.test" && !v.paid()) })
	w.setSite(site.Spec{ControlPath: "/control"})
	g := w.startInspector()
	g.crawlHosts("http", 8)
	w.want("the first page", fmt.Sprint(g.crawler(",session=s").get("/page").StatusCode), "200")

	triedExits := map[string]bool{}
	for _, v := range w.seen() {
		if v.URL.Path != "/page" {
			continue
		}
		if triedExits[v.exit] {
			t.Fatalf("the page was requested again through the refused exit %s", v.exit)
		}
		triedExits[v.exit] = true
	}
}

func TestBroadCrawl_ANewSessionFindsTheExitThatWorks(t *testing.T) {
	var refused sync.Map
	var count atomic.Int32
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.Host != "shop.test" {
			return
		}
		if count.Add(1) <= 2 {
			refused.Store(v.exit, true)
		}
		if _, isRefused := refused.Load(v.exit); isRefused {
			rw.WriteHeader(http.StatusForbidden)
		}
	})

	w.addExits("a", "b", "c")
	g := w.startInspector()
	g.crawlHosts("http", 8)
	c := g.crawler(",session=s")
	w.want("the first page", c.get("/1").String(), "200 3")
	w.want("the next page", c.get("/2").String(), "200 1")
}

func TestBroadCrawl_OnlyTheFirstURLsOfASmallHostShareAnExit(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b", "c", "d")
	g := w.startInspector()
	countExits := func(host string, urls int) string {
		used := map[string]bool{}
		for n := range urls {
			used[g.crawler("").get("http://"+host+numbered(n)).exit()] = true
		}
		return fmt.Sprint(min(len(used), 2))
	}
	w.want("exits before the crawl is broad", countExits("first.test", 5), "2")
	g.crawlHosts("http", 8)
	w.want("exits of the first URLs", countExits("small.test", 3), "1")
	w.want("exits of further URLs", countExits("small.test", 6), "2")
	for _, name := range []string{"a", "b"} {
		w.want("the exit that a client selects", g.crawler(",name="+name).get("http://other.test/").exit(), name)
	}
}

func TestBroadCrawl_NoHostThatHasServedIsSaidToHaveServedNoPage(t *testing.T) {
	const moreThanAreRemembered = 4200
	w := newWeb(t, func(rw http.ResponseWriter, v visit) { rw.WriteHeader(forbidIf(v.URL.Path == "/forbidden")) })
	w.addExits("a", "b")
	g := w.startInspector()
	c := g.crawler("")
	g.crawlHosts("http", 8)

	c.get("http://serves-first.test/")
	c.get("http://serves-later.test/forbidden")
	c.get("http://never-serves.test/forbidden")
	c.crawl(moreThanAreRemembered, func(n int) string { return fmt.Sprintf("http://host%d.test/", n) })
	c.get("http://never-serves.test/forbidden")
	c.get("http://serves-first.test/forbidden")
	c.get("http://serves-later.test/")
	c.get("http://serves-at-once.test/forbidden")
	c.get("http://serves-at-once.test/")

	g.stop()
	status, err := w.client.SiteStatus(t.Context())
	w.must(err)
	var givenUp []string
	for _, f := range status.Findings {
		if f.Conclusion == string(gatewayapi.NeverServed) {
			givenUp = append(givenUp, fmt.Sprint(f.Hosts, ", such as ", f.Target))
		}
	}
	w.want("the hosts that have served no page", fmt.Sprint(givenUp), "[1, such as never-serves.test]")
}
