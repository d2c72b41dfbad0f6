package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

func TestStatus_ShowsTheBusiestSiteAfterABroadCrawl(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC))
	traffic := usage.New(clock)
	var scheduler pace.Scheduler
	serveAPI(t, clock, func(o *server.Options) {
		o.Usage = traffic
		o.Pace = &scheduler
		o.Fleet.Apply(&fleet.Proxy{Key: types.NamespacedName{Namespace: "default", Name: "p"}})
	})

	crawl := func(host string, totals usage.Totals) {
		traffic.Add("default", "default/p", host, totals)
		scheduler.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
			Namespace: "default", Site: host, Host: host,
			Lines:  []gatewayapi.Line{{Principal: "default", Inspected: true}},
			Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		}, clock.Now())
	}
	for i := range 1000 {
		crawl(fmt.Sprintf("site%d.example", i), usage.Totals{Connections: 1})
	}

	crawl("zoo.example", usage.Totals{Connections: 500, Results: usage.Results{OK: 300, Banned: 200}})
	got, notes, _ := epx("status")
	for _, want := range []string{
		"Last hour   1500 requests", "WAITING\nzoo.example",
		"zoo.example has blocked 200 of 500 recent requests",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s%s", want, got, notes)
		}
	}
}

func TestTopStatusAndRequests_SayWhatTheSitesDo(t *testing.T) {
	serveReport(t, gatewayapi.Report{
		Usage: []gatewayapi.Usage{{
			Proxy: "default/p", Principal: "default", Target: "shop.example",
			Connections: 50, Forbidden: 10, Controls: 3,
			Results:    gatewayapi.Results{OK: 40, Banned: 10, Tries: 63, BlockedTries: 20},
			Rejections: map[string]int64{"403": 20},
		}},
		Findings: []gatewayapi.Finding{
			{
				Namespace: "default", Host: "shop.example", Principal: "default",
				Conclusion: gatewayapi.Forbids, Sign: "403",
			},
			{
				Namespace: "default", Host: "news.example", Principal: "default",
				Conclusion: gatewayapi.Down, Sign: "\x1b[2J", For: 40_000,
			},
		},
		Waiting: []gatewayapi.Waiting{
			{Principal: "default", Host: "news.example", Cause: gatewayapi.ForPause, Count: 8, Longest: 12_000},
		},
	})

	const (
		down     = `has been down for 40 s \( \[2J\); 8 requests have waited up to 12 s for a cooldown to end\n`
		forbids  = `forbids some URLs \(403\) through exits that work; 20% of the requests are for forbidden URLs\n`
		evidence = ` +rejected tries: 20 with 403; 3 test requests\n`
	)
	wantOutputs(t, map[string][]string{
		"top": {
			`shop.example +40.0 +0 +0% .*\n  ` + forbids + evidence,
			`news.example +0 +0 +- +- +- +- +- +8 .*\n  ` + down,
		},
		"status": {
			`Sites:\n  shop.example ` + forbids + evidence + `\nNeeds attention:\n(.*\n)*  news.example ` + down,
		},
		"status -o json": {`"conclusion": "down"`, `"cause": "pause"`},
		"requests":       {`Sites:\n  news.example ` + down + `\z`},
	})
}

func TestStatus_NamesUnusualProxiesWithoutAskingForAttention(t *testing.T) {
	findings := []gatewayapi.ProxyFinding{
		{Proxy: "default/p", Trait: gatewayapi.Rotating}, {Proxy: "default/q", Trait: gatewayapi.Forging},
		{Proxy: "default/r", Trait: gatewayapi.Flaky},
	}
	for _, name := range []string{"p", "q", "r", "s", "t"} {
		findings = append(findings, gatewayapi.ProxyFinding{Proxy: "default/" + name, Trait: gatewayapi.Slow})
	}

	serveReport(t, gatewayapi.Report{ProxyFindings: findings})
	const want = `
Proxies:
  1 proxy forges certificates: q.example:80 (q)
  1 proxy is flaky: r.example:80 (r)
  5 proxies are slow: p.example:80 (p), q.example:80 (q), r.example:80 (r) and 2 more
  1 proxy rotates: p.example:80 (p); the gateway treats each connection as an exit, and --rotating states this from the start
`
	wantOutputs(t, map[string][]string{
		"status":                  {regexp.QuoteMeta(want)},
		"status -o json":          {`"trait": "slow"`, `"problems": \[\]`},
		"status -o json -n other": {`"proxyFindings": \[\]`},
	})
}

func TestTopStatusAndUsage_CountBrokenBodiesAsFailed(t *testing.T) {
	serveReport(t, gatewayapi.Report{Usage: []gatewayapi.Usage{{
		Proxy: "default/p", Principal: "default", Target: "shop.example", Connections: 8, Failures: 8, BytesDown: 800,
		Results:    gatewayapi.Results{Tries: 32, BlockedTries: 8},
		Rejections: map[string]int64{"403": 8}, UnmirroredRefusals: 8,
	}}})

	wantOutputs(t, map[string][]string{
		"top": {
			`shop.example +0 +8 +25% +0% +4.00 +- .*\n  25% of the tries .*no page reaches its client whole \(.*why\)\n`,
		},
		"status":                   {`8 requests \(8 failed\)`, `0 completed requests: 0 ok`},
		"usage --since 2020-01-02": {`LATENCY +FAILED\nshop.example +8 +0 +0.0% +800B .* 25.0% +- +8\n`},
	})
}

