package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const apiKey = "the-key-of-an-account"

// auditedWeb is a web whose crawl the auditor checks.
type auditedWeb struct {
	*web
	log audit.Log
}

func newAuditedWeb(t *testing.T, respond func(http.ResponseWriter, visit)) *auditedWeb {
	w := &auditedWeb{}
	w.web = newWeb(t, func(rw http.ResponseWriter, v visit) {
		handler := http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { respond(rw, v) })
		w.log.Site(handler, func(*http.Request) string { return v.exit }).ServeHTTP(rw, v.Request)
	})
	return w
}

func (w *auditedWeb) crawler(g inspector, session string, header http.Header) *crawler {
	parameters := ""
	if session != "" {
		parameters = ",session=" + session
	}

	c := g.crawler(parameters)
	c.Transport = w.log.Client(c.Transport, "default", session)
	if header != nil {
		c.header = header
	}
	return c
}

// audit stops the gateway first, so that its counts are final.
func (w *auditedWeb) audit(g inspector, terms audit.Terms) {
	w.Helper()
	g.stop()
	terms.Host = "shop.test"
	terms.Secrets = []string{apiKey}
	if err := w.log.Check(terms, g.Stats().Sent); err != nil {
		w.Error(err)
	}
}

// lateSite delays one request until the gateway's clock has run for some seconds.
type lateSite struct{ arrived, finish chan struct{} }

func newLateSite() lateSite {
	return lateSite{arrived: make(chan struct{}), finish: make(chan struct{})}
}

func (s lateSite) delay() {
	close(s.arrived)
	<-s.finish
}

func TestPromises_ASlowResponseCostsNoBatchAndNoLink(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path   func(n int) string
		header http.Header
	}{
		"a cursor in the query":   {path: func(int) string { return "/cursor?id=a" }},
		"a cursor in the session": {path: numbered, header: http.Header{"Cookie": {"PHPSESSID=1"}}},
		"a cursor of a key":       {path: numbered, header: http.Header{"X-Api-Key": {apiKey}}},
		"random links": {
			path: func(n int) string { return fmt.Sprintf("/link/5f2b9c1e7a3d4e8f0a6b1c2d3e4f5a6%d", n) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			var batches atomic.Int32
			late := newLateSite()
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				isAnonymous := c.header != nil && v.Header.Get("Cookie")+v.Header.Get("X-Api-Key") == ""
				switch {
				case v.Host == "other.test":
					<-v.Context().Done()
				case v.URL.Path != "/" && !isAnonymous:
					batch := batches.Add(1)
					if batch == 4 {
						late.delay()
					}
					fmt.Fprint(w, batch)
				}
			})

			w.addExits("a", "b")
			g, stopped := w.startStoppedInspector()
			crawler := g.crawler("")
			if c.header != nil {
				crawler.header = c.header
			}

			got := inBackground(func() (all string) {
				for n := range 6 {
					all += crawler.get(c.path(n)).body
				}
				return all
			})

			eventually.Receive(t, "the slow request", late.arrived)
			// The second try of a later request shows that the gateway has seen the time pass.
			inBackground(func() fetched { return g.crawler("").fetch(t.Context(), "https://other.test/witness") })
			eventually.True(t, "the later request arrives", func() bool { return w.count("/witness") == 1 })
			stopped.Step(9 * time.Second)
			eventually.True(t, "its second try arrives", func() bool { return w.count("/witness") == 2 })
			close(late.finish)
			w.want("the batches", eventually.Receive(t, "the crawl", got), "123456")
		})
	}
}

func TestPromises_TheErrorOfASecondTryDoesNotBeatTheFirst(t *testing.T) {
	late := newLateSite()
	var used atomic.Bool
	w := newWeb(t, func(w http.ResponseWriter, _ visit) {
		if used.Swap(true) {
			w.WriteHeader(http.StatusGone)
			return
		}
		late.delay()
		io.WriteString(w, "the file")
	})
	w.addExits("a", "b")

	g, stopped := w.startStoppedInspector()
	page := inBackground(func() got { return g.crawler("").get("/download/7") })
	eventually.Receive(t, "the first try", late.arrived)
	w.advanceUntil(stopped, 5*time.Second, "a second try arrives", func() bool { return w.count("/download/7") > 1 })
	close(late.finish)
	w.want("the page", eventually.Receive(t, "the page", page).body, "the file")
	if sent := g.Stats().Sent; sent["first"] != 1 || sent["second_try"] == 0 {
		t.Errorf("the gateway has counted %v", sent)
	}
}

