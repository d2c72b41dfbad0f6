package gateway_test

import (
	"compress/gzip"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func titledPage(title, text string) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, _ visit) {
		fmt.Fprintf(w, "<html><title>%s</title><p>%s</p><p>%s</p></html>", title, text, rand.Text())
	}
}

// productPage has one title and one size for all URLs, so that it could be taken for the block page.
var productPage = titledPage("Shop", strings.Repeat("A real product. ", 200))

func redirectTo(target string) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		http.Redirect(w, v.Request, target+"?from="+v.URL.Path, http.StatusFound)
	}
}

// findingOf returns the zero value if c sees no finding with that conclusion.
func (w *web) findingOf(c *client.Client, conclusion string) client.SiteFinding {
	status, err := c.SiteStatus(w.Context())
	w.must(err)
	for _, f := range status.Findings {
		if f.Conclusion == conclusion {
			return f
		}
	}
	return client.SiteFinding{}
}

// checkMark is a field that a check repeats. The search for a control page, which cookies cause,
// leaves it out.
const checkMark = "Content-Language"

// markedVisits counts the crawler's requests and the checks.
func (w *web) markedVisits() (n int) {
	for _, v := range w.seen() {
		n += len(v.Header.Values(checkMark))
	}
	return n
}

func (g inspector) crawlerWithCookie(cookie string) *crawler {
	c := g.crawler("")
	c.header.Set(checkMark, "en")
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if cookie != "" {
		c.header.Set("Cookie", cookie)
	}
	return c
}

func TestUnknownPage_IsReportedWithARuleThatWorks(t *testing.T) {
	t.Parallel()
	const holdOnRule = "<title>Hold on</title>"
	holdOn := titledPage("Hold on", "We are checking your network")
	compressed := func(w http.ResponseWriter, _ visit) {
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Content-Encoding", "gzip")
		w.(http.Flusher).Flush()
		z := gzip.NewWriter(w)
		io.WriteString(z, holdOnRule+rand.Text())
		z.Close()
	}

	for name, c := range map[string]struct {
		block               func(http.ResponseWriter, visit)
		cookie, title, rule string
	}{
		"some exits":             {block: holdOn, title: "Hold on", rule: holdOnRule},
		"cookies and some exits": {block: holdOn, cookie: "a=b", title: "Hold on", rule: holdOnRule},
		"compressed and chunked": {block: compressed, title: "Hold on", rule: holdOnRule},
		"a redirect":             {block: redirectTo("/verify"), rule: "/verify"},
		"an odd title": {
			block: titledPage("'$(x)\x1b\n&lt;b>", "We are checking"),
			title: "'$(x) <b>", rule: "We are checking",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.exit < "c" {
					c.block(rw, v)
				} else {
					productPage(rw, v)
				}
			})
			w.addExits("a", "b", "c", "d")

			g := w.startInspector()
			crawler := g.crawlerWithCookie(c.cookie)
			requests, retries, blocks := 0, 0, 0
			eventually.True(t, "the warning", func() bool {
				for range 5 {
					requests++
					page := crawler.get(numbered(requests))
					retries += int(page.Header.Get("X-Egress-Tries")[0] - '1')
					if !strings.Contains(page.body, "real product") {
						blocks++
					}
				}
				return w.findingOf(w.client, "unknown_page").Responses > 0
			})

			g.stop()
			f := w.findingOf(w.client, "unknown_page")
			w.want("the finding", fmt.Sprintln(f.Title, f.RuleText, f.Responses), fmt.Sprintln(c.title, c.rule, blocks))
			w.want("cooldowns", w.cooldowns(), "")
			team, _ := w.login(teamToken)
			w.want("what another principal sees", w.findingOf(team, "unknown_page").Target, "")
			if checks := w.markedVisits() - requests - retries; checks > requests/20 {
				t.Errorf("%d checks for %d requests", checks, requests)
			}

			match := site.Match{BodyContains: f.RuleText}
			if f.Redirect {
				match = site.Match{Header: &site.HeaderMatch{Name: "Location", Contains: f.RuleText}}
			}
			w.setSite(site.Spec{Rules: []site.Rule{{Match: match, Result: site.Banned}}})

			crawler = w.startInspector().crawlerWithCookie(c.cookie)
			for n := range 12 {
				if page := crawler.get(numbered(n)); !strings.Contains(page.body, "real product") {
					t.Errorf("with the rule: %s", page)
				}
			}
		})
	}
}

func TestUnknownPage_OrdinarySitesCauseNoWarning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		page   func(http.ResponseWriter, visit)
		cookie string
	}{
		"soft 404s":    {page: titledPage("Not found", "This product is gone")},
		"a login page": {page: titledPage("Members", `<input type="password">`), cookie: "a=b"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				n, _ := strconv.Atoi(strings.TrimPrefix(v.URL.Path, "/page/"))
				if n < 50 && n%3 == 0 && v.Header.Get("Cookie") == c.cookie {
					productPage(rw, v)
				} else {
					c.page(rw, v)
				}
			})
			w.addExits("a", "b")

			g := w.startInspector()
			crawler := g.crawlerWithCookie(c.cookie)
			requests := 0
			eventually.True(t, "three checks", func() bool {
				for range 40 {
					page := crawler.get(numbered(requests))
					w.want("tries and result", page.String()[4:], "1")
					requests++
				}
				return w.markedVisits() >= requests+3
			})

			g.stop()
			w.want("the warning", w.findingOf(w.client, "unknown_page").Target, "")
			if checks := w.markedVisits() - requests; checks > requests/20 {
				t.Errorf("%d checks for %d requests", checks, requests)
			}
		})
	}
}

func TestRuleMatchesAll_IsReportedUntilAPagePasses(t *testing.T) {
	var changed atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if !changed.Load() {
			productPage(rw, v)
		}
	})
	w.setSite(site.Spec{Rules: []site.Rule{{Match: site.Match{BodyContains: "Shop"}, Result: site.Banned}}})
	w.addExits("a", "b", "c", "d")

	crawler := w.startInspector().crawler(",wait=0")
	for _, want := range []string{"rules[0]", ""} {
		eventually.True(t, "the finding names "+want, func() bool {
			crawler.get("/" + rand.Text())
			return w.findingOf(w.client, "rule_matches_all").Sign == want
		})
		changed.Store(true)
		w.must(w.client.ClearCooldowns(t.Context(), "ns", "a", "shop.test")) // the rule has blocked the pool
	}
}

func TestRuleMatchesAll_PagesOutsideItsPathDoNotExcuseAMistypedText(t *testing.T) {
	w := newWeb(t, productPage)
	w.setSite(site.Spec{Expect: []site.ExpectedText{{Text: "prise", PathPrefix: "/product/"}}})
	w.addExits("a", "b")
	crawler := w.startInspector().crawler(",wait=0")
	w.want("another page", fmt.Sprint(crawler.get("/list").StatusCode), "200")
	eventually.True(t, "the finding names the text", func() bool {
		crawler.get("/product/" + rand.Text())
		return w.findingOf(w.client, "rule_matches_all").Sign == "expect 'prise'"
	})
}
