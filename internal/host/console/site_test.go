package console

import (
	"net/http"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// putTiers adds the pool own, which shop.example blocks, and the vendor acme, which has carried its
// traffic.
func (x *rig) putTiers() {
	member := x.put("own-1", "192.0.2.1", func(p *fleet.Proxy) { p.Pool = "own" })
	x.put("own-2", "192.0.2.2", func(p *fleet.Proxy) { p.Pool = "own" })
	x.put("gate", "", func(p *fleet.Proxy) {
		p.Mode, p.Source, p.Attributes = v1alpha1.ModeExternal, "acme", map[string]string{"source": "acme"}
		p.Tier, p.Price.PerGB = 1, 4*money.Unit
		p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{Username: "{username}-{id}"})
	})

	x.carry(gatewayapi.Usage{
		Proxy: "crawl/gate", Group: "crawl/source/acme", Principal: "default",
		Target: "shop.example", Connections: 100, BytesDown: 205e6,
		Cost: money.Unit * 82 / 100, Latency: 145_000, FetchTime: 25_000,
		Results: gatewayapi.Results{OK: 80, Banned: 15, RateLimited: 5, Tries: 150, BlockedTries: 60},
		OfProxy: gatewayapi.Tries{Connections: 100},
	}, gatewayapi.Usage{
		Proxy: "crawl/own-1", Group: "crawl/pool/own", Principal: "reader",
		Target: "news.example", Connections: 40, Failures: 10, BytesDown: 1000,
		OfProxy: gatewayapi.Tries{Connections: 40, Failures: 10},
	})

	x.block(lease.Block{
		Group: member.Group(), Host: "shop.example", Principal: "default",
		NextTrial: 5*time.Hour + 30*time.Second,
	})
}

func (x *rig) putBudget(name, reason string, spec v1alpha1.BudgetSpec, status v1alpha1.BudgetStatus) {
	exhausted := metav1.Condition{
		Type: v1alpha1.BudgetConditionExhausted, Status: metav1.ConditionFalse, Reason: reason,
	}
	if reason == v1alpha1.BudgetReasonSpent {
		exhausted.Status = metav1.ConditionTrue
	}
	status.Conditions = append(status.Conditions, exhausted)
	x.must(x.kube.Create(x.Context(), &v1alpha1.Budget{
		Namespace: "crawl", Name: name, Spec: spec, Status: status,
	}))
}

func TestOverview_IsNotGreenForASiteThatHasRefusedEveryRequest(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "192.0.2.1")
	x.carry(gatewayapi.Usage{
		Proxy: "crawl/a", Principal: "default", Target: "shop.example", Connections: 5,
		Results: gatewayapi.Results{Banned: 5, Tries: 10, BlockedTries: 10},
	})

	x.open(nil)
	x.shows("/sites/shop.example", "shop.example has served no page")
	page := x.shows("/", "100% blocked", "shop.example No page")
	if _, row, _ := strings.Cut(page, `id="site:shop.example"`); !strings.Contains(row, `meter bad`) {
		t.Errorf("the site's meter is not red: %.500s", row)
	}
}

func TestSite_ShowsWhyItsCrawlIsBlockedSlowAndExpensive(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.putTiers()
	x.post(gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{{
		Namespace: "crawl", Site: "shop.example", Host: "shop.example",
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		Lines:  []gatewayapi.Line{{Principal: "default", Waiting: 3, Inspected: true}},
	}}})

	refused, ok := gatewayapi.Ending{
		Result: gatewayapi.Banned, Status: 403, Rule: "status 403",
	}, gatewayapi.Ending{Result: gatewayapi.OK, Status: 200}
	x.remember(gatewayapi.RecentRequest{
		Age: 1000, Took: 300, Waited: 50, Principal: "default", Session: "cart",
		Moved: gatewayapi.MovedRejected, Method: "GET", Host: "shop.example", Path: "/shoes", Ending: ok,
		Tries: []gatewayapi.RecentTry{
			{Proxy: "crawl/own-2", Result: gatewayapi.Banned, Status: 200, Rule: "captcha"},
			{Proxy: "crawl/own-1", Ending: refused, Verdict: "refused"},
			{Proxy: "crawl/gate", Exit: "1234", Ending: ok},
		},
	}, gatewayapi.RecentRequest{
		Principal: "default", Method: "CONNECT", Host: "shop.example",
		Result: gatewayapi.Failed, Status: 503, Error: "budget_exhausted",
	})

	x.inCooldown("shop.example", gatewayapi.SkipsRefused, "crawl/own-1", "crawl/own-2")
	x.open(nil)
	page := x.shows("/sites/shop.example", "shop.example blocks the pool own",
		"shop.example blocks 20% of the requests.",
		"Blocked responses 40% 1.50 tries a request 20 requests ended blocked",
		"Usable exits 1 of 3", "Cost today 0.8200 10.2500 per 1,000 pages",
		"OK 80, Rate limited 5, Banned or forbidden 15", "Blocked 60, Normal 90",
		"Pace in the namespace crawl Rate limit – none is set",
		"own pool Blocked trial in 5h 0% 2 of 2 0 – acme source Available 100% – 1 4 per GB",
		"gate.proxies.test:3128 100 40% 250 ms",
		"GET /shoes OK 200 own-2 200 captcha own-1 403 exit blocked gate.proxies.test:3128 1234 200 50 ms 250 ms default cart moved: rejected",
		"CONNECT shop.example Failed 503 budget_exhausted No proxy")
	if strings.Index(page, "CONNECT") > strings.Index(page, "/shoes") {
		t.Error("the newest request is not the first")
	}

	if page := x.shows("/sites/shop.example?result=failed", "budget_exhausted"); strings.Contains(page, "/shoes") {
		t.Error("the filter lets a good request through")
	}

	x.shows("/sites", "shop.example 1 of 3 100 – 0% 40% 1.50",
		"per exit, learned", "205 MB 0.8200", "shop.example pool/own crawl 5h")
	x.shows("/sites/news.example", "25% of the requests to news.example fail.",
		"Not inspected 30, Failed 10", "Only inspected requests show this")
	x.shows("/sites/quiet.example", "Usable exits 3 of 3", "No exit is in use", "no such request")
	x.shows("/sites/(other)", "(other) is not a host name")
}

