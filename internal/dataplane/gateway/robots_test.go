package gateway_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const (
	privateRule = "User-agent: mybot\nDisallow: /private\n"
	disallowed  = "403 robots_disallowed"
)

// newPoliteWeb has a Site with robots. robots responds to the requests for the file, and pages to
// all others.
func newPoliteWeb(t *testing.T, robots, pages func(http.ResponseWriter, visit)) *web {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if strings.HasPrefix(v.URL.Path, "/robots") {
			robots(rw, v)
		} else {
			pages(rw, v)
		}
	})
	w.setSite(site.Spec{Robots: "mybot"})
	return w
}

func serve(text string) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, _ visit) { io.WriteString(w, text) }
}

func respondWith(status int) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, _ visit) { w.WriteHeader(status) }
}

func TestRobots_AreFetchedOnceForEachHostAndObeyed(t *testing.T) {
	w := newPoliteWeb(t, serve(privateRule), echoExit)
	w.addExits("a", "b")
	g := w.startInspector()
	c := g.crawler("")
	w.want("a crawl",
		fmt.Sprint(c.crawl(40, func(n int) string { return fmt.Sprint([]string{"/page/", "/private/"}[n%2], n) })),
		"map[200:20 403:20]")
	w.want("requests, and those for the file", fmt.Sprint(len(w.seen()), w.count("/robots.txt")), "21 1")

	for _, parameters := range []string{",session=s", ",pin/ns/a", ",mirror"} {
		w.want(parameters,
			g.crawler(parameters).get("https://"+strings.Trim(parameters[:4], ",")+".shop.test/private").String(),
			disallowed)
	}

	w.want("plain HTTP", c.get("http://shop.test/private").String(), disallowed)
	w.want("a host without the Site", c.get("https://news.test/private").String(), "200 1")
	c.header.Set("Sec-Fetch-Dest", "script")
	w.want("a browser's script", c.get("/private.js").String(), "200 1")
}

func TestRobots_WhatEachResponseForTheFileMeans(t *testing.T) {
	t.Parallel()
	const obeyed, missing, unavailable = "200 403", "200 200", "503 503"
	// The file is compressed in advance, because under the race detector that can take longer than
	// a request waits for it.
	var compressed strings.Builder
	z, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
	io.WriteString(z, privateRule)
	z.Write(make([]byte, 20<<20))
	z.Close()

	redirect := func(times int) func(http.ResponseWriter, visit) {
		return func(w http.ResponseWriter, v visit) {
			if n := len(v.URL.Path) - len("/robots.txt"); n < times {
				http.Redirect(w, v.Request, "https://www.moved.test"+v.URL.Path+"x", http.StatusMovedPermanently)
			}
			io.WriteString(w, privateRule)
		}
	}

	for name, c := range map[string]struct {
		robots func(http.ResponseWriter, visit)
		want   string
	}{
		"404":                          {respondWith(404), missing},
		"403 beside a page that works": {respondWith(403), missing},
		"500":                          {respondWith(500), unavailable},
		"a reset":                      {func(http.ResponseWriter, visit) { panic(http.ErrAbortHandler) }, unavailable},
		"five redirects":               {redirect(5), obeyed},
		"endless redirects":            {redirect(100), missing},
		"binary data":                  {serve(strings.Repeat("\x00\xff:\x1f", 200_000)), missing},
		"rules after 499 KiB":          {serve(strings.Repeat("#\n", 499<<9) + privateRule), obeyed},
		"an endless file": {func(w http.ResponseWriter, _ visit) {
			for _, err := io.WriteString(w, privateRule); err == nil; {
				_, err = io.WriteString(w, strings.Repeat("Disallow: /*x*y\n", 1000))
			}
		}, obeyed},
		"gzip of 20 MB": {serve(compressed.String()), obeyed},
		"a file that breaks off": {func(w http.ResponseWriter, _ visit) {
			w.Header().Set("Content-Length", "1000")
			io.WriteString(w, "User-agent: *\n")
		}, unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPoliteWeb(t, c.robots, echoExit)
			w.addExits("a", "b")
			client := w.startInspector().crawler(map[string]string{unavailable: ",wait=0"}[c.want])
			w.want("an open and a private page",
				fmt.Sprint(client.get("/page").StatusCode, client.get("/private").StatusCode), c.want)
		})
	}
}

func TestRobots_ARedirectToAPrivateAddressIsNotFollowed(t *testing.T) {
	w := newPoliteWeb(t, func(rw http.ResponseWriter, v visit) {
		http.Redirect(rw, v.Request, "http://10.0.0.1/", http.StatusFound)
	}, echoExit)
	w.addExit("a")
	page := w.startInspector().crawler("").get("/")
	w.want("the page, and whether it names the redirect",
		fmt.Sprint(page, strings.Contains(page.body, "10.0.0.1")), "403 destination_prohibited true")
	w.want("requests", fmt.Sprint(len(w.seen())), "1")
}

func TestRobots_ABannedExitsResponseIsNoMissingFile(t *testing.T) {
	unlessBanned := func(respond func(http.ResponseWriter, visit)) func(http.ResponseWriter, visit) {
		return func(w http.ResponseWriter, v visit) {
			if v.exit == "banned" {
				w.WriteHeader(http.StatusForbidden)
			} else {
				respond(w, v)
			}
		}
	}
	w := newPoliteWeb(t, unlessBanned(serve(privateRule+"Allow: /page")), unlessBanned(echoExit))
	w.addExit("banned")
	w.addExit("new", func(p *fleet.Proxy) { p.Tier = 1; p.Pool = "dear" })
	w.want("with only the banned exit", w.startInspector().crawler(",name=banned").get("/page").Status, "403 Forbidden")
	c := w.startInspector().crawler("")
	w.want("a private page", c.get("/private").String(), disallowed)
	w.want("an open one", c.get("/page").body, "new")
}

