package gateway_test

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const cacheSize = 8 << 20

func withCache(o *gateway.Options) { o.CacheSize = cacheSize }

func atFourPerGB(p *fleet.Proxy) { p.Price.PerGB = 4 * money.Unit }

// script has 100,000 bytes.
var script = strings.Repeat("count++;\r\n", 10_000)

// serveScripts sends a script that may be stored, unless its path names a reason against that.
func serveScripts(w http.ResponseWriter, v visit) {
	w.Header().Set("Cache-Control", "max-age=3600")
	w.Header().Set("Content-Type", "text/javascript")
	content := script
	if strings.Contains(v.URL.Path, "huge") {
		content = strings.Repeat(script, 11)
	}
	if strings.HasSuffix(v.URL.Path, "with-length") {
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
	}

	switch strings.TrimSuffix(v.URL.Path, "-with-length") {
	case "/vary":
		w.Header().Set("Vary", "*")
	case "/cookie":
		w.Header().Set("Set-Cookie", "id=1")
	case "/html":
		w.Header().Set("Content-Type", "text/html")
	case "/unframed":
		w.Header().Set("Transfer-Encoding", "identity")
	case "/cut":
		io.WriteString(w, content[:90_000])
		http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	io.WriteString(w, content)
}

// serveValidated sends a script that has only a validator, and a new cookie with each response. The
// script at /personal.js names the cookie of its request, and so does its ETag.
func serveValidated(w http.ResponseWriter, v visit) {
	content, tag := script, "1"
	if v.URL.Path == "/personal.js" {
		content, tag = "// "+v.Header.Get("Cookie"), v.Header.Get("Cookie")
	}
	w.Header().Set("ETag", `"`+tag+`"`)
	w.Header().Set("Set-Cookie", "seen="+v.Header.Get("X-Number"))
	w.Header().Set("Content-Type", "text/javascript")
	http.ServeContent(w, v.Request, "", time.Time{}, strings.NewReader(content))
}

// loader asks for scripts as Playwright does.
func (g inspector) loader(parameters string) *crawler {
	user, password, _ := strings.Cut(g.credentials(parameters), ":")
	c := g.crawlerAs(&url.URL{Scheme: "http", Host: g.address, User: url.UserPassword(user, password)})
	c.header = http.Header{
		"Sec-Fetch-Dest": {"script"}, "Cache-Control": {"no-cache"},
		"Pragma": {"no-cache"}, "Cookie": {"visitor=1"},
	}
	return c
}

// loads counts the requests of loaders for path that have reached the site. The gateway's own page
// checks have no cookie.
func (w *web) loads(path string) (n int) {
	for _, v := range w.seen() {
		if v.URL.Path == path && v.Header.Get("Cookie") != "" {
			n++
		}
	}
	return n
}

func isHit(resp *http.Response) bool { return resp.Header.Get("Cache-Status") == "egress-gateway; hit" }

// hitsAgain fetches a URL twice, even if its body breaks off, and reports whether the second
// response is a hit.
func (c *crawler) hitsAgain(address string) (hit bool) {
	for range 2 {
		req, _ := http.NewRequest(http.MethodGet, address, nil)
		req.Header = c.header
		resp, err := c.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			c.t.Fatalf("%s: %v, %v", address, resp, err)
		}

		io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		hit = isHit(resp)
	}
	return hit
}

// awaitBill waits until the usage of the only principal is as wanted.
func (r *rig) awaitBill(isWanted func(client.UsageCost) bool) {
	r.Helper()
	eventually.Succeeds(r, "the usage is reported", func() error {
		report, err := r.client.UsageReport(r.Context(), client.UsageByPrincipal,
			time.Now().Add(-time.Hour), time.Time{})
		r.must(err)
		if len(report.Usage) != 1 || !isWanted(report.Usage[0]) {
			return fmt.Errorf("the usage is %+v", report.Usage)
		}
		return nil
	})
}

func TestCache_FetchesAScriptOnceAndCountsWhatThatSaves(t *testing.T) {
	t.Parallel()
	for name, words := range map[string][2]string{
		"stored by HTTP/1.1": {"", ",mirror"}, "stored by HTTP/2": {",mirror", ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, serveScripts)
			w.addVendor(sticky(), atFourPerGB)
			g := w.startInspector(withCache)
			for _, path := range []string{"/app", "/app-with-length"} {
				g.loader(",cache"+words[0]).crawl(10, func(int) string { return path })
				hit := g.loader(",cache" + words[1]).get(path)
				if w.loads(path) != 1 || hit.body != script || hit.exit() != "" ||
					hit.Header.Get("Content-Type") != "text/javascript" {
					t.Errorf("after %d fetches, %s has %d bytes and %v", w.loads(path), path, len(hit.body), hit.Header)
				}
			}

			saved := client.UsageCache{Hits: 20, SavedBytes: 2e6, SavedCost: "0.008", AvoidableCost: "0"}
			w.awaitBill(func(u client.UsageCost) bool {
				return u.Cache == saved && u.Connections == 2 && u.Results.OK == 2
			})
		})
	}
}