func TestSite_HasFindingsOnlyForRealTrouble(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "")
	x.usage.Add("default", "crawl/a", "few.example", usage.Totals{
		Connections: 19, Failures: 9, Results: usage.Results{OK: 1, Banned: 9},
	})
	x.usage.Add("default", "crawl/a", "rare.example", usage.Totals{
		Connections: 120, Failures: 20, Results: usage.Results{OK: 81, Banned: 19},
	})
	x.open(nil)

	for _, path := range []string{"/sites/few.example", "/sites/rare.example"} {
		if strings.Contains(x.shows(path, "Usable exits"), `id="finding:`) {
			t.Errorf("%s has a finding", path)
		}
	}

	for seconds, want := range map[float64]int{9: 0, 10: 1} {
		row := siteRow{
			Key:    "slow.example",
			Pacing: []client.PacedTarget{{}, {Waiting: 3, WaitSeconds: seconds}},
		}
		if got := row.findings(); len(got) != want {
			t.Errorf("after a wait of %v s, the findings are %v", seconds, got)
		}
	}
}

func TestCosts_ShowWhatTheCacheHasSaved(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	saved := gatewayapi.CacheUse{Hits: 49, SavedBytes: 205e6, SavedCost: money.Unit / 2}
	x.carry(gatewayapi.Usage{Group: "crawl/source/acme", Principal: "default", Target: "shop.example", Cache: saved})
	x.open(nil)
	x.shows("/costs", "49 cache hits saved 205 MB and 0.5000")
}

func TestCosts_ShowBudgetsAndWhoHasSpentThem(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.putTiers()
	acme := map[string]v1alpha1.AttributeValue{"source": "acme"}
	x.putBudget("acme", v1alpha1.BudgetReasonNearlySpent,
		v1alpha1.BudgetSpec{Selector: acme, Period: "Day", MaxCost: "1"},
		v1alpha1.BudgetStatus{SpentCost: "0.82999"})
	x.putBudget("team", v1alpha1.BudgetReasonSpent,
		v1alpha1.BudgetSpec{Principals: []string{"reader"}, Period: "Month", MaxBytes: "2G"},
		v1alpha1.BudgetStatus{SpentBytes: 2e9})
	x.open(nil)
	x.shows("/costs", "Total 0.8200 140 requests", "Per 1,000 pages 10.2500",
		"team crawl Spent 100% 2 GB of 2 GB a month", "All proxies for reader",
		"acme crawl Nearly spent 82% 0.8299 of 1 a day",
		"shop.example 0.8200 100% 100 80 205 MB 0.8200 0 10.2500 news.example unknown 0% 40 – 1 kB")
	x.shows("/costs?by=group&period=month", "crawl/source/acme 0.8200", "crawl/pool/own unknown")
	x.shows("/costs?by=principal&period=7d&q=READ", "pages reader unknown 0% 40")
	x.shows("/", "Cost today 0.8200")
	x.shows("/providers", "Message acme crawl Available rotating 1 4 per GB 100 205 MB 0.8200 – No providers")
	x.shows("/proxies/crawl/gate", "Tier 1, at 4 per GB")
	x.shows("/proxies?q=pool%3Down", "All 2")

	x.remember()
	x.passedOver.Store(gatewayapi.EveryHost, gatewayapi.Standing{
		Proxies: []string{"crawl/gate"}, Access: gatewayapi.Excluded, Cause: gatewayapi.SkipsForBudget, Budget: "crawl/tight",
	})
	x.shows("/providers", "acme crawl Budget spent")
	x.shows("/sites/news.example", "Usable exits 2 of 3", "own pool Available", "acme source Budget spent")

	x.putBudget("once", v1alpha1.BudgetReasonAvailable,
		v1alpha1.BudgetSpec{Period: "Run", MaxCost: "5"}, v1alpha1.BudgetStatus{SpentCost: "1"})
	x.shows("/costs", "1 of 5 a run Never")
}

