package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func inCountry(code string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) { p.Attributes = map[string]string{"country": code} }
}

// startInFrance begins the session s on the exit "first", and then adds other exits. Sessions occupy
// the two French ones, so that a Japanese one is the least loaded.
func (w *web) startInFrance(change func(*fleet.Proxy)) inspector {
	w.addExit("first", inCountry("fr"))
	g := w.startInspector()
	g.crawler(",session=s").get("/first")

	for n := range 2 {
		w.addExit(fmt.Sprint("fr-", n), inCountry("fr"), change)
	}
	eventually.True(w, "the gateway has the French exits", func() bool { return g.Stats().Available == 3 })
	for n := range 3 {
		g.crawler(fmt.Sprint(",session=other", n)).get("/other")
	}

	for n := range 3 {
		w.addExit(fmt.Sprint("jp-", n), inCountry("jp"))
	}
	eventually.True(w, "the gateway has all exits", func() bool { return g.Stats().Available == 6 })
	return g
}

func (g inspector) countryAfterMove() (country string) {
	pages := g.crawler(",session=s")
	eventually.True(g, "the session moves", func() bool {
		country, _, _ = strings.Cut(pages.get("/moving").body, "-")
		return country != "first"
	})
	return country
}

func TestSession_KeepsItsCountryUnlessASiteHasMovedIt(t *testing.T) {
	t.Parallel()
	unchanged, remove := func(*fleet.Proxy) {}, func(w *web) { w.fleet.Remove(key("first"), "first") }
	for name, c := range map[string]struct {
		spoil func(*web)
		// french changes the other French exits.
		french func(*fleet.Proxy)
		want   string
	}{
		"gone":     {remove, unchanged, "fr"},
		"draining": {func(w *web) { w.ledger.Withdraw(w.fleet.Get(key("first")).LeaseKey()) }, unchanged, "fr"},
		"broken": {func(w *web) {
			w.fleet.SetVerdict(key("first"), fleet.Verdict{Subject: w.fleet.Get(key("first")).Subject(), Health: fleet.Unhealthy})
		}, unchanged, "fr"},
		"banned":                      {func(w *web) { w.ban("first", "shop.test") }, unchanged, "jp"},
		"gone, and France costs more": {remove, func(p *fleet.Proxy) { p.Tier = 1 }, "jp"},
	} {
		for _, hasSeenSession := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, at a replica that has seen it: %t", name, hasSeenSession), func(t *testing.T) {
				w := newWeb(t, echoExit)
				g := w.startInFrance(c.french)
				c.spoil(w)
				if !hasSeenSession {
					g = w.startInspector()
				}
				w.want("the country", g.countryAfterMove(), c.want)
			})
		}
	}
}

func TestSession_KeepsItsCountryIfItsProxyCannotConnect(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*fleet.Proxy){
		"a list": func(*fleet.Proxy) {}, "capped proxies": func(p *fleet.Proxy) { p.Cap = 6 },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, closing)
			w.addExit("first", inCountry("fr"))
			w.forbidHost("first", "static.shop.test", refusals["502"])
			g := w.startInspector()
			w.want("the first tunnel", g.connect("www.shop.test", ",session=s").proxy, "first")

			w.addExit("jp-0", inCountry("jp"))
			w.addExit("fr-0", inCountry("fr"), change)
			w.addExit("jp-1", inCountry("jp"))
			eventually.True(t, "the gateway has all exits", func() bool { return g.Stats().Available == 4 })
			w.want("the tunnel that moves", g.connect("static.shop.test", ",session=s").proxy, "fr-0")
		})
	}
}

func TestSession_LeavesACountryThatTheSiteRefuses(t *testing.T) {
	var refuses atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if refuses.Load() && !strings.HasPrefix(v.exit, "jp") {
			rw.Header().Set("Cf-Mitigated", "challenge")
			rw.WriteHeader(http.StatusForbidden)
		}
		echoExit(rw, v)
	})
	g := w.startInFrance(func(*fleet.Proxy) {})
	refuses.Store(true)
	w.want("the page", g.crawler(",session=s").get("/moving").String(), "200 2")
}
