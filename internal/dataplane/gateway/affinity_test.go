package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// kindsOfExits are the different ways to give a test web several exits.
var kindsOfExits = map[string]func(*web){
	"a pool":   func(w *web) { w.addExits("a", "b", "c") },
	"a vendor": func(w *web) { w.addVendor(sticky()) },
	"capped": func(w *web) {
		for _, name := range []string{"a", "b", "c"} {
			w.addExit(name, func(p *fleet.Proxy) { p.Cap = 6 })
		}
	},
}

func TestAffinity_ASignedLinkIsFetchedThroughTheExitThatGotIt(t *testing.T) {
	t.Parallel()
	locations := []string{
		"/file/%s?for=%s", "https://FILES.test:443/file/%s?for=%s#top",
		"../file/%s?for=%s&name=ü", "//files.test/file/%s é?for=%s",
	}
	for name, addExits := range kindsOfExits {
		t.Run(name, func(t *testing.T) {
			var next atomic.Int32
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if item, is := strings.CutPrefix(v.URL.Path, "/page/"); is {
					rw.Header().Set("Location",
						fmt.Sprintf(locations[int(next.Add(1))%len(locations)], item, url.QueryEscape(v.exit)))
					rw.WriteHeader(http.StatusFound)
				} else if v.URL.Query().Get("for") != v.exit {
					rw.WriteHeader(http.StatusForbidden)
				}
			})
			addExits(w)
			w.want("the items", fmt.Sprint(w.startInspector().crawler("").crawl(40, numbered)), "map[200:40]")
			w.want("requests", fmt.Sprint(len(w.seen())), "80")
			if w.exitsOf("shop.test") < 2 {
				t.Error("the items did not rotate")
			}
			w.wantNoBan(80)
		})
	}
}

// loginSite binds its cookie to the address. It sets the cookie in response to the POST, or after
// redirects, and renews the cookie if the path says so.
func loginSite(rw http.ResponseWriter, v visit) {
	setCookie := func() {
		http.SetCookie(rw, &http.Cookie{Name: "known", Value: "yes", Path: "/", Domain: "shop.test"})
		http.SetCookie(rw, &http.Cookie{
			Name: "id", Value: fmt.Sprint(v.exit, "|", v.earlier), Path: "/", Domain: "shop.test",
		})
	}

	id, _ := v.Cookie("id")
	switch path := v.URL.Path; {
	case path == "/login":
		setCookie()
	case path == "/sso":
		http.Redirect(rw, v.Request, "https://auth.test/ticket", http.StatusSeeOther)
	case path == "/ticket":
		http.Redirect(rw, v.Request, "https://www.shop.test/login", http.StatusFound)
	case id == nil || !strings.HasPrefix(id.Value, v.exit+"|"):
		io.WriteString(rw, "the login form")
	case path == "/admin":
		rw.WriteHeader(http.StatusForbidden)
	case strings.HasPrefix(path, "/renew"):
		setCookie()
		fallthrough
	default:
		rw.WriteHeader(http.StatusAccepted)
	}
}

func (g inspector) withCookies(parameters string) *crawler {
	c := g.crawler(parameters)
	c.Jar, _ = cookiejar.New(nil)
	return c
}

func TestAffinity_ALoginKeepsItsExit(t *testing.T) {
	t.Parallel()
	for name, addExits := range kindsOfExits {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, loginSite)
			addExits(w)
			g := w.startInspector()
			first, second := g.withCookies(""), g.withCookies("")
			first.do(http.MethodPost, "/login", strings.NewReader("user=1"))
			second.do(http.MethodPost, "/sso", strings.NewReader("user=2"))
			w.want("the first login", fmt.Sprint(first.crawl(40, numbered)), "map[202:40]")
			w.want("the second", fmt.Sprint(second.crawl(40, numbered)), "map[202:40]")
			w.want("with a cookie that is renewed",
				fmt.Sprint(first.crawl(40, func(n int) string { return fmt.Sprint("/renew/", n) })),
				"map[202:40]")
			w.want("a forbidden page", first.get("/admin").String(), "403 1 banned")
			w.want("the page after it", first.get("/next").String(), "202 1")
		})
	}
}