func TestOverview_NamesItsBudgetAndCountsRequests(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.putTiers()
	x.putBudget("all", v1alpha1.BudgetReasonAvailable,
		v1alpha1.BudgetSpec{Period: "Month", MaxCost: "100"}, v1alpha1.BudgetStatus{SpentCost: "12"})
	x.putBudget("team", v1alpha1.BudgetReasonSpent,
		v1alpha1.BudgetSpec{Principals: []string{"reader"}, Period: "Day", MaxBytes: "1k"},
		v1alpha1.BudgetStatus{SpentBytes: 1000})
	x.open(nil)
	x.shows("/", "Requests 140 7.1% failed · 14.3% blocked 0 open connections",
		"Cost today 0.8200 Budget all: 12 of 100 a month")

	x.putBudget("--budget", v1alpha1.BudgetReasonAvailable,
		v1alpha1.BudgetSpec{Period: "Run", MaxCost: "5"}, v1alpha1.BudgetStatus{SpentCost: "1"})
	x.shows("/", "Cost today 0.8200 --budget: 1 of 5 a run")

	for _, path := range []string{"/", "/sites", "/principals", "/proxies/crawl/gate"} {
		if strings.Contains(x.shows(path, "Requests"), "Connections") {
			t.Errorf("%s calls requests connections", path)
		}
	}
}

func TestCost_RoundsAndNeverLooksFree(t *testing.T) {
	t.Parallel()
	for amount, want := range map[money.Amount]string{
		0: "0", 1: "<0.0001", 50_000: "0.0001", 12*money.Unit - 1: "12.0000",
	} {
		if got := cost(amount); got != want {
			t.Errorf("%s: got %s, want %s", amount, got, want)
		}
	}

	if got := (bill{}).CostOf("shop.example"); got != "–" {
		t.Errorf("an unknown cost is shown as %s", got)
	}
}

func TestSite_SaysWhatTheGatewayHasConcluded(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "")
	x.carry(gatewayapi.Usage{
		Proxy: "crawl/a", Principal: "default", Target: "shop.example", Controls: 2,
		Rejections: map[string]int64{"<b>": 7},
	})

	go wait.Until(func() {
		resp, err := x.asGateway(http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{
			Findings: []gatewayapi.Finding{
				{
					Namespace: "crawl", Host: "shop.example", Principal: "default",
					Conclusion: gatewayapi.Down, Sign: "502", For: 40_000,
				},
				{
					Namespace: "crawl", Host: "news.example", Principal: "default",
					Conclusion: gatewayapi.UnknownPage,
					Page:       gatewayapi.Page{Title: "<i>", RuleText: "<b>Wait"},
				},
			},
			Waiting: []gatewayapi.Waiting{
				{Principal: "default", Host: "shop.example", Cause: gatewayapi.ForPause, Count: 8, Longest: 12_000},
			},
		})
		if err == nil {
			resp.Body.Close()
		}
	}, time.Second, x.Context().Done())

	forbidden := gatewayapi.Ending{Result: gatewayapi.Banned, Status: 403}
	x.remember(gatewayapi.RecentRequest{
		Principal: "default", Method: "GET", Host: "shop.example", Path: "/admin", Ending: forbidden,
		Tries: []gatewayapi.RecentTry{{Proxy: "crawl/a", Ending: forbidden, Verdict: "forbidden"}},
	})

	x.open(nil)
	const sentence = "has been down for 40 s (502); the crawl stands still: 8 requests have waited up to 12 s for a cooldown to end"
	x.shows("/sites/shop.example", "shop.example "+sentence,
		"rejected tries: 7 with <b>; 2 test requests", "GET /admin Forbidden 403")
	x.shows("/sites", sentence)
	x.shows("/sites/news.example", `the title "<i>"`, "epx create site news.example --banned-text '<b>Wait'")
}