func TestRobots_TheFileIsFetchedWithTheFieldsThatDescribeTheClientAndNoOthers(t *testing.T) {
	demandLanguage := func(respond func(http.ResponseWriter, visit)) func(http.ResponseWriter, visit) {
		return func(w http.ResponseWriter, v visit) {
			if v.Header.Get("Accept-Language") == "" {
				w.WriteHeader(http.StatusForbidden)
			} else {
				respond(w, v)
			}
		}
	}
	w := newPoliteWeb(t, demandLanguage(serve(privateRule)), demandLanguage(echoExit))
	w.addExit("a")

	c := w.startInspector().crawler("")
	c.header = http.Header{
		"Accept-Language": {"de"}, "User-Agent": {"mybot/1"}, "Sec-Ch-Ua-Mobile": {"?0"},
		"Accept": {"application/json"}, "Accept-Encoding": {"br, gzip"},
		"Cookie": {"id=1"}, "Authorization": {"Bearer 1"}, "X-Api-Key": {"1"}, "Range": {"bytes=0-1"},
	}

	w.want("a private and an open page", fmt.Sprint(c.get("/private"), ", ", c.get("/page")), disallowed+", 200 1")
	w.want("the fields for the file", fmt.Sprint(w.seen()[0].Header),
		"map[Accept:[*/*] Accept-Encoding:[gzip] Accept-Language:[de] Sec-Ch-Ua-Mobile:[?0] User-Agent:[mybot/1]]")
}

func TestRobots_AFailureForOneClientDoesNotHoldForAnother(t *testing.T) {
	w := newPoliteWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.exit == "broken" {
			rw.WriteHeader(http.StatusInternalServerError)
		}
	}, echoExit)
	w.setSite(site.Spec{Robots: "mybot", MaxTries: 1})
	w.addExits("broken", "a")
	g, _ := w.startStoppedInspector()
	w.want("through the broken exit", g.crawler(",name=broken,wait=0").get("/page").String(), "503 robots_unavailable")
	w.want("through the other", g.crawler(",name=a").get("/page").String(), "200 1")
}

func TestRobots_OldRulesStayWhileTheSiteFails(t *testing.T) {
	var file atomic.Value
	file.Store(serve(privateRule))
	w := newPoliteWeb(t, func(rw http.ResponseWriter, v visit) {
		file.Load().(func(http.ResponseWriter, visit))(rw, v)
	}, echoExit)
	w.setSite(site.Spec{Robots: "mybot", MaxTries: 1})
	w.addExit("a")

	g, clock := w.startStoppedInspector()
	c := g.crawler("")
	after := func(d time.Duration) string {
		clock.Step(d)
		eventually.True(t, "the gateway is ready", g.Ready)
		return fmt.Sprint(c.get("/page").StatusCode, c.get("/private").StatusCode)
	}
	w.want("at first", after(0), "200 403")
	file.Store(respondWith(500))
	w.want("while the file fails", after(2*time.Hour), "200 403")
	file.Store(serve(""))
	w.want("once it is empty", after(time.Minute), "200 200")
}

func TestRobots_BindOnlyTheExitsOfTheirNamespace(t *testing.T) {
	w := newPoliteWeb(t, serve(privateRule), echoExit)
	w.addExit("a")
	w.addExit("foreign", inOtherNamespace, func(p *fleet.Proxy) { p.Tier = 1 })
	c := w.startInspector().crawler("")
	w.want("the exits of two pages", c.get("/page").body+" "+c.get("/private").body, "a foreign")
}

func TestRobots_ControlRequestsObeyThem(t *testing.T) {
	w := newPoliteWeb(t, serve("User-agent: *\nDisallow: /*?"), func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/forbidden" {
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExit("a")
	w.startInspector().crawler("").get("/forbidden")
	w.want("the control", w.seen()[2].RequestURI, "/")
}

func TestRobots_AnAbsurdDelayHoldsAcrossGatewaysForItsHostAlone(t *testing.T) {
	w := newPoliteWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.Host == "shop.test" {
			io.WriteString(rw, "User-agent: *\nCrawl-delay: 86400")
		}
	}, echoExit)
	w.addExits("a", "b")

	first, second := w.startInspector(), w.startInspector()
	w.want("the first page", first.crawler("").get("/").String(), "200 1")
	late := second.crawler("").get("/")
	w.want("the second", late.String(), "503 rate_limited")
	if !strings.Contains(late.body, "Crawl-delay of 24h0m0s") {
		t.Errorf("the response does not name the delay: %s", late.body)
	}

	w.want("a tunnel", w.startInspector().send("CONNECT shop.test:443", first.credentials("")).Status,
		"503 rate_limited")
	w.want("another host of the Site",
		fmt.Sprint(second.crawler("").crawl(3, func(int) string { return "https://www.shop.test/" })),
		"map[200:3]")
}

func TestRobots_TheDelayAlsoSpacesTunnelsToAPlainSiteOnAnotherPort(t *testing.T) {
	w := newPoliteWeb(t, serve("User-agent: *\nCrawl-delay: 3600"), echoExit)
	w.addExit("a")
	g := w.startInspector()
	first := g.send("CONNECT shop.test:8080", g.credentials(""))
	w.want("two tunnels",
		fmt.Sprint(first.StatusCode, " ", g.send("CONNECT shop.test:8080", g.credentials("")).Status),
		"200 503 rate_limited")
}