func TestPromises_NoControlTakesABatch(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cookie, controlPath string
		// batchesBefore is how many batches the client has when it meets a 403.
		batchesBefore int
	}{
		"without a cookie":                {batchesBefore: 3},
		"before the cursor is repeated":   {batchesBefore: 1},
		"with a cookie":                   {batchesBefore: 3, cookie: "_ga=1"},
		"with a cookie and a controlPath": {batchesBefore: 3, cookie: "_ga=1", controlPath: "/health"},
	} {
		t.Run(name, func(t *testing.T) {
			var batches atomic.Int32
			w := newAuditedWeb(t, func(w http.ResponseWriter, v visit) {
				switch v.URL.Path {
				case "/cursor":
					fmt.Fprint(w, batches.Add(1))
				case "/private":
					w.WriteHeader(http.StatusForbidden)
				}
			})
			w.addExits("a", "b")
			w.setSite(site.Spec{ControlPath: c.controlPath})

			g := w.startInspector()
			crawler, all := w.crawler(g, "", nil), ""
			if c.cookie != "" {
				crawler.header.Set("Cookie", c.cookie)
			}

			for n := range 6 {
				all += crawler.get("/cursor?id=a").body
				if n+1 == c.batchesBefore {
					crawler.get("/private")
				}
			}
			w.audit(g, audit.Terms{ControlPath: c.controlPath})
			w.want("the batches, and how many the site has served", fmt.Sprint(all, " ", batches.Load()), "123456 6")
		})
	}
}

func TestPromises_APageCheckUsesTheControlPath(t *testing.T) {
	var blocking atomic.Bool
	w := newAuditedWeb(t, func(w http.ResponseWriter, v visit) {
		w.Header().Set("Content-Type", "text/html")
		if blocking.Load() {
			io.WriteString(w, "<title>One moment</title>Please verify that you are a human being")
			return
		}
		io.WriteString(w, "<title>Your order</title>"+strings.Repeat("thank you for ordering ", 100))
	})
	w.addExit("a")
	w.setSite(site.Spec{ControlPath: "/health"})

	g := w.startInspector()
	crawler := w.crawler(g, "", nil)
	crawler.crawl(20, func(n int) string { return fmt.Sprint("/order/", n) })
	blocking.Store(true)
	crawler.crawl(40, numbered)
	w.awaitConclusion("unknown_page")
	w.audit(g, audit.Terms{ControlPath: "/health"})
}

func (w *web) awaitConclusion(conclusion string) {
	w.Helper()
	eventually.True(w, "the site has the finding "+conclusion, func() bool {
		status, err := w.client.SiteStatus(w.Context())
		w.must(err)
		return slices.ContainsFunc(status.Findings, func(f client.SiteFinding) bool {
			return f.Conclusion == conclusion
		})
	})
}

// challengeAfter bans an exit without delay after so many requests.
func challengeAfter(requests int) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.earlier >= requests {
			w.Header().Set("Cf-Mitigated", "challenge")
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, v.exit)
	}
}

func TestPromises_NoControlShowsAnAccountFromAnotherAddress(t *testing.T) {
	w := newAuditedWeb(t, challengeAfter(15))
	for n := range 32 {
		w.addExit(fmt.Sprint("exit-", n))
	}

	g := w.startInspector()
	var accounts sync.WaitGroup
	for account := range 8 {
		header := []http.Header{{"X-Api-Key": {apiKey}}, {"Cookie": {fmt.Sprint("id=", account)}}, nil}[account%3]
		crawler := w.crawler(g, fmt.Sprint("s", account), header)
		accounts.Go(func() {
			for n := range 25 {
				w.want("the status",
					fmt.Sprint(crawler.get(fmt.Sprintf("/account/%d/page/%d", account, n)).StatusCode), "200")
			}
		})
	}

	accounts.Wait()
	w.audit(g, audit.Terms{})
	if g.Stats().Sent["control"] == 0 {
		t.Error("no control was sent")
	}
}

func TestPromises_URLsThatAlwaysFailGetTheirStatedTries(t *testing.T) {
	w := newAuditedWeb(t, func(w http.ResponseWriter, v visit) {
		if strings.HasPrefix(v.URL.Path, "/page/2") && len(v.URL.Path) == len("/page/20") {
			w.WriteHeader(http.StatusInternalServerError)
		}
		io.WriteString(w, v.exit)
	})
	w.addExits("a", "b", "c", "d")
	w.setSite(site.Spec{MaxTries: 2})
	g := w.startInspector()
	w.want("the statuses", fmt.Sprint(w.crawler(g, "", nil).crawl(50, numbered)), "map[200:40 500:10]")
	w.audit(g, audit.Terms{MaxTries: 2, FlawlessProxies: true})
}

func TestPromises_ARefusalWithoutAControlAdvisesAControlPath(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/page/9" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExit("a")

	crawler := w.startInspector().crawler("")
	for n := range 10 {
		crawler.get(numbered(n) + "?api_key=" + apiKey)
	}
	w.awaitConclusion("no_control")
}
