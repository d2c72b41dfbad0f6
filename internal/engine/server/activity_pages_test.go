package server

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func pagesFrom(host, principal string, pages int64) gatewayapi.Report {
	row := gatewayapi.Usage{
		Proxy: "ns/near", Principal: principal, Target: host, Connections: pages,
		Results: gatewayapi.Results{OK: pages, Tries: pages},
	}
	return gatewayapi.Report{Usage: []gatewayapi.Usage{row}}
}

func TestFindings_ASiteIsNotDownWhileItServesPages(t *testing.T) {
	found := func(conclusion string, seconds float64) []client.SiteFinding {
		return []client.SiteFinding{
			{Namespace: "ns", Target: "news.example", Conclusion: conclusion, Seconds: seconds, PausedExits: 2},
		}
	}
	for name, c := range map[string]struct {
		principal string
		pageAge   time.Duration
		exits     int
		want      []client.SiteFinding
	}{
		"another gateway gets pages":       {"a", time.Second, 2, found("failing", 300)},
		"the finding is stale":             {"a", time.Second, 0, nil},
		"the pages have stopped again":     {"a", 100 * time.Second, 2, found("down", 100)},
		"the last page was reported late":  {"a", 299 * time.Second, 2, found("down", 300)},
		"the page came before the outage":  {"a", time.Hour, 2, found("down", 300)},
		"the page is of another principal": {"b", time.Second, 2, found("down", 300)},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPacedFixture(t)
			f.reportAs(t, "h", pagesFrom("news.example", c.principal, 1))
			f.clock.Step(c.pageAge)
			down := gatewayapi.Finding{
				Namespace: "ns", Host: "news.example", Principal: "a",
				Conclusion: gatewayapi.Down, For: 300_000, Exits: c.exits,
			}
			f.reportAs(t, "g", gatewayapi.Report{Findings: []gatewayapi.Finding{down}})

			status, err := f.clientOf(t, "a").SiteStatus(t.Context())
			rows := f.activityOf(t, "a", client.ActivityQuery{}).Rows
			if err != nil || !slices.Equal(status.Findings, c.want) ||
				len(rows) != 1 || !slices.Equal(rows[0].Findings, c.want) {
				t.Errorf("got %+v, %+v and %v, want %+v", status.Findings, rows, err, c.want)
			}
		})
	}
}

func TestFindings_AHostThatServesPagesIsNotDownWithItsSite(t *testing.T) {
	f := newPacedFixture(t)
	report := pagesFrom("cdn.example", "a", 1)
	report.Findings = []gatewayapi.Finding{
		{Namespace: "ns", Host: "shop.example", Principal: "a", Conclusion: gatewayapi.Down, For: 40_000},
	}
	f.reportAs(t, "g", report)

	rows := f.activityOf(t, "a", client.ActivityQuery{}).Rows
	if len(rows) != 2 || rows[0].Findings != nil || len(rows[1].Findings) != 1 {
		t.Errorf("got %+v", rows)
	}
}

func TestFindings_CarryTheStatedEndAndTheLogin(t *testing.T) {
	f := newPacedFixture(t)
	limit := func(host, sign string, lasted, endsIn gatewayapi.Millis, login bool) gatewayapi.Finding {
		return gatewayapi.Finding{
			Namespace: "ns", Host: host, Principal: "a", Conclusion: gatewayapi.Limits,
			Sign: sign, For: lasted, EndsIn: endsIn, Login: login,
		}
	}
	f.reportAs(t, "g", gatewayapi.Report{Findings: []gatewayapi.Finding{
		limit("shop.example", "503", 90_000, 0, false),
		limit("news.example", "429", 0, math.MaxInt64, false),
		limit("past.example", "429", 0, math.MinInt64, false),
	}})

	f.reportAs(t, "h", gatewayapi.Report{Findings: []gatewayapi.Finding{
		limit("shop.example", "429", 5000, 60_000, false),
		limit("shop.example", "403", 5000, 1000, true),
	}})

	f.clock.Step(10 * time.Second)
	want := []client.SiteFinding{
		{
			Namespace: "ns", Target: "news.example", Conclusion: "limits",
			Sign: "429", EndsInSeconds: maxReportedSpan.Duration().Seconds() - 10,
		},
		{Namespace: "ns", Target: "past.example", Conclusion: "limits", Sign: "429"},
		{
			Namespace: "ns", Target: "shop.example", Conclusion: "limits",
			Sign: "403", Seconds: 5, Login: true, Site: "shop",
		},
		{
			Namespace: "ns", Target: "shop.example", Conclusion: "limits",
			Sign: "429", Seconds: 90, EndsInSeconds: 50, Site: "shop",
		},
	}

	got, err := f.clientOf(t, "a").SiteStatus(t.Context())
	if diff := cmp.Diff(want, got.Findings); diff != "" || err != nil {
		t.Error(diff, err)
	}
	// The fixture checks the response against the contract.
	f.raw(t, []byte(strings.Replace(call("GET /v1/status", ""), testToken, "a", 1)))
}

func TestActivity_RemembersPagesBeyondItsWindow(t *testing.T) {
	f := newPacedFixture(t)
	f.reportAs(t, "g", pagesFrom("news.example", "a", 20))
	served := f.clock.Now()
	f.clock.Step(time.Minute)
	ban := usage.Recent{Bans: 1}
	f.server.o.Activity.Add(&usage.Traffic{Principal: "a", Host: "news.example", Proxy: "ns/near", Recent: ban})

	rows := f.activityOf(t, "a", client.ActivityQuery{}).Rows
	if len(rows) != 1 || rows[0].PagesPerBan != 20 || rows[0].LastPageAt.Sub(served).Abs() >= time.Second {
		t.Errorf("got %+v", rows)
	}
	// The fixture checks the response against the contract.
	f.raw(t, []byte(strings.Replace(call("GET /v1/activity", ""), testToken, "a", 1)))
}
