package gateway_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func dear(p *fleet.Proxy) { p.Tier = 1 }

func (v visit) paid() bool { return strings.HasPrefix(v.exit, "acme") }

// newTiers returns a web with a pool of five and a vendor in tier 1, whose site responds with the
// status that it is given.
func newTiers(t *testing.T, status func(visit) int) (*web, *vendor) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		rw.WriteHeader(status(v))
		io.WriteString(rw, v.exit)
	})
	w.addExits("a", "b", "c", "d", "e")
	return w, w.addVendor(sticky(), dear)
}

func forbidIf(blocked bool) int {
	if blocked {
		return http.StatusForbidden
	}
	return http.StatusOK
}

// split counts the visits through the pool and through the vendor.
func (w *web) split() (own, paid int) {
	for _, v := range w.seen() {
		if v.paid() {
			paid++
		} else {
			own++
		}
	}
	return own, paid
}

func TestTiers_OnlyASiteThatBlocksThePoolGoesToTheVendor(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int { return forbidIf(v.Host == "shop.test" && !v.paid()) })
	g := w.startInspector()

	// How many requests overtake the first control requests depends on the scheduler, so
	// test/pushback bounds that in simulated time.
	first := 0
	for c := g.crawler(""); g.Stats().BlockedGroups == 0 && first < 200; first++ {
		w.want("an early page", fmt.Sprint(c.get(fmt.Sprint("/early/", first)).StatusCode), "200")
	}
	w.want("statuses", fmt.Sprint(g.crawler("").crawl(200-first, numbered)), fmt.Sprintf("map[200:%d]", 200-first))

	blocked, paid := w.split()
	t.Log("blocked requests:", blocked)
	if blocked > 20 || paid != 200 {
		t.Errorf("%d requests were blocked, and %d went to the vendor", blocked, paid)
	}

	easy := func(n int) string { return "https://easy.test" + numbered(n) }
	w.want("statuses of another site", fmt.Sprint(g.crawler("").crawl(100, easy)), "map[200:100]")
	_, later := w.split()
	w.want("its requests through the vendor", fmt.Sprint(later-paid), "0")
	w.want("a tunnel", g.connect("shop.test", "").proxy, "vendor")
	w.want("a tunnel to the other site", fmt.Sprint(g.connect("easy.test", "").proxy != "vendor"), "true")
	w.wantNoBan(300)
}

func TestTiers_ALoneSessionMovesUpFromAPoolThatTheSiteBlocks(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int { return forbidIf(!v.paid()) })
	session := w.startInspector().crawler(",session=s")
	w.want("the first page", fmt.Sprint(session.get("/1").StatusCode), "200")
	w.want("the next page", session.get("/2").String(), "200 1")
}

func TestTiers_ANewSessionReturnsIfTheVendorIsRefusedToo(t *testing.T) {
	t.Parallel()
	for name, otherHosts := range map[string]int{"one site": 0, "a broad crawl": 8} {
		t.Run(name, func(t *testing.T) {
			w, _ := newTiers(t, func(v visit) int {
				return forbidIf(v.Host == "shop.test" && v.URL.Path != "/allowed")
			})
			g := w.startInspector()
			g.crawlHosts("http", otherHosts)
			session := g.crawler(",session=s")
			w.want("a forbidden URL", fmt.Sprint(session.get("/forbidden").StatusCode), "403")

			_, before := w.split()
			if before == 0 || before > 2 {
				t.Errorf("the vendor got %d requests, want one try and at most one control request", before)
			}

			w.want("the next page", session.get("/allowed").String(), "200 1")
			_, after := w.split()
			w.want("its requests through the vendor", fmt.Sprint(after-before), "0")
		})
	}
}

func TestTiers_ANewSessionReturnsIfItGetsNoResponseThroughTheVendor(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int {
		isForbidden := v.URL.Path != "/allowed"
		if isForbidden && v.paid() {
			panic(http.ErrAbortHandler)
		}
		return forbidIf(isForbidden)
	})
	session := w.startInspector().crawler(",session=s")
	w.want("a forbidden URL", fmt.Sprint(session.get("/forbidden").StatusCode), "403")

	_, before := w.split()
	if before == 0 {
		t.Error("the session has not tried the vendor")
	}

	w.want("the next page", session.get("/allowed").String(), "200 1")
	_, after := w.split()
	w.want("its requests through the vendor", fmt.Sprint(after-before), "0")
}