func TestCache_RevalidatesThroughEachSessionsOwnExitAndCountsWhatThatSaves(t *testing.T) {
	t.Parallel()
	for _, words := range []string{",cache", ",cache,mirror"} {
		t.Run(words, func(t *testing.T) {
			w := newWeb(t, serveValidated)
			v := w.addVendor(sticky(), atFourPerGB)
			g := w.startInspector(withCache)
			for session := range 3 {
				c := g.loader(fmt.Sprint(words, ",session=", session))
				for n := range 2 {
					number := fmt.Sprint(session, n)
					c.header.Set("X-Number", number)
					got := c.get("/app.js")
					w.want("the response "+number,
						fmt.Sprint(got, " ", got.exit(), " ", got.body == script, got.Header["Set-Cookie"]),
						"200 1 vendor true [seen="+number+"]")
				}
			}

			var exits, tags []string
			for _, visit := range w.seen() {
				if visit.Header.Get("Cookie") != "" { // the gateway's own page checks have none
					exits = append(exits, visit.exit)
					tags = append(tags, cmp.Or(visit.Header.Get("If-None-Match"), "none"))
				}
			}

			w.want("the conditions", strings.Join(tags, " "), `none "1" none "1" "1" "1"`)
			w.want("the exits, and their changes", fmt.Sprint(distinct(exits), len(slices.Compact(exits))), "3 3")
			if paid := v.bytes.Load(); paid > 3*int64(len(script)) {
				t.Errorf("the vendor has counted %d bytes", paid)
			}

			saved := client.UsageCache{Hits: 4, SavedBytes: 400_000, SavedCost: "0.0016", AvoidableCost: "0"}
			w.awaitBill(func(u client.UsageCost) bool {
				return u.Cache == saved && u.Connections == 6 && u.Results.OK == 6
			})
		})
	}
}

func TestCache_KeepsTheConnectionOfARevalidation(t *testing.T) {
	w := newWeb(t, serveValidated)
	w.addExit("a")
	c := w.startInspector(withCache).loader(",cache")
	for range 20 {
		c.get("/app.js")
	}

	if opened := w.connections.Load(); opened > 5 { // a page check has a connection of its own
		t.Errorf("20 requests have opened %d connections", opened)
	}
}

func TestCache_TwoSessionsGetOnlyTheirOwnPersonalScriptAndCookie(t *testing.T) {
	w := newWeb(t, serveValidated)
	w.addVendor(sticky())
	g := w.startInspector(withCache)
	loaders := map[rune]*crawler{'a': g.loader(",cache,session=a"), 'b': g.loader(",cache,session=b")}
	for n, session := range "aabbababba" {
		c, cookie := loaders[session], "user="+string(session)
		c.header.Set("Cookie", cookie)
		c.header.Set("X-Number", fmt.Sprint(n))
		got := c.get("/personal.js")
		w.want("the script and the cookie", fmt.Sprint(got.body, " ", got.Header["Set-Cookie"]),
			fmt.Sprintf("// %s [seen=%d]", cookie, n))
	}

	revalidations := 0
	for _, v := range w.seen() {
		if tag := v.Header.Get("If-None-Match"); tag != "" {
			revalidations++
			w.want("the ETag that was sent with "+v.Header.Get("Cookie"), tag, `"`+v.Header.Get("Cookie")+`"`)
		}
	}

	if revalidations == 0 {
		t.Error("no session has revalidated its own script")
	}
}

func TestCache_NoLoginGetsTheFreshScriptOfAnother(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Cache-Control", "max-age=3600")
		w.Header().Set("Content-Type", "text/javascript")
		login, _, _ := strings.Cut(v.Header.Get("Cookie"), ";")
		io.WriteString(w, "// "+login)
	})
	w.addVendor(sticky())

	g := w.startInspector(withCache)
	for n, session := range "aaabacbbbca" {
		c := g.loader(",cache,session=" + string(session))
		c.header.Set("Cookie", fmt.Sprintf("user=%c; clicks=%d", session, n))
		w.want("the script", c.get("/me.js").body, "// user="+string(session))
	}
}

