package gateway_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestVendor_ACrawlGetsEveryPageAndReusesTheIDsThatWork(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if strings.ContainsAny(v.exit[len(v.exit)-1:], "147") {
			v.earlier = 30
		}
		blockAfter(30)(rw, v)
	})
	v := w.addVendor(sticky())
	g := w.startInspector()
	if got := g.crawler("").crawl(600, numbered); got[http.StatusOK] != 600 {
		t.Errorf("the responses are %v", got)
	}

	// A control request opens a second connection through an ID if that has gone on to another
	// request meanwhile.
	if all := v.connections(); len(all) > 60 || distinct(all) < 600/30 {
		t.Errorf("600 pages took %d connections through %d IDs", len(all), distinct(all))
	}

	w.wantNoBan(600)
	eventually.True(t, "the connections of refused IDs are closed", func() bool {
		return int(v.open.Load()) <= len(v.connections())-15
	})
}

func TestVendor_RequestsShareAnIDOnlyInTurnAndForOneSiteAndSelector(t *testing.T) {
	var together sync.WaitGroup
	together.Add(8)
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/together" {
			together.Done()
			together.Wait()
		}
		echoExit(rw, v)
	})
	v := w.addVendor(sticky())
	g := w.startInspector()
	c := g.crawler("")
	c.crawl(8, func(int) string { return "/together" })

	first := v.connections()
	if distinct(first) != 8 {
		t.Errorf("eight requests at once left through %v", first)
	}
	if got := c.get("/"); !slices.Contains(first, got.body) || len(got.Header.Get("X-Egress-Exit")) != 16 {
		t.Errorf("the next request left through %s, named %q", got.body, got.Header.Get("X-Egress-Exit"))
	}

	_, team := w.login(teamToken)
	for name, got := range map[string]string{
		"another site":      c.get("https://other.test/").body,
		"another selector":  g.crawler(",country=de").get("/").body,
		"another principal": text(g.send("GET http://shop.test/", "team,inspect:"+team.Password.Reveal()).Response),
	} {
		if slices.Contains(first, got) || !strings.HasPrefix(got, "acme") {
			t.Errorf("%s left through %q", name, got)
		}
	}
}

func TestVendor_AnIDIsNotReusedAfterItsMaxAge(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky())
	g, clock := w.startStoppedInspector()
	c := g.crawler("")
	first := c.get("/").body
	eventually.True(t, "the request has ended", func() bool { return g.Stats().Results.OK == 1 })
	clock.Step(v1alpha1.DefaultMaxAge - time.Second)
	w.want("just before", c.get("/").body, first)
	clock.Step(time.Second)
	if got := c.get("/").body; got == first {
		t.Errorf("%s is still in use", got)
	}
}

func TestVendor_AForbiddenURLCostsNoID(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/private" {
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	v := w.addVendor(sticky())
	c := w.startInspector().crawler(withoutLateTries)
	c.get("/")
	for range 20 {
		w.want("the forbidden URL", c.get("/private").String(), "403 2 banned")
	}

	if got := v.connections(); len(got) > 4 {
		t.Errorf("it took the IDs %v", got)
	}
}

func TestVendor_ASiteThatBlocksEveryExitCostsABoundedNumberOfIDs(t *testing.T) {
	w := newWeb(t, blockAfter(0))
	w.setSite(site.Spec{ControlPath: "/"})
	v := w.addVendor(sticky())
	g := w.startInspector()
	w.want("the first page", g.crawler(",wait=30").get("/first").Status, "403 Forbidden")

	c := g.crawler(",wait=0")
	for n := range 30 {
		if got := c.get(numbered(n)); got.StatusCode != http.StatusForbidden && got.String() != "503 no_match" {
			t.Errorf("page %d: %s", n, got)
		}
	}

	if got := v.connections(); len(got) > 13 || g.Stats().BlockedGroups != 1 {
		t.Errorf("it took %d IDs, and %d groups are blocked", len(got), g.Stats().BlockedGroups)
	}
}

func TestVendor_ARateLimitPausesOneID(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/limited" && v.earlier > 0 {
			rw.Header().Set("Retry-After", "200")
			rw.WriteHeader(http.StatusTooManyRequests)
		}
		echoExit(rw, v)
	})
	w.addVendor(sticky())

	g := w.startInspector()
	c := g.crawler(",wait=5")
	first := c.get("/").body
	eventually.True(t, "the request has ended", func() bool { return g.Stats().Results.OK == 1 })
	if got := c.get("/limited"); got.String() != "200 2" || got.body == first {
		t.Errorf("after a limit on %s: %s through %s", first, got, got.body)
	}
}

func TestVendor_TheRateOfAnExitAppliesToEachID(t *testing.T) {
	w := newWeb(t, echoExit)
	w.setSite(site.Spec{RateLimit: site.RateLimit{PerExit: onceAnHour}})
	w.addVendor(sticky())
	g := w.startInspector()
	for _, parameters := range []string{",session=a", ",session=b", "", ""} {
		if got := g.openPlain(parameters + ",wait=1").seenAs(); !strings.HasPrefix(got, "acme") {
			t.Errorf("the first tunnel of an ID (%s): %s", parameters, got)
		}
	}
	w.want("the second tunnel of an ID", w.startGateway().openPlain(",session=a,wait=1").seenAs(), "503 rate_limited")
}

