package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestUsageRange_ReturnsWhatGatewaysReport(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", func(p *fleet.Proxy) { p.Pool = "own" })
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{Usage: []gatewayapi.Usage{
		{
			Proxy: "ns/b", Principal: "b", Target: "shop.example",
			Group: "ns/source/acme", Connections: 2, Cost: money.Unit / 8, Latency: 70,
		},
		{Proxy: "ns/a", Group: "ns/pool/own", Principal: "a", Target: "shop.example", Connections: 1},
	}})

	f.clock.Step(2 * time.Hour)
	const rest = `"bytesUp":0,"bytesDown":0,"failures":0,"bans":0`
	for query, want := range map[string]string{
		"by=site": `{"usage":[{"key":"shop.example","connections":3,` + rest +
			`,"latencyMillis":70,"cost":"0.125","trafficCost":"0.125","hourlyCost":"0"}],"count":1,`,
		"by=day":                     `{"usage":[{"key":"2030-01-02","connections":3,`,
		"by=group":                   `{"key":"ns/pool/own","connections":1,`,
		"by=group&site=shop.example": `{"key":"ns/source/acme","connections":2,`,
		"by=group&site=shop":         `{"usage":[],`,
		"by=principal&since=2000-01-01T00:00:00Z": `{"key":"b","connections":2,`,
		"since=2030-01-02T05:30:00%2B01:00":       `{"usage":[],"count":0,"since":"2030-01-02T04:00:00Z","until":"2030-01-02T05:04:05Z"}`,
		"until=2030-01-02T03:00:00Z":              `{"usage":[],`,
		"by=target&window=24h": `{"usage":[{"key":"shop.example","connections":3,` +
			rest + `}],"count":1}`,
	} {
		if a := f.want(t, http.StatusOK, http.MethodGet, "/v1/usage?"+query, ""); !strings.Contains(a.text, want) {
			t.Errorf("%s: %s", query, a.text)
		}
	}

	for query, want := range map[string]string{
		"since=7d":                            "since must be a time",
		"until=":                              "until must be a time",
		"by=site&window=1h":                   "window cannot be combined",
		"by=group&proxy=ns/a":                 "proxy cannot be combined",
		"by=proxy&since=2030-01-01T00:00:00Z": "by must be site, group, principal, day or hour",
		"since=2030-01-01T00:00:00Z&until=2030-01-01T00:00:00Z": "until must be later",
	} {
		if a := f.want(t, http.StatusBadRequest, http.MethodGet, "/v1/usage?"+query,
			""); !strings.Contains(a.text, want) {
			t.Errorf("%s: %s", query, a.text)
		}
	}
}

func TestUsageRange_OnlyAnObserverSeesOthersAndIdleCosts(t *testing.T) {
	for want, f := range map[string]*fixture{
		"(idle) a.example b.example ns/a ns/b ns/proxy/spare (idle) a b": newFixture(t),
		"a.example ns/a a": newFixture(t, open, newRing("a", "ns").use),
	} {
		f.put("spare", func(p *fleet.Proxy) { p.Price.PerHour = money.Unit })
		f.server.o.Archive.SetFleet(f.fleet.Select("", nil))
		for _, name := range []string{"a", "b"} {
			f.server.o.Archive.Add(name, name+".example", "ns/"+name, usage.Figures{TrafficCost: 1})
		}
		f.clock.Step(time.Minute)

		var keys []string
		for _, by := range []client.UsageBy{client.UsageBySite, client.UsageByGroup, client.UsageByPrincipal} {
			report, err := f.goClient(t).UsageReport(t.Context(), by, time.Time{}, time.Time{})
			if err != nil {
				t.Fatal(err)
			}
			for _, u := range report.Usage {
				keys = append(keys, u.Key)
			}
		}

		if diff := cmp.Diff(want, strings.Join(keys, " ")); diff != "" {
			t.Error(diff)
		}
	}
}

func TestUsageRange_PagesShowOneMoment(t *testing.T) {
	f := newFixture(t)
	crawl := func() {
		for i := range maxLimit + 1 {
			f.server.o.Archive.Add("a", fmt.Sprint("site", i), "ns/pool/own", usage.Figures{TrafficCost: money.Unit})
		}
	}
	crawl()

	first := f.want(t, http.StatusOK, http.MethodGet, "/v1/usage?by=site&limit=1000", "")
	_, token, _ := strings.Cut(strings.TrimSuffix(first.text, `"}`), `"continue":"`)
	crawl()

	// The second request finds no report, and makes a new one.
	for _, want := range []string{`"cost":"1"`, `"cost":"2"`} {
		if a := f.want(t, http.StatusOK, http.MethodGet,
			"/v1/usage?by=site&continue="+token, ""); strings.Count(a.text, want) != 1 {
			t.Errorf("got %s, want %s", a.text, want)
		}
	}

	if report, err := f.goClient(t).UsageReport(t.Context(), client.UsageBySite,
		time.Time{}, time.Time{}); len(report.Usage) != maxLimit+1 {
		t.Errorf("the client has %d sites, and the error %v", len(report.Usage), err)
	}
}

func TestUsageRange_IsUnavailableUntilTheStoreIsLoaded(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Archive = usage.NewArchive(o.Clock, logr.Discard()) })
	if a := f.want(t, http.StatusServiceUnavailable, http.MethodGet,
		"/v1/usage?by=site", ""); a.code(t) != "overloaded" {
		t.Error(a.text)
	}
	f.want(t, http.StatusOK, http.MethodGet, "/v1/usage?by=target", "")
}