func TestTiers_ASiteReturnsToThePoolButASessionStays(t *testing.T) {
	var blocking atomic.Bool
	blocking.Store(true)
	w, _ := newTiers(t, func(v visit) int { return forbidIf(blocking.Load() && !v.paid()) })
	g, clock := w.startStoppedInspector()
	w.want("statuses", fmt.Sprint(g.crawler("").crawl(30, numbered)), "map[200:30]")
	session := g.crawler(",session=s")
	w.want("a session", session.get("/").exit(), "vendor")

	clock.Step(time.Minute)
	w.want("a trial that fails", g.crawler("").get("/").String(), "200 2")
	blocking.Store(false)
	w.want("before the next trial", g.crawler("").get("/").exit(), "vendor")
	clock.Step(2 * time.Minute)
	g.crawler("").get("/")
	_, before := w.split()
	g.crawler("").crawl(30, numbered)
	_, after := w.split()
	w.want("requests through the vendor after the next trial", fmt.Sprint(after-before), "0")
	w.want("the session", session.get("/").exit(), "vendor")
	w.want("in cooldown", w.cooling(), "")
}

func TestTiers_AForbiddenURLGetsOneTryAndProvesNothingAboutTheVendor(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int { return forbidIf(strings.HasPrefix(v.URL.Path, "/private")) })
	g := w.startInspector()
	c := g.crawler(withoutLateTries)
	c.get("/")
	const urls = 120
	for n := range urls {
		w.want("a forbidden URL", c.get(fmt.Sprint("/private/", n)).String(), "403 3 banned")
	}

	_, paid := w.split()
	w.want("requests through the vendor, and blocked groups",
		fmt.Sprint(paid, g.Stats().BlockedGroups), fmt.Sprint(urls, 0))
	w.wantNoBan(urls)
}

func TestTiers_AForbiddenRobotsFileSendsNoPageToTheVendor(t *testing.T) {
	t.Parallel()
	for name, status := range map[string]func(visit) int{
		"for everyone": func(v visit) int { return forbidIf(v.URL.Path == "/robots.txt") },
		"for the pool": func(v visit) int { return forbidIf(v.URL.Path == "/robots.txt" && !v.paid()) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) { rw.WriteHeader(status(v)) })
			// The first request meets the whole pool. Later requests repeat the URL, which keeps it
			// from being a control anyway.
			w.addExits("a", "b")
			w.addVendor(sticky(), dear)
			c := w.startInspector().crawler("")
			for range 3 {
				c.get("/robots.txt")
			}

			w.want("statuses", fmt.Sprint(c.crawl(50, numbered)), "map[200:50]")
			if i := slices.IndexFunc(w.seen(), func(v visit) bool {
				return v.paid() && v.URL.Path != "/robots.txt"
			}); i >= 0 {
				t.Errorf("%s went to the vendor", w.seen()[i].URL)
			}
			w.wantNoBan(53)
		})
	}
}

func TestTiers_RequestsWaitForAControlRequestRatherThanMoveUp(t *testing.T) {
	asked, respond := make(chan struct{}), make(chan struct{})
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/control" {
			close(asked)
			<-respond
		}
		rw.WriteHeader(forbidIf(v.URL.Path == "/private" && !v.paid()))
	})
	w.addExit("a")
	w.addVendor(sticky(), dear)
	w.setSite(site.Spec{ControlPath: "/control"})

	g, clock := w.startStoppedInspector()
	var crawl sync.WaitGroup
	crawl.Go(func() { w.want("a URL that only the vendor gets", g.crawler("").get("/private").String(), "200 2") })
	<-asked
	crawl.Go(func() { w.want("another request", g.crawler("").get("/page").exit(), "a") })
	eventually.True(t, "both wait, beside the ticker of the reports", func() bool {
		return clock.Waiters() >= 3 || w.count("/page") > 0
	})
	close(respond)
	crawl.Wait()
}

