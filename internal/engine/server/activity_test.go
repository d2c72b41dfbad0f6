package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (f *fixture) reportUsage(t *testing.T, rows ...gatewayapi.Usage) {
	t.Helper()
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{Usage: rows})
}

func (f *fixture) clientOf(t *testing.T, token string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{
		BaseURL: "http://" + f.addr, Token: token, RequestTimeout: eventually.DefaultLimit,
		HTTPClient: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// activityOf returns what the principal with that token sees.
func (f *fixture) activityOf(t *testing.T, token string, q client.ActivityQuery) client.Activity {
	t.Helper()
	activity, err := f.clientOf(t, token).Activity(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return activity
}

func requestsByKey(a client.Activity) string {
	var rows []string
	for _, r := range a.Rows {
		rows = append(rows, fmt.Sprint(r.Key, "=", r.Requests))
	}
	return strings.Join(rows, " ")
}

func TestActivity_SumsUpWhatGatewaysReport(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", "192.0.2.1"), func(p *fleet.Proxy) { p.Price.PerHour = money.Unit })
	f.put("acme", func(p *fleet.Proxy) { p.Tier, p.Rotating = 1, &rotating.Spec{} })
	f.server.o.Archive.SetFleet(f.fleet.Select("", nil))
	f.reportUsage(t,
		gatewayapi.Usage{
			Proxy: "ns/a", Group: "ns/pool/own", Principal: "a", Target: "shop.example",
			Connections: 30, Latency: 2000, BytesDown: 7,
			Results:          gatewayapi.Results{OK: 28, Banned: 2, Tries: 50, BlockedTries: 22},
			RateLimitedTries: 6, Rule: "rules[0]",
			OfProxy: gatewayapi.Tries{Connections: 33, Failures: 3},
		},
		gatewayapi.Usage{
			Proxy: "ns/acme", Group: "ns/proxy/acme", Principal: "b", Target: "shop.example",
			Connections: 10, Latency: 2000, Cost: money.Unit / 100,
			Results: gatewayapi.Results{OK: 10, Tries: 10}, OfProxy: gatewayapi.Tries{Connections: 10},
		},
		gatewayapi.Usage{
			Principal: "a", Target: "shop.example", Connections: 5, Failures: 5,
		},
		gatewayapi.Usage{Proxy: "ns/a", Group: "ns/pool/own", Principal: "a", Target: "news.example", Connections: 10},
	)
	f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns",
		`{"proxy":"ns/a","result":"banned","target":"shop.example"}`)
	f.clock.Step(9500 * time.Millisecond)

	want := []client.ActivityRow{{
		// The vendor costs 0.01 in ten seconds, and the site has three quarters of the pool's requests.
		Key: "shop.example", Requests: 45, Failures: 5, PerSecond: 3.8,
		BytesDown: 7, CostPerHour: "4.35", ExitsInCooldown: 1,
		BannedGroups: []string{"ns/pool/own"}, LastPageAt: f.clock.Now().Add(-9500 * time.Millisecond),
		LastPages: &client.GroupActivity{Group: "ns/proxy/acme", Tier: 1, Rotating: true, Requests: 10},
		Inspected: &client.InspectedActivity{
			OK: 38, Banned: 2, Tries: 60, BannedShare: 0.2667, RateLimitedShare: 0.1,
			TriesPerRequest: 1.5, LatencyMillis: 100, Rule: "rules[0]",
		},
		Groups: []client.GroupActivity{
			{Group: "ns/pool/own", Requests: 30},
			{Group: "ns/proxy/acme", Tier: 1, Rotating: true, Requests: 10},
		},
	}, {
		Key: "news.example", Requests: 10, PerSecond: 1, CostPerHour: "0.25", OnlyProxy: "ns/a",
		Groups: []client.GroupActivity{{Group: "ns/pool/own", Requests: 10}},
	}}
	if diff := cmp.Diff(want, f.activityOf(t, testToken, client.ActivityQuery{}).Rows); diff != "" {
		t.Error(diff)
	}
	if a := f.activityOf(t, testToken, client.ActivityQuery{Limit: 1}); len(a.Rows) != 1 ||
		a.Omitted != 1 || a.Total.Requests != 55 || a.WindowSeconds != 10 {
		t.Errorf("with a limit: %+v", a)
	}
	exits := f.activityOf(t, testToken, client.ActivityQuery{By: client.ActivityByExit, Site: "shop.example"})
	if got := requestsByKey(exits); got != "ns/a=33 ns/acme=10 (none)=5" ||
		exits.Rows[0].CooldownUntil.IsZero() || !exits.Rows[1].CooldownUntil.IsZero() {
		t.Errorf("the site's exits: %+v", exits.Rows)
	}
	if got := requestsByKey(f.activityOf(t, testToken,
		client.ActivityQuery{By: client.ActivityByPrincipal})); got != "a=45 b=10" {
		t.Errorf("the principals: %s", got)
	}
	f.clock.Step(23 * time.Second)
	if got := requestsByKey(f.activityOf(t, testToken, client.ActivityQuery{})); got != "" {
		t.Errorf("after 32 seconds: %s", got)
	}
	if got := requestsByKey(f.activityOf(t, testToken, client.ActivityQuery{
		By: client.ActivityByExit, Site: "shop.example",
	})); got != "ns/a=0" {
		t.Errorf("the exits in cooldown: %s", got)
	}
}

func TestActivity_TheLatencyIncludesFailedRequests(t *testing.T) {
	f := newFixture(t, withGateways)
	failures := gatewayapi.Usage{
		Principal: "a", Target: "down.example", Connections: 1, Failures: 1,
		InspectedFailures: 1, FailureLatency: 9700,
	}
	mixed := failures
	mixed.Target = "slow.example"
	mixed.Connections = 4
	mixed.Results = gatewayapi.Results{OK: 3, Tries: 3}
	mixed.Latency = 300
	f.reportUsage(t, failures, mixed)

	for site, want := range map[string]int64{"down.example": 9700, "slow.example": 2500} {
		if got := f.activityOf(t, testToken, client.ActivityQuery{Site: site}).Total.Inspected; got == nil ||
			got.LatencyMillis != want {
			t.Errorf("%s has %+v, want a latency of %d ms", site, got, want)
		}
	}
}

func TestActivityAndRequests_GiveTheAddressOfAListedProxyOnlyToThoseWhoSeeIt(t *testing.T) {
	f := newFixture(t, withGateways, func(o *Options) {
		o.Tokens = tokens{"token-of-team": {Name: "team", Namespaces: []string{"other"}}}
	})
	f.server.gateways.recent.timeout = time.Minute
	f.put("list-1a", func(p *fleet.Proxy) {
		p.Source = "list"
		p.Endpoint = fleet.Endpoint{Scheme: "http", Host: "192.0.2.1", Port: 80}
	})

	f.reportUsage(t, gatewayapi.Usage{Proxy: "ns/list-1a", Principal: "team", Target: "shop.example", Connections: 1})
	page := pageOf("team", "/1", 0)
	page.Tries = []gatewayapi.RecentTry{{Proxy: "ns/list-1a", Ending: page.Ending}}
	f.scriptedGateway(t, "a", having(page))

	for token, want := range map[string]string{testToken: "192.0.2.1:80", "token-of-team": ""} {
		row := f.activityOf(t, token, client.ActivityQuery{By: client.ActivityByExit}).Rows[0]
		try := f.wantPaths(t, token, "", "/1").Requests[0].Tries[0]
		if row.Address != want || try.Address != want {
			t.Errorf("the addresses are %q and %q, want %q", row.Address, try.Address, want)
		}
	}
}

func TestActivity_ListsStalledSitesOnlyToTheirPrincipal(t *testing.T) {
	f := newPacedFixture(t)
	f.askForTurns(t, "ns", "news.example", map[string]int{"b": 4})
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{
		Usage: []gatewayapi.Usage{{Proxy: "ns/near", Principal: "a", Target: "cdn.example", Connections: 2}},
		Blocked: []gatewayapi.BlockedGroup{
			{Namespace: "ns", Group: "proxy/near", Host: "shop.example", Principal: "a"},
		},
	})

	f.server.o.Activity.Add(&usage.Traffic{
		Principal: "b", Host: "banned.example",
		Bans: 1,
	})

	for principal, want := range map[string]string{
		"a":        "cdn.example=2 shop.example=0",
		"b":        "news.example=0 banned.example=0",
		"observer": "news.example=0 cdn.example=2 banned.example=0 shop.example=0",
		"blind":    "",
	} {
		if got := requestsByKey(f.activityOf(t, principal, client.ActivityQuery{})); got != want {
			t.Errorf("%s sees %q, want %q", principal, got, want)
		}
	}

	if a := f.activityOf(t, "blind", client.ActivityQuery{By: client.ActivityByExit}); len(a.Rows) > 0 ||
		a.Total.Requests > 0 {
		t.Errorf("the exits of others: %+v", a)
	}
	if row := f.activityOf(t, "a", client.ActivityQuery{Site: "cdn.example"}).Rows; len(row) != 1 ||
		len(row[0].BlockedGroups) != 1 {
		t.Errorf("another host of the Site that blocks a group: %+v", row)
	}
	if pacing := f.activityOf(t, "b", client.ActivityQuery{}).Rows[0].Pacing; len(pacing) != 1 ||
		pacing[0].Waiting != 4 || pacing[0].LearnedPerExit == "" {
		t.Errorf("the queue: %+v", pacing)
	}

	for _, want := range []string{"banned.example=0", ""} {
		f.clock.Step(3 * time.Minute)
		if got := requestsByKey(f.activityOf(t, "b", client.ActivityQuery{Site: "banned.example"})); got != want {
			t.Errorf("after a ban: %q, want %q", got, want)
		}
	}
}

func TestActivity_ABroadCrawlLeavesRoomForOthers(t *testing.T) {
	f := newPacedFixture(t)
	add := func(principal, host, proxy string) {
		one := usage.Recent{Connections: 1}
		f.server.o.Activity.Add(&usage.Traffic{
			Principal: principal, Host: host, Proxy: proxy, Group: proxy, Recent: one,
			OfProxy: gatewayapi.Tries{Connections: 1},
		})
	}

	const hosts = 30_000
	for i := range hosts {
		add("a", fmt.Sprint("site", i), fmt.Sprint("ns/proxy", i))
	}
	add("b", "shop.example", "ns/near")

	for _, by := range []client.ActivityBy{client.ActivityBySite, client.ActivityByExit} {
		if a := f.activityOf(t, "a", client.ActivityQuery{By: by, Limit: 1}); a.Rows[0].Key != gatewayapi.Other ||
			a.Omitted > 20_000 || a.Total.Requests != hosts {
			t.Errorf("the broad crawl by %s: %+v", by, a)
		}
		if a := f.activityOf(t, "b", client.ActivityQuery{By: by, Site: "shop.example"}); a.Total.Requests != 1 {
			t.Errorf("the other crawl by %s: %+v", by, a)
		}
	}
}

func TestActivity_RejectsInvalidParameters(t *testing.T) {
	f := newFixture(t)
	for query, want := range map[string]string{
		"by=proxy": "by must be site, exit or principal",
		"site=":    "site must be a host name", "site=a%1Bb": "site must be a host name",
		"limit=1001": "limit must be", "continue=x": "unknown query parameter",
	} {
		if a := f.want(t, http.StatusBadRequest, http.MethodGet,
			"/v1/activity?"+query, ""); !strings.Contains(a.text, want) {
			t.Errorf("%s: %s", query, a.text)
		}
	}
}

// Every site is inspected and has traffic in each part of the window, and 100 exits are each in
// cooldown for ten of them.
func TestActivity_OfTenThousandSites(t *testing.T) {
	const sites, exits = 10_000, 100
	f := newFixture(t)
	host := func(i int) string { return fmt.Sprintf("www.site%d.example", i) }
	for i := range exits {
		f.put(fmt.Sprint("own-", i), member("own", fmt.Sprint("192.0.2.", i)), func(p *fleet.Proxy) {
			p.Price.PerHour = money.Unit
		})
		for j := range 10 {
			f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns",
				fmt.Sprintf(`{"proxy":"ns/own-%d","result":"banned","target":%q}`, i, host(i*10+j)))
		}
	}

	f.server.o.Archive.SetFleet(f.fleet.Select("", nil))
	for step := range 4 {
		f.clock.Step(8 * time.Second)
		for i := range sites {
			n := int64(1 + i%97)
			f.server.gateways.countActivity(&gatewayapi.Usage{
				Proxy: fmt.Sprint("ns/own-", (i+step)%exits), Group: "ns/pool/own", Principal: "a", Target: host(i),
				OfProxy: gatewayapi.Tries{Connections: n},
			},
				usage.Figures{
					Connections: n, Results: usage.Results{OK: n, Tries: n + 1, BlockedTries: 1},
					TrafficCost: 1000,
				})
		}
	}

	for by, want := range map[client.ActivityBy]int{client.ActivityBySite: sites, client.ActivityByExit: exits} {
		began := time.Now()
		a := f.activityOf(t, testToken, client.ActivityQuery{By: by, Limit: maxLimit})
		timing.AtMost(t, "activity_by_"+string(by), time.Since(began), 300*time.Millisecond)
		if got := len(a.Rows) + a.Omitted; got != want {
			t.Errorf("by %s: %d rows, want %d", by, got, want)
		}
	}
}