func pagesFrom(host string) gatewayapi.Usage {
	return gatewayapi.Usage{
		Proxy: "default/p", Principal: "default", Target: host, Connections: 3,
		Results: gatewayapi.Results{OK: 3, Tries: 3},
	}
}

func TestTopAndStatus_SumUpTheHopelessHostsOfABroadCrawl(t *testing.T) {
	r := gatewayapi.Report{
		Findings: []gatewayapi.Finding{{
			Namespace: "default", Host: "dead0.example", Principal: "default",
			Conclusion: gatewayapi.NeverServed, Hosts: 20,
		}},
		Blocked: []gatewayapi.BlockedGroup{
			{Namespace: "default", Group: "proxy/p", Host: "earlier.example", Principal: "default", NextTrial: 60_000},
		},
	}

	for i := range 20 {
		dead := fmt.Sprintf("dead%d.example", i)
		r.Usage = append(r.Usage, pagesFrom(fmt.Sprintf("good%d.example", i)), gatewayapi.Usage{
			Proxy: "default/p", Principal: "default", Target: dead, Connections: 12,
			Results: gatewayapi.Results{RateLimited: 12, Tries: 40, BlockedTries: 40},
		})

		r.Findings = append(r.Findings, gatewayapi.Finding{
			Namespace: "default", Host: dead, Principal: "default", Conclusion: gatewayapi.Limits,
		})
		r.Waiting = append(r.Waiting, gatewayapi.Waiting{
			Principal: "default", Host: dead, Cause: gatewayapi.ForPause, Count: 1, Longest: 6000,
		})
	}

	serveReport(t, r)
	const line = `20 hosts, such as dead0.example, have served no page, so the gateway gave up on them after a few tries.\n`
	wantOutputs(t, map[string][]string{
		"status":         {`tries were blocked\n\n` + line + `\z`},
		"status -o json": {`"problems": \[\]`, `"hosts": 20`, `"neverServed": true`},
		"top":            {`dead7.example .*\n  has served no page\n`, line},
	})
}

func TestTopAndStatus_NameSectionsAndShortTimeouts(t *testing.T) {
	serveReport(t, gatewayapi.Report{
		Usage: []gatewayapi.Usage{pagesFrom("shop.example")},
		Findings: []gatewayapi.Finding{
			{
				Namespace: "default", Host: "shop.example", Principal: "default",
				Conclusion: gatewayapi.Limits, Sign: "429", Section: "/search",
			},
			{
				Namespace: "default", Host: "news.example", Principal: "default", Conclusion: gatewayapi.ClientsLeave,
				Timeout: 9980, EnoughTimeout: 24_100, EnoughConnections: 27,
			},
		},
	}, func(o *server.Options) {
		o.Pace = &pace.Scheduler{}
		o.Pace.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
			Namespace: "default", Site: site.SectionKey("shop.example", "/search"), Host: "shop.example",
			Lines:  []gatewayapi.Line{{Principal: "default", Waiting: 4, Inspected: true}},
			Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		}, o.Clock.Now())
	})

	const (
		section = `limits the rate for /search \(429\); paced at a learned 0.87/s per exit for /search \(4 queued\)`
		timeout = `has a queue that outlasts the clients' timeout of about 10 s, so raise the timeout to 25 s or use at most 27 connections`
	)
	wantOutputs(t, map[string][]string{
		"status": {
			`shop.example/search .* 0.87/s +4 `, `Sites:\n  shop.example ` + section,
			`Needs attention:\n  news.example ` + timeout,
		},
		"top": {`shop.example [^~\n]*\n  ` + section, timeout},
	})
}

