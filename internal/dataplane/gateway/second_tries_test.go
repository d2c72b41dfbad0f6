package gateway_test

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestSecondTries_OvertakeASilentTry(t *testing.T) {
	t.Parallel()
	onEveryPath(t, func(t *testing.T, p path) {
		var silent atomic.Bool
		w := newWeb(t, func(w http.ResponseWriter, v visit) {
			w.Header().Set("Content-Type", "text/html")
			if !silent.Swap(false) {
				io.WriteString(w, "whole")
				return
			}

			if v.URL.Path == "/body" {
				sendPart(w, longPage(1))
			}
			<-v.Context().Done()
		})

		w.addExit("only", p.scheme)
		w.addExit("dear", func(p *fleet.Proxy) { p.Tier = 1 })
		g, stopped := w.startStoppedInspector()
		for _, where := range []string{"/head", "/body"} {
			silence := map[string]time.Duration{"/head": 5 * time.Second, "/body": quality.LeastSilence}[where]
			silent.Store(true)
			page := inBackground(func() got { return g.crawler(p.parameters).get(p.site + where) })
			eventually.True(t, "the first try arrives", func() bool { return !silent.Load() })
			w.advanceUntil(stopped, silence, "the second try arrives", func() bool { return w.count(where) > 1 })
			response := eventually.Receive(t, "the page", page)
			w.want("the page and its exit", response.body+" "+response.exit(), "whole only")
			if tries := w.history(where); !strings.Contains(tries, "overtaken") ||
				!strings.HasSuffix(tries, "second ok: ok") {
				t.Errorf("the tries are %s", tries)
			}
		}
	})
}

func TestSecondTries_TryADeadProxyOnlyOnce(t *testing.T) {
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.earlier == 0 {
			<-v.Context().Done()
		}
	})
	w.addExit("a")

	g, stopped := w.startStoppedInspector()
	page := inBackground(func() got { return g.crawler("").get("/") })
	eventually.True(t, "the first try arrives", func() bool { return w.count("/") == 1 })
	kill(w.addExit("dead"))
	eventually.True(t, "the gateway has both proxies", func() bool { return g.Stats().Available == 2 })
	w.advanceUntil(stopped, 10*time.Second, "a second try arrives", func() bool { return w.count("/") > 1 })
	eventually.Receive(t, "the page", page)
	if tries := w.history("/"); strings.Count(tries, "upstream_failed") > 1 {
		t.Errorf("the tries are %s", tries)
	}
}

func TestSecondTries_ARejectionDoesNotEndTheFirstTry(t *testing.T) {
	finish := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.earlier > 0 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		<-finish
		io.WriteString(w, "slow")
	})
	w.addExit("a")
	w.setSite(site.Spec{MaxTries: 20})

	g, stopped := w.startStoppedInspector()
	page := inBackground(func() got { return g.crawler("").get("/") })
	eventually.True(t, "the first try arrives", func() bool { return w.count("/") == 1 })
	w.advanceUntil(stopped, 15*time.Second, "a second try was rejected, and another has followed", func() bool {
		return w.count("/") > 2
	})
	close(finish)
	w.want("the page", eventually.Receive(t, "the page", page).body, "slow")
	w.want("control requests", fmt.Sprint(g.Stats().Controls), "0")
}

func TestSecondTries_SpareTheRequestsThatADuplicateCouldBreak(t *testing.T) {
	finish := make(chan struct{})
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/redirect" {
			http.Redirect(w, v.Request, "/once", http.StatusFound)
			return
		}
		<-finish
	})
	w.addExits("a", "b")
	w.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "live", Hosts: []string{"live.test"}, Streaming: true},
	}))

	g, stopped := w.startStoppedInspector()
	script := http.Header{"User-Agent": {"Mozilla/5.0"}, "Accept": {"*/*"}, "Referer": {"http://shop.test/"}}
	spared := []struct {
		method, address, parameters string
		header                      http.Header
	}{
		{method: "POST", address: "/once"},
		{address: "/once", parameters: ",session=s"},
		{address: "/redirect", parameters: ",name=a"},
		{address: "/once?transport=polling"},
		{address: "https://live.test/once"},
		{address: "/once", header: http.Header{"Authorization": {"Bearer token"}}},
		{address: "/once", header: http.Header{"Sec-Fetch-Dest": {"empty"}}},
		{address: "http://shop.test/once", header: script},
	}

	var clients sync.WaitGroup
	for _, request := range spared {
		c := g.crawler(request.parameters)
		maps.Copy(c.header, request.header)
		clients.Go(func() { c.do(request.method, request.address, nil) })
	}

	eventually.True(t, "all arrive", func() bool { return w.count("/once") == len(spared) })
	clients.Go(func() { g.crawler("").get("/page") })
	w.advanceUntil(stopped, 25*time.Second, "a later page has got two more tries", func() bool {
		return w.count("/page") > 2
	})
	w.want("requests at the site", fmt.Sprint(w.count("/once")), fmt.Sprint(len(spared)))
	close(finish)
	clients.Wait()
}

func TestSecondTries_RaceAConnectionThatHangs(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(inspector) string{
		"a POST": func(g inspector) string {
			return g.crawler("").do("POST", "/", strings.NewReader(longPage(1))).body
		},
		"a strict session": func(g inspector) string { return g.crawler(",session=s,strict=true").get("/").body },
		"a tunnel":         func(g inspector) string { return g.openPlain("").seenAs() },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				io.Copy(io.Discard, v.Body)
				echoExit(w, v)
			})
			w.addExit("a")
			var opened atomic.Int32
			closed := make(chan struct{})
			w.intercept("a", func(n int, c net.Conn) bool {
				opened.Add(1)
				if n == 1 {
					io.Copy(io.Discard, c)
					close(closed)
				}
				return n == 1
			})

			g, stopped := w.startStoppedInspector()
			exit := inBackground(func() string { return send(g) })
			eventually.True(t, "the first connection hangs", func() bool { return opened.Load() == 1 })
			w.advanceUntil(stopped, quality.LeastSilence, "another is opened", func() bool { return opened.Load() > 1 })
			w.want("the exit", eventually.Receive(t, "the response", exit), "a")
			eventually.Receive(t, "the end of the first connection", closed)
			w.want("requests at the site", fmt.Sprint(len(w.seen())), "1")
		})
	}
}