func TestAffinity_ALoginStaysOnTheExitThatFollowsABannedOne(t *testing.T) {
	w := newWeb(t, loginSite)
	w.addExits("a", "b", "c", "d")
	c := w.startInspector().withCookies("")
	first := c.do(http.MethodPost, "/login", nil).exit()
	w.ban(first, "shop.test")
	c.crawl(40, numbered)
	w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), "2")
}

func TestAffinity_ALoginWaitsForThePauseOfItsExit(t *testing.T) {
	var limited atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/limited" && !limited.Swap(true) {
			rw.Header().Set("Retry-After", "1")
			rw.WriteHeader(http.StatusTooManyRequests)
			return
		}
		loginSite(rw, v)
	})
	w.addExits("a", "b")
	c := w.startInspector().withCookies("")
	c.do(http.MethodPost, "/login", nil)
	w.want("the page", c.get("/limited").String(), "202 2")
}

func TestAffinity_OtherRequestsRotate(t *testing.T) {
	t.Parallel()
	post := func(c *crawler) { c.do(http.MethodPost, "/login", nil) }
	for name, c := range map[string]struct {
		repeatable []string
		getCookie  func(*crawler)
		// later is how long after that the pages are fetched, with parameters.
		later      time.Duration
		parameters string
	}{
		"a cookie from a GET":             {getCookie: func(c *crawler) { c.get("/login") }},
		"a cookie from a repeatable POST": {getCookie: post, repeatable: []string{"/login"}},
		"a cookie from another site's page": {getCookie: func(c *crawler) {
			c.header.Set("Sec-Fetch-Site", "cross-site")
			post(c)
			clear(c.header)
		}},
		"another selector": {getCookie: post, parameters: ",namespace=ns"},
		"an old login":     {getCookie: post, later: 61 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, loginSite)
			w.addExits("a", "b")
			w.setSite(site.Spec{RepeatablePosts: c.repeatable})
			g, clock := w.startStoppedInspector()
			login, pages := g.withCookies(""), g.crawler(c.parameters)
			pages.Jar = login.Jar
			c.getCookie(login)
			clock.Step(c.later)
			eventually.True(t, "the gateway is ready", g.Ready)
			for n := range 4 {
				pages.get(numbered(n))
			}
			w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), "2")
		})
	}
}

func TestAffinity_ACookieThatEachResponseRenewsKeepsItsExitUnlessItIsALoadBalancers(t *testing.T) {
	t.Parallel()
	for names, exits := range map[string]int{
		"AWSALB AWSALBCORS AWSALBAPP-0 __cf_bm BIGipServerpool ARRAffinitySameSite": 2,
		"_shop_session":             1,
		"AWSALB _shop_session":      1,
		"AWSELBAuthSessionCookie-0": 1,
	} {
		t.Run(names, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				for name := range strings.FieldsSeq(names) {
					http.SetCookie(rw, &http.Cookie{Name: name, Value: fmt.Sprint(v.exit, v.earlier), Path: "/"})
				}
			})
			w.addExits("a", "b")

			c := w.startInspector().withCookies("")
			c.do(http.MethodPost, "/search", strings.NewReader("q=shoes"))
			for n := range 6 {
				c.get(numbered(n))
			}
			w.want("exits", fmt.Sprint(w.exitsOf("shop.test")), fmt.Sprint(exits))
		})
	}
}

func TestAffinity_ACookieMeansNothingForAnotherPrincipal(t *testing.T) {
	w := newWeb(t, loginSite)
	w.addExits("a", "b")
	g := w.startInspector()
	own := g.withCookies("")
	own.do(http.MethodPost, "/login", nil)
	_, team := w.login(teamToken)
	other := g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address,
		User: url.UserPassword(team.Username+",inspect", team.Password.Reveal()),
	})
	other.Jar = own.Jar
	w.want("two pages", fmt.Sprint(other.get("/1").StatusCode+other.get("/2").StatusCode), fmt.Sprint(200+202))
}