// eachKind calls f with functions that fetch a page in each way, and return the status, the
// gateway's code and the body.
func eachKind(g inspector, parameters string, f func(kind string, fetch func() string)) {
	describe := func(resp *http.Response, body string) string {
		return fmt.Sprint(resp.StatusCode, " ",
			strings.TrimPrefix(resp.Header.Get("Proxy-Status"), "egress-gateway; error="), " ", body)
	}
	f("a tunnel", func() string {
		t := g.openPlain(parameters)
		if t.StatusCode == http.StatusOK {
			return describe(t.Response, t.seenAs())
		}
		return describe(t.Response, text(t.Response))
	})

	f("a plain request", func() string {
		t := g.send("GET http://shop.test/", g.credentials(parameters))
		return describe(t.Response, text(t.Response))
	})

	f("an inspected request", func() string {
		got := g.crawler(parameters).get("/")
		return describe(got.Response, got.body)
	})
}

func TestVendor_AnErrorNamesTheReasonAndAnotherProxyIsTried(t *testing.T) {
	t.Parallel()
	for refusal, c := range map[string]struct {
		response       string
		tries, blocked int
	}{
		exhausted: {
			`503 account_exhausted the vendor's account is exhausted or suspended: the vendor responded with status 407 and "X-Reason: Traffic limit reached for (hidden)"`,
			1, 0,
		},
		noExit: {
			`502 no_exit the vendor has no exit for this request: the vendor responded with status 503 and "NO_RAY"`,
			5, 0,
		},
		restricted: {
			`502 site_prohibited the vendor does not allow this site: the vendor responded with status 403 and "X-Reason: restricted target"`,
			1, 1,
		},
	} {
		t.Run(refusal[:3], func(t *testing.T) {
			w := newWeb(t, echoExit)
			v := w.addVendor(sticky())
			v.refuse(func(string, string) string { return refusal })
			w.addExit("own")
			g := w.startInspector()
			eachKind(g, ",name=vendor", func(kind string, fetch func() string) {
				before := len(v.connections())
				w.want(kind, fetch(), c.response+"\n")
				if tried := v.connections()[before:]; distinct(tried) != c.tries {
					t.Errorf("%s was tried through %v, want %d IDs", kind, tried, c.tries)
				}
			})

			for _, parameters := range []string{"", "", ",session=a", ",session=b"} {
				eachKind(g, parameters, func(kind string, fetch func() string) {
					w.want(kind+parameters, fetch(), "200  own")
				})
			}

			if got := g.Stats(); got.BlockedGroups != c.blocked || got.Results.BlockedTries > 0 {
				t.Errorf("%d groups are blocked, and %d tries count as blocked",
					got.BlockedGroups, got.Results.BlockedTries)
			}
			w.wantNoBan(15)
		})
	}
}

func TestVendor_AnExhaustedAccountIsProbedAndItsVerdictIsPassedOn(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addVendor(sticky()).refuse(func(string, string) string { return exhausted })
	g := w.startInspector()
	g.openPlain("")
	eventually.True(t, "a probe is asked for", func() bool { _, asked := w.probed.Load("vendor"); return asked })
	w.fleet.SetVerdict(key("vendor"), fleet.Verdict{
		Subject: w.fleet.Get(key("vendor")).Subject(), Health: fleet.Unhealthy,
		Reason: v1alpha1.ReasonAccountExhausted, Message: "no traffic is left",
	})

	eventually.True(t, "the gateway has the verdict", func() bool { return g.Stats().Available == 0 })
	eachKind(g, ",wait=0", func(kind string, fetch func() string) {
		w.want(kind, fetch(), "503 account_exhausted ns/vendor: no traffic is left\n")
	})
}

func TestVendor_AnExitThatFailsIsReplacedByAnotherID(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]string{"a known error": noExit, "any other error": "502 Bad Gateway"} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			v := w.addVendor(sticky())
			v.refuse(func(string, string) string { return []string{"", refusal, refusal}[len(v.connections())%3] })
			g := w.startInspector()
			if got := g.openPlain("").seenAs(); got != v.connections()[2] {
				t.Errorf("a tunnel got %s after %v", got, v.connections())
			}
			if got := g.crawler("").get("/"); got.body != v.connections()[5] || distinct(v.connections()) != 6 {
				t.Errorf("an inspected request got %s after %v", got, v.connections())
			}
		})
	}
}

func TestVendor_ACappedProxyStillReusesItsIDs(t *testing.T) {
	w := newWeb(t, echoExit)
	v := w.addVendor(sticky(), capped)
	if got := w.startInspector().crawler("").crawl(16, numbered); got[http.StatusOK] != 16 ||
		distinct(v.connections()) != 1 {
		t.Errorf("the responses are %v, through %v", got, v.connections())
	}
}

func TestVendor_ForbiddenURLsCostLessThanHalfAsMuchAsPagesAndAllIsCounted(t *testing.T) {
	page := make([]byte, 100_000)
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if strings.HasPrefix(v.URL.Path, "/private") {
			rw.WriteHeader(http.StatusForbidden)
			return
		}
		rw.Write(page)
	})
	v := w.addVendor(sticky())
	spec := w.setBudget(1e9)
	c := w.startInspector().crawler(withoutLateTries)
	c.get("/")

	before := v.bytes.Load()
	for n := range 20 {
		w.want("a forbidden URL", c.get(fmt.Sprint("/private/", n)).String(), "403 2 banned")
	}
	eventually.True(t, "the gateway counts what the vendor does", func() bool {
		return w.spent(spec).Bytes == v.bytes.Load()
	})

	cost := v.bytes.Load() - before
	t.Log("bytes:", cost)
	if cost > 10*int64(len(page)) {
		t.Errorf("twenty forbidden URLs have cost %d bytes", cost)
	}
}