func TestTiers_ASiteThatResetsThePoolsConnectionsGoesToTheVendor(t *testing.T) {
	w, _ := newTiers(t, func(v visit) int {
		if !v.paid() {
			panic(http.ErrAbortHandler)
		}
		return http.StatusOK
	})
	w.want("statuses", fmt.Sprint(w.startInspector().crawler("").crawl(40, numbered)), "map[200:40]")
	w.wantNoBan(40)
}

func TestTiers_APausedExitIsWaitedForUnlessTheWaitWouldRunOut(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if !v.paid() && v.earlier == 0 {
			rw.Header().Set("Retry-After", "20")
			rw.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExit("a")
	w.addVendor(sticky(), dear)

	g, clock := w.startStoppedInspector()
	w.want("a request that cannot wait so long", g.crawler(",wait=10").get("/").exit(), "vendor")
	var patient sync.WaitGroup
	patient.Go(func() { w.want("one that can", g.crawler("").get("/patient").exit(), "a") })
	eventually.True(t, "it waits", func() bool { return clock.Waiters() >= 2 || w.count("/patient") > 0 })
	clock.Step(30 * time.Second)
	patient.Wait()
}

func TestTiers_APacedRequestMovesUpOnlyIfMoreExitsHelp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit site.RateLimit
		want  string
	}{
		"per exit": {site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: 3600}}, "200 1 vendor"},
		"in total": {site.RateLimit{Total: site.Rate{Count: 1, Seconds: 3600}}, "503 rate_limited "},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(http.ResponseWriter, visit) {})
			w.addExit("a")
			w.addVendor(sticky(), dear)
			w.setSite(site.Spec{RateLimit: c.limit})
			crawler := w.startInspector().crawler(",wait=2")
			w.want("the first request", crawler.get("/").exit(), "a")
			second := crawler.get("/")
			w.want("the second", second.String()+" "+second.exit(), c.want)
		})
	}
}

func TestTiers_ACappedProxyComesBeforeAHigherTierUntilItIsFull(t *testing.T) {
	r := newRig(t)
	r.addProxy("cheap", capped)
	r.addProxy("dear", dear)
	g := r.startGateway()
	r.want("two open tunnels", g.connect("shop.test", "").proxy+" "+g.connect("shop.test", "").proxy, "cheap dear")
}

func TestTiers_MaxTierKeepsASiteFromTheVendor(t *testing.T) {
	w, v := newTiers(t, func(v visit) int { return forbidIf(!v.paid()) })
	w.setSite(site.Spec{BarredTiers: policy.Above(0), ControlPath: "/control"})
	g := w.startInspector()
	for _, parameters := range []string{",wait=0", ",wait=0,session=s"} {
		w.want("statuses with "+parameters, fmt.Sprint(g.crawler(parameters).crawl(1, numbered)), "map[403:1]")
	}

	refused := g.crawler(",name=vendor").get("/")
	w.want("asking for the vendor",
		fmt.Sprint(refused, " ", strings.Contains(refused.body, "maxTier")), "503 no_match true")
	w.want("connections to the vendor", fmt.Sprint(len(v.connections())), "0")
	w.want("another site", g.crawler("").get("https://other.test/").exit(), "vendor")
}

func TestTiers_ARequestThatHasMovedUpIsReportedAsDemand(t *testing.T) {
	w := newWeb(t, func(http.ResponseWriter, visit) {})
	w.addExit("a")
	w.addVendor(sticky(), dear)
	w.ban("a", "shop.test")
	var reported atomic.Value
	g := w.startInspector(w.watching(func(path string, body []byte) {
		var r gatewayapi.Report
		if path == gatewayapi.ReportPath && json.Unmarshal(body, &r) == nil && len(r.MovedUp) == 1 {
			reported.Store(fmt.Sprint(r.MovedUp[0].Host, r.MovedUp[0].Tier, r.MovedUp[0].Count))
		}
	}))
	w.want("tunnels",
		g.connect("shop.test", "").proxy+" "+g.connect("shop.test", "").proxy+" "+g.connect("other.test", "").proxy,
		"vendor vendor a")
	eventually.True(t, "two are reported", func() bool { return reported.Load() == "shop.test1 2" })
}