func TestCache_IsOffWithoutItsWordAndCountsWhatItWouldSave(t *testing.T) {
	w := newWeb(t, serveScripts)
	w.addVendor(sticky(), atFourPerGB)
	c := w.startInspector(withCache).loader(",inspect")
	for _, path := range []string{"/app", "/app", "/app", "/other", "/cookie", "/cookie"} {
		w.want(path, c.get(path).String(), "200 1")
	}
	c.header.Set("Cookie", "visitor=2") // the cache would fetch the script again for this visitor
	w.want("another visitor", c.get("/app").String(), "200 1")
	avoidable := client.UsageCache{SavedCost: "0", AvoidableBytes: 200_000, AvoidableCost: "0.0008"}
	w.awaitBill(func(u client.UsageCost) bool { return u.Cache == avoidable && u.Connections == 7 })
}

func TestCache_AHitNeedsNoExit(t *testing.T) {
	w := newWeb(t, serveScripts)
	w.addExit("a")
	c := w.startInspector(withCache).loader(",cache,wait=0")
	c.get("/app")
	w.ban("a", "shop.test")
	eventually.True(t, "the gateway has the ban", func() bool {
		return c.get("/vary").StatusCode == http.StatusServiceUnavailable
	})
	w.want("a stored script", c.get("/app").String(), "200")
}

func TestCache_StoresOnlyWholePublicScriptsStylesAndFonts(t *testing.T) {
	w := newWeb(t, serveScripts)
	w.addExit("a")
	g := w.startInspector(withCache)
	c, mirrored := g.loader(",cache"), g.loader(",cache,mirror")
	for _, path := range []string{"vary", "cookie", "html", "huge", "huge-with-length", "cut", "cut-with-length"} {
		if c.hitsAgain("https://shop.test/"+path) || mirrored.hitsAgain("https://shop.test/"+path) {
			t.Errorf("/%s was stored", path)
		}
	}

	if c.hitsAgain("https://shop.test/unframed") || c.hitsAgain("http://shop.test/app") {
		t.Error("a body without framing or without TLS was stored")
	}

	eventually.True(t, "the cache holds no body", func() bool { return g.Stats().CacheUsed < 10_000 })
	for destination, want := range map[string]bool{
		"script": true, "style": true, "font": true, "document": false, "empty": false, "image": false,
	} {
		c.header.Set("Sec-Fetch-Dest", destination)
		if got := c.hitsAgain("https://shop.test/" + destination); got != want {
			t.Errorf("the destination %s is stored: %t, want %t", destination, got, want)
		}
	}
}

func TestCache_StoresNothingThatAProxyCouldHaveForged(t *testing.T) {
	w := newWeb(t, serveScripts)
	certificate, err := w.certificate(&tls.ClientHelloInfo{ServerName: "vendor.test"})
	w.must(err)
	w.addExit("signing", func(p *fleet.Proxy) {
		p.SiteCA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}))
	})
	w.addExit("a")
	w.setSite(site.Spec{UnverifiedHosts: []string{"shop.test"}})

	g := w.startInspector(withCache)
	ordinary, signing := g.loader(",cache,name=a"), g.loader(",cache,name=signing")
	stored := fmt.Sprint(ordinary.hitsAgain("https://cdn.test/app"),
		ordinary.hitsAgain("https://shop.test/app"), signing.hitsAgain("https://cdn.test/app"))
	w.want("stored if verified, unverified, and through a vendor with a CA", stored, "true false false")
}

func TestCache_SharesNothingBetweenPrincipalsOrSelectors(t *testing.T) {
	w := newWeb(t, serveScripts)
	w.addVendor(sticky())
	g := w.startInspector(withCache)
	loaders := []*crawler{g.loader(",cache"), g.loader(",cache,country=de"), g.loader(",cache,country=us")}
	w.client, w.access = w.login(teamToken)

	team := g.loader(",cache")
	for i, c := range append(loaders, team) {
		if !c.hitsAgain("https://shop.test/app") || w.loads("/app") != i+1 {
			t.Errorf("%d clients have caused %d fetches", i+1, w.loads("/app"))
		}
	}

	w.setTeam(&server.Principal{Name: "team", Selector: map[string]string{"country": "fr"}})
	eventually.True(t, "the token's new selector causes a fetch", func() bool {
		return team.get("/app").exit() == "vendor"
	})
}

func TestCache_TokensAndSitesApplyBeforeItInAnOpenTunnel(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*web){
		"403 invalid_credentials":  func(w *web) { w.setTeam(nil) },
		notAllowed:                 func(w *web) { w.limitTeam("other.test", "") },
		"403 refused_by_site_rule": func(w *web) { w.setSite(site.Spec{Refuse: []site.Resource{site.Script}}) },
	} {
		t.Run(want, func(t *testing.T) {
			w := newLimitedWeb(t, serveScripts)
			c := w.startInspector(withCache).loader(",cache")
			if !c.hitsAgain("https://shop.test/app") {
				t.Fatal("the script was not stored")
			}
			change(w)
			eventually.True(t, "the stored script is refused", func() bool { return c.get("/app").String() == want })
		})
	}
}