func TestSite_ShowsSecondTriesAndBrokenBodies(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "192.0.2.1")
	x.carry(gatewayapi.Usage{
		Principal: "default", Proxy: "crawl/a", Target: "shop.example",
		Connections: 8, Failures: 8, Results: gatewayapi.Results{Tries: 16},
	})

	broken := gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeIncomplete}
	x.remember(gatewayapi.RecentRequest{
		Principal: "default", Method: "GET", Host: "shop.example", Path: "/shoes", Ending: broken,
		Tries: []gatewayapi.RecentTry{
			{Proxy: "crawl/a", Result: gatewayapi.Failed, Error: gatewayapi.CodeOvertaken},
			{Proxy: "crawl/a", Ending: broken, Kind: gatewayapi.SecondTry},
		},
	})

	x.open(nil)
	x.shows("/sites/shop.example", "100% failed", "2.00 tries a request",
		"GET /shoes Failed the body broke off a another try was quicker a the body broke off second try")
	x.shows("/sites", "8 – 100% 0% 2.00")
}

func TestSites_ShowSectionsPlatformsShortTimeoutsAndGivenUpHosts(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "")
	x.post(gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{{
		Namespace: "crawl", Site: site.SectionKey("shop.example", "/<b>"), Host: "shop.example",
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		Lines:  []gatewayapi.Line{{Principal: "default", Waiting: 3, Inspected: true}},
	}, {
		Namespace: "crawl", Site: site.PlatformKey(site.Shopify, "default"), Host: "store.example",
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		Lines:  []gatewayapi.Line{{Principal: "default", Waiting: 3, Inspected: true}},
	}}})

	go wait.Until(func() {
		resp, err := x.asGateway(http.MethodPost, gatewayapi.ReportPath,
			gatewayapi.Report{Findings: []gatewayapi.Finding{
				{
					Namespace: "crawl", Host: "dead.example", Principal: "default",
					Conclusion: gatewayapi.NeverServed, Hosts: 19,
				},
				{
					Namespace: "crawl", Host: "shop.example", Principal: "default",
					Conclusion: gatewayapi.ClientsLeave, Timeout: 10_000, EnoughConnections: 27,
				},
				{Namespace: "crawl", Host: "bank.example", Principal: "default", Conclusion: gatewayapi.NeedsSession},
				{
					Namespace: "crawl", Host: "store.example", Principal: "default",
					Conclusion: gatewayapi.Limits, Platform: site.Shopify, Hosts: 150,
				},
			}})
		if err == nil {
			resp.Body.Close()
		}
	}, time.Second, x.Context().Done())

	x.open(nil)
	x.shows("/sites", "19 hosts, such as dead.example, have served no page", "per exit, learned for /<b>")
	x.shows("/sites/shop.example", "Pace of /<b> in the namespace crawl Learned rate")
	x.shows("/sites", "Shopify (150 hosts, such as store.example) limits the rate for all of them together",
		"per exit, learned for Shopify")
	x.shows("/sites/store.example", "Pace of Shopify in the namespace crawl Learned rate")
	x.shows("/sites/bank.example", "so use --session")
	x.shows("/sites/shop.example", "so use at most 27 connections")
}

func TestSite_CountsNoPausedExitAsUsableAndNamesListedOnesByAddress(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	listed := func(p *fleet.Proxy) { p.Source = "list" }
	x.put("a", "192.0.2.1", listed)
	banned := x.put("b", "192.0.2.2", listed)
	x.put("c", "192.0.2.3", listed)
	x.ban(banned, "shop.example")

	report := gatewayapi.Report{Findings: []gatewayapi.Finding{
		{Namespace: "crawl", Host: "shop.example", Principal: "default", Conclusion: gatewayapi.Testing, Exits: 2},
	}}
	x.remember()
	x.inCooldown("shop.example", gatewayapi.SkipsPaused, "crawl/a")

	go wait.Until(func() {
		if resp, err := x.asGateway(http.MethodPost, gatewayapi.ReportPath, report); err == nil {
			resp.Body.Close()
		}
	}, time.Second, x.Context().Done())

	x.open(nil)
	x.shows("/sites/shop.example", "has blocked 2 exits", "Usable exits 1 of 3",
		"shop.example b.proxies.test:3128 192.0.2.2 Banned")
}

func TestUnban_SaysWhichCooldownsRemain(t *testing.T) {
	x := newRig(t)
	a := x.put("a", "192.0.2.1")
	x.put("b", "192.0.2.2")
	x.ban(a, "shop.example")
	x.ban(a, "")
	x.open(nil)

	for path, want := range map[string]string{
		"/sites/shop.example/unban": "but shop.example can use 1 of 2 exits: 1 exit is in cooldown for all sites.",
		"/proxies/crawl/a/clear":    "It remains in cooldown for all sites.",
	} {
		if got := x.act(http.StatusOK, path, "target=shop.example"); !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want it to end with %q", path, got, want)
		}
	}
}
