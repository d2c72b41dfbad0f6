package server

import (
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (f *fixture) rowSeenBy(t *testing.T, principal, host string) client.ActivityRow {
	t.Helper()
	var page struct {
		Activity       []client.ActivityRow
		Total          client.ActivityRow
		Count, Omitted int
		WindowSeconds  float64
	}
	f.callAs(t, principal, "GET /v1/activity?site="+host, "").into(t, &page)
	if len(page.Activity) != 1 {
		t.Fatalf("%s sees %+v for %s", principal, page.Activity, host)
	}
	return page.Activity[0]
}

func TestFindings_AboutCrawlersAreCheckedMergedAndPrivate(t *testing.T) {
	f := newPacedFixture(t)
	report := func(gateway, principal string, leaving bool, findings []gatewayapi.Finding) {
		for i := range findings {
			findings[i].Namespace = "ns"
			findings[i].Principal = principal
		}
		f.reportAs(t, gateway, gatewayapi.Report{Findings: findings, Leaving: leaving})
	}

	const shop = "shop.example"
	report("g", "a", false, []gatewayapi.Finding{
		{Host: "x.example", Conclusion: gatewayapi.NeverServed, Hosts: 3},
		{
			Host: shop, Conclusion: gatewayapi.ClientsLeave, Timeout: 10_000,
			EnoughTimeout: 25_000, EnoughConnections: -1,
		},
		{Host: shop, Conclusion: gatewayapi.Limits, Section: "/search"},
		{Host: shop, Conclusion: gatewayapi.Limits, Section: "search"},
		{Host: shop, Conclusion: gatewayapi.Limits, Section: "/search?key=1"},
		{Host: shop, Conclusion: gatewayapi.Limits, Section: "/" + strings.Repeat("x", maxSectionBytes)},
	})

	report("h", "a", false, []gatewayapi.Finding{
		{Host: "y.example", Conclusion: gatewayapi.NeverServed, Hosts: 7},
		{
			Host: shop, Conclusion: gatewayapi.ClientsLeave, Timeout: math.MaxInt64,
			EnoughTimeout: 30_000, EnoughConnections: 20,
		},
		{Host: "cdn.example", Conclusion: gatewayapi.Limits, Section: "/"},
	})

	report("i", "b", true, []gatewayapi.Finding{
		{Host: "z.example", Conclusion: gatewayapi.NeverServed, Hosts: math.MaxInt},
		{Host: shop, Conclusion: gatewayapi.Bans},
	})

	for principal, want := range map[string][]client.SiteFinding{
		"a": {
			{Namespace: "ns", Target: "x.example", Conclusion: "never_served", Hosts: 7},
			{Namespace: "ns", Target: "cdn.example", Site: "shop", Conclusion: "limits", Section: "/"},
			{
				Namespace: "ns", Target: shop, Site: "shop", Conclusion: "clients_leave",
				TimeoutSeconds: 10, EnoughTimeoutSeconds: 30, EnoughConnections: 20,
			},
			{Namespace: "ns", Target: shop, Site: "shop", Conclusion: "limits", Section: "/search"},
		},
		"b":     {{Namespace: "ns", Target: "z.example", Conclusion: "never_served", Hosts: maxReportedCount}},
		"blind": nil,
	} {
		var got statusView
		f.callAs(t, principal, "GET /v1/status", "").into(t, &got)
		if diff := cmp.Diff(want, got.Findings); diff != "" {
			t.Errorf("%s: %s", principal, diff)
		}
	}

	if got := f.rowSeenBy(t, "a", "cdn.example").Findings; len(got) != 1 {
		t.Errorf("a host has the findings of another host of its Site: %+v", got)
	}
}

func TestActivity_ABroadCrawlHidesNoOtherTrouble(t *testing.T) {
	f := newPacedFixture(t)
	r := gatewayapi.Report{Usage: []gatewayapi.Usage{
		{
			Proxy: "ns/near", Principal: "a", Target: "good.example",
			Connections: 5, Results: gatewayapi.Results{OK: 5, Tries: 5},
		},
		{Proxy: "ns/near", Principal: "a", Target: "many-urls.example", Connections: 500, Failures: 500},
		{Proxy: "ns/near", Principal: "b", Target: "shared.example", Connections: 1, Failures: 1},
	}}

	for _, principal := range []string{"a", "c"} {
		r.Findings = append(r.Findings, gatewayapi.Finding{
			Namespace: "ns", Host: "x.example", Principal: principal,
			Conclusion: gatewayapi.NeverServed, Hosts: 2,
		})
	}

	cases := []struct {
		principal, host          string
		waited                   gatewayapi.Millis
		neverServed, othersServe bool
	}{
		{"a", "dead.example", 6000, true, true},
		{"a", "good.example", 6000, false, false},
		{"a", "many-urls.example", 6000, false, true},
		{"a", "long-wait.example", 60_000, false, true},
		{"a", "shared.example", 6000, false, false},
		{"b", "narrow-crawl.example", 6000, false, false},
		{"c", "no-exit-at-all.example", 6000, false, false},
	}

	for _, c := range cases {
		r.Waiting = append(r.Waiting, gatewayapi.Waiting{
			Principal: c.principal, Host: c.host, Cause: gatewayapi.ForExit, Count: 1, Longest: c.waited,
		})
	}

	f.reportAs(t, "g", r)
	for _, c := range cases {
		if got := f.rowSeenBy(t, "observer", c.host); got.NeverServed != c.neverServed ||
			got.OthersServe != c.othersServe {
			t.Errorf("%s has neverServed %t and othersServe %t", c.host, got.NeverServed, got.OthersServe)
		}
	}

	if !f.rowSeenBy(t, "a", "shared.example").NeverServed {
		t.Error("a principal can tell that another principal asks for a host")
	}
}

func TestSections_HaveTheirOwnRateUntilTheirSiteIsUnbanned(t *testing.T) {
	f := newPacedFixture(t)
	for principal, section := range map[string]string{"a": "/search", "b": "/private"} {
		f.asGateway(t, http.MethodPost, gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{{
			Namespace: "ns", Site: site.SectionKey("shop.example", section), Host: "shop.example",
			Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
			Lines:  []gatewayapi.Line{{Principal: principal, Waiting: 3, Waited: 2000, Inspected: true}},
		}}})
	}

	sums := usage.PacingBySite(f.server.o.Pace.Statuses(f.clock.Now()), f.server.o.Sites.Index())
	if got := sums[types.NamespacedName{Namespace: "ns", Name: "shop"}]; len(sums) != 1 ||
		got.Waiting != 6 || got.Learned != 0 {
		t.Errorf("the Sites and their metrics have %+v", sums)
	}

	for _, step := range []struct{ unbanned, learned string }{{"news.example", "52/m"}, {"cdn.example", ""}} {
		f.callAs(t, "a", "DELETE /v1/targets/"+step.unbanned+"/cooldowns", "")
		want := map[string][]client.PacedTarget{
			"shop.example": {{
				Namespace: "ns", Site: "shop", Section: "/search",
				LearnedPerExit: step.learned, Waiting: 3, WaitSeconds: 2,
			}},
		}
		if diff := cmp.Diff(want, f.pacingSeenBy(t, "a")); diff != "" {
			t.Errorf("after the unban of %s: %s", step.unbanned, diff)
		}
	}
}