func TestTopAndStatus_NameMovedAndMissingSessionsWithoutAskingForAttention(t *testing.T) {
	tunnels := func(host string, moves map[gatewayapi.MoveCause]int64) gatewayapi.Usage {
		return gatewayapi.Usage{
			Proxy: "default/p", Principal: "default", Target: host, Connections: 3, SessionMoves: moves,
		}
	}

	blocked := pagesFrom("bank.example")
	blocked.Results = gatewayapi.Results{OK: 3, Tries: 4, BlockedTries: 1}
	serveReport(t, gatewayapi.Report{
		Usage: []gatewayapi.Usage{
			tunnels("shop.example", map[gatewayapi.MoveCause]int64{
				gatewayapi.MovedBroken: 1, gatewayapi.MovedCooldown: 2,
			}),
			tunnels("news.example", map[gatewayapi.MoveCause]int64{gatewayapi.MovedGone: 1}),
			blocked,
		},
		Findings: []gatewayapi.Finding{
			{Namespace: "default", Host: "bank.example", Principal: "default", Conclusion: gatewayapi.NeedsSession},
			{Namespace: "default", Host: "mail.example", Principal: "default", Conclusion: gatewayapi.SplitLogin},
		},
	})

	const (
		several = `sessions have moved to another exit 3 times \(2 cooldown, 1 broken\), which can end their logins\n`
		one     = `a session has moved to another exit \(gone\), which can end its login\n`
		split   = `a login has reached several gateway replicas .* --session`
		missing = `25% of the tries are blocked.*; a browser's cookie has gone through several exits, .* --session \(or session=ID in the user name\)\n`
	)
	wantOutputs(t, map[string][]string{
		"status": {
			`  shop.example: ` + several, `  news.example: ` + one,
			`  bank.example: ` + missing, `  mail.example: ` + split,
		},
		"top":            {several, one, `--session`},
		"status -o json": {`"problems": \[\]`, `"cooldown": 2`},
	})

	if out, notes, code := epx("status --check"); code != 0 {
		t.Errorf("epx status --check exits with %d:\n%s%s", code, out, notes)
	}
}

func TestStatus_WarnsOfMisjudgedPages(t *testing.T) {
	unknown := func(host string, page gatewayapi.Page) gatewayapi.Finding {
		return gatewayapi.Finding{
			Namespace: "default", Host: host, Principal: "default", Conclusion: gatewayapi.UnknownPage,
			Sign: "200", For: 40_000, Responses: 90, Page: page,
		}
	}
	serveReport(t, gatewayapi.Report{Findings: []gatewayapi.Finding{
		unknown("a.example", gatewayapi.Page{Title: "Hold on", RuleText: "<title>Hold on</title>"}),
		unknown("b.example", gatewayapi.Page{Title: "\x1b[2J\nhttp://x.example", RuleText: "a'; echo '"}),
		unknown("intranet", gatewayapi.Page{Redirect: true, RuleText: "/verify"}),
		{
			Namespace: "default", Host: "d.example", Principal: "default",
			Conclusion: gatewayapi.RuleMatchesAll, Sign: "rules[0]", Responses: 12,
		},
		{Namespace: "default", Host: "d.example", Principal: "default", Conclusion: gatewayapi.Bans, Sign: "rules[0]"},
	}})

	wantOutputs(t, map[string][]string{"status": {
		`Needs attention:\n  a.example probably sends a block .* were the same page \(200\); epx status shows the remedy under Sites\n`,
		`Sites:\n  a.example probably sends a block .*: 90 responses in the last 40 s were the same page with the title "Hold on"`,
		`epx create site a.example --banned-text '<title>Hold on</title>' --namespace default\n`,
		`title "\[2J http://x.example".*\n.*\n +epx create site b.example --expect TEXT`,
		`epx create site intranet --host intranet --banned-header 'Location:/verify'`,
		`d.example has served no page, and the likely cause is rules\[0\] of its Site, which has rejected all 12 responses in the last 1 s\n`,
	}})
}

func TestStatus_ShowsTheTrafficOfProbes(t *testing.T) {
	isolate(t)
	price, _ := money.Parse("4")
	serveAPI(t, clocktesting.NewFakeClock(time.Now())).AddProbe(&fleet.Proxy{Price: money.Price{PerGB: price}},
		money.Traffic{Bytes: 25e6})
	wantOutputs(t, map[string][]string{
		"status":         {`Probes      25.0 MB in the last day, at a cost of 0.1\n`},
		"status -o json": {`"probes": {\s+"since": .*\s+"bytes": 25000000,\s+"cost": "0.1"`},
	})
}

func TestStatus_NamesTheOutageOfAListAndOfAllProxies(t *testing.T) {
	isolate(t)
	var proxies *fleet.Store
	serveAPI(t, clocktesting.NewFakeClock(time.Now()), func(o *server.Options) { proxies = o.Fleet })
	set := func(name string, health fleet.Health) {
		key := types.NamespacedName{Namespace: "default", Name: name}
		proxies.Apply(&fleet.Proxy{
			Key: key, UID: name, Source: name[:1], HasNoStatus: true, Provisioned: true,
			Endpoint: fleet.Endpoint{Scheme: "http", Host: name + ".example", Port: 80},
		})
		proxies.SetVerdict(key, fleet.Verdict{Subject: proxies.Get(key).Subject(), Health: health, Message: "refused"})
	}
	set("a2", fleet.Healthy)
	set("b1", fleet.Healthy)

	for _, step := range []struct{ dies, want string }{
		{"a1", `1 proxy is unhealthy`}, // It is half of its list.
		{"a2", `no proxy of the list a is available; one has failed like this: refused\n  2 proxies are unhealthy`},
		{"b1", `no proxy is available; .*\n  no proxy of the list a `},
	} {
		set(step.dies, fleet.Unhealthy)
		wantOutputs(t, map[string][]string{"status": {`Needs attention:\n  ` + step.want}})
	}
}
