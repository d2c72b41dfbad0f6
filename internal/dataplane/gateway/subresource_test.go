package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// images is a browser's client for the images of another site.
func (g inspector) images(parameters string) *crawler {
	c := g.crawler(parameters)
	c.header.Set("Sec-Fetch-Site", "cross-site")
	c.header.Set("Sec-Fetch-Dest", "image")
	return c
}

// rejectImages has cdn.test respond with that status and those pairs of fields. Each page of
// another host has so many images there.
func rejectImages(images, status int, fields ...string) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.Host != "cdn.test" {
			w.Header().Set("Content-Type", "text/html")
			for n := range images {
				fmt.Fprintf(w, `<img src="https://cdn.test%s/%d.png">`, v.URL.Path, n)
			}
			io.WriteString(w, v.exit)
			return
		}

		for i := 0; i < len(fields); i += 2 {
			w.Header().Set(fields[i], fields[i+1])
		}
		w.WriteHeader(status)
	}
}

// exitsOf counts the exits that host has seen.
func (w *web) exitsOf(host string) int {
	exits := map[string]bool{}
	for _, v := range w.seen() {
		if v.Host == host {
			exits[v.exit] = true
		}
	}
	return len(exits)
}

// The gateway's clock stands still, so a request that is held never ends.
func TestSubresources_AreNotHeldForAPauseAndStayInTheirTier(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status     int
		parameters string
		limit      int32
		want       string
	}{
		"429":    {status: 429, want: "429 1 rate_limited, 429 1 rate_limited, 503 rate_limited"},
		"503":    {status: 503, want: "503 1 rate_limited, 503 1 rate_limited, 503 rate_limited"},
		"capped": {status: 429, limit: 4, want: "429 1 rate_limited, 429 1 rate_limited, 503 rate_limited"},
		"in a session": {
			status: 429, parameters: ",session=s",
			want: "429 1 rate_limited, 503 rate_limited, 503 rate_limited",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, rejectImages(0, c.status, "Retry-After", "120"))
			w.addExit("a", func(p *fleet.Proxy) { p.Cap = c.limit })
			w.addExit("b", func(p *fleet.Proxy) { p.Cap = c.limit })
			w.addExit("dear", func(p *fleet.Proxy) { p.Tier = 1 })
			g, _ := w.startStoppedInspector()
			browser := g.images(c.parameters)
			var got []string
			for n := range 3 {
				got = append(got, browser.get(fmt.Sprint("https://cdn.test/", n)).String())
			}

			w.want("three images", strings.Join(got, ", "), c.want)
			for _, v := range w.seen() {
				if v.exit == "dear" {
					t.Errorf("%s has moved up a tier", v.URL)
				}
			}
		})
	}
}

func TestSubresources_BanNothingAndMoveNoSession(t *testing.T) {
	t.Parallel()
	for name, fields := range map[string][]string{"403": nil, "a challenge": {"Cf-Mitigated", "challenge"}} {
		t.Run(name, func(t *testing.T) {
			forbid := rejectImages(0, http.StatusForbidden, fields...)
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.URL.Path != "/allowed" {
					forbid(rw, v)
				}
			})
			w.addExits("a", "b", "c")

			g := w.startInspector()
			pages, images := g.crawler(",session=s"), g.images(",session=s")
			w.want("an image that works", images.get("https://cdn.test/allowed").String(), "200 1")
			for page := range 3 {
				w.want("the page", pages.get(numbered(page)).String(), "200 1")
				for n := range 12 {
					w.want("an image", images.get(fmt.Sprint("https://cdn.test/", page, n)).String(), "403 1 banned")
				}
			}

			w.want("exits and requests", fmt.Sprint(w.exitsOf("shop.test"), len(w.seen())), "1 40")
			w.wantNoBan(40)
		})
	}
}

func TestSubresources_DoNotWaitForAnExitInCooldown(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b")
	g, _ := w.startStoppedInspector()
	pages := g.crawler(",session=s")
	first := pages.get("/").body
	w.ban(first, "cdn.test")
	w.want("an image of the session", g.images(",session=s").get("https://cdn.test/").String(), "503 no_match")
	w.want("the exit of the session", pages.get("/").body, first)
	w.want("an image without a session", g.images("").get("https://cdn.test/").String(), "200 1")
	w.ban(map[string]string{"a": "b", "b": "a"}[first], "cdn.test")
	w.want("an image without an exit", g.images("").get("https://cdn.test/").String(), "503 no_match")
}

func TestSubresources_MoveNoSessionToAVendorThatAllowsTheirHost(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky()).refuse(func(_, host string) string { return map[string]string{"cdn.test": restricted}[host] })
	g := w.startInspector()
	pages := g.crawler(",session=s")
	first := pages.get("/").body
	w.addExit("other")
	for range 2 {
		w.want("an image", g.images(",session=s").get("https://cdn.test/").String(), "502 site_prohibited")
	}
	w.want("the exit of the session", pages.get("/").body, first)
}

func TestSubresources_KeepAStatedRateAndSurviveADeadProxy(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addProxy("dead")()
	w.addExit("a")
	w.setSite(site.Spec{RateLimit: site.RateLimit{Total: onceAnHour}})
	images := w.startInspector().images(",wait=0")
	for range 2 {
		w.want("an image", images.get("https://cdn.test/").String(), "200 1")
	}

	w.want("the first image of a paced site", images.get("/1.png").String(), "200 1")
	w.want("the second", images.get("/2.png").String(), "503 rate_limited")
}

func TestSubresources_ALinkFromAnotherSiteIsStillRetried(t *testing.T) {
	w := newWeb(t, blockAfter(0))
	w.addExit("a")
	w.addExit("new", func(p *fleet.Proxy) { p.Tier = 1; p.Pool = "dear" })
	browser := w.startInspector().images("")
	browser.header.Set("Sec-Fetch-Dest", "document")
	w.want("the page", browser.get("/page").body, "new")
}

func TestSubresources_ALimitedImageOfTheSameSiteHoldsNoPage(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/limited.png" {
			rw.Header().Set("Retry-After", "60")
			rw.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExit("a")

	g := w.startInspector()
	pages, images := g.crawler(",session=s"), g.images(",session=s")
	images.header.Set("Sec-Fetch-Site", "same-origin")
	for n := range 2 {
		w.want("the page", pages.get(numbered(n)).String(), "200 1")
		w.want("its image", images.get("/limited.png").String(), "429 1 rate_limited")
	}
}
