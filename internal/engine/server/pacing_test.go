package server

import (
	"encoding/json/v2"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// newPacedFixture has a proxy in ns and one in far. In both, a Site has shop.example and
// cdn.example. The token of a principal is its name.
func newPacedFixture(t *testing.T) *fixture {
	t.Helper()
	var holder site.Holder
	shop := func(namespace string) *site.Spec {
		return &site.Spec{
			Namespace: namespace, Name: "shop", Hosts: []string{"shop.example", "cdn.example"},
			RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: 60}},
		}
	}
	holder.Set(site.NewIndex([]*site.Spec{shop("ns"), shop("far")}))

	f := newFixture(t, withGateways, func(o *Options) {
		o.Sites = &holder
		o.Tokens = tokens{
			"a": {Name: "a", Namespaces: []string{"ns"}}, "b": {Name: "b", Namespaces: []string{"ns"}},
			"observer": {Name: "observer", Observer: true},
			"blind":    {Name: "blind", Selector: map[string]string{"country": "us"}},
		}
	})
	f.put("near")
	f.put("far", func(p *fleet.Proxy) { p.Key.Namespace = "far" })
	return f
}

// askForTurns reports a limit, which gives the site a learned rate, and that requests have waited
// for two seconds.
func (f *fixture) askForTurns(t *testing.T, namespace, host string, waiting map[string]int) {
	t.Helper()
	governing := f.server.o.Sites.Index().Find(namespace, host)
	demand := gatewayapi.SiteDemand{
		Namespace: namespace, Site: governing.Key, Host: host, RateLimit: governing.RateLimit(),
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
	}
	for principal, n := range waiting {
		demand.Lines = append(demand.Lines, gatewayapi.Line{
			Principal: principal, Waiting: n, Waited: 2000, Inspected: true,
		})
	}
	f.asGateway(t, http.MethodPost, gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{demand}})
}

func (f *fixture) callAs(t *testing.T, token, name, body string) answer {
	t.Helper()
	return f.raw(t, []byte(strings.Replace(call(name, body), testToken, token, 1)))
}

func (f *fixture) pacingSeenBy(t *testing.T, principal string) map[string][]client.PacedTarget {
	t.Helper()
	var page struct {
		Usage []usageView
		Count int
	}
	f.callAs(t, principal, "GET /v1/usage?by=target", "").into(t, &page)

	seen := map[string][]client.PacedTarget{}
	for _, u := range page.Usage {
		seen[u.Key] = u.Pacing
	}
	return seen
}

func TestUsage_ShowsTheCrawlDelayOfEachHostWithItsQueue(t *testing.T) {
	f := newPacedFixture(t)
	index := site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.example", "cdn.example"}, Robots: "examplebot"},
	})
	f.server.o.Sites.Set(index)
	const year = 365 * 24 * 3600
	var demands []gatewayapi.SiteDemand

	for host, seconds := range map[string]int64{"shop.example": 2, "cdn.example": year} {
		demands = append(demands, gatewayapi.SiteDemand{
			Namespace: "ns", Site: site.CrawlDelayKey(host), Host: host,
			RateLimit: site.RateLimit{Total: site.Rate{Count: 1, Seconds: seconds}},
			Lines: []gatewayapi.Line{
				{Principal: "a", Waiting: 3, Waited: 2000},
				{Principal: "b", Waiting: 5, Waited: 2000},
			},
		})
	}

	f.asGateway(t, http.MethodPost, gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: demands})
	want := map[string][]client.PacedTarget{
		"shop.example": {{Namespace: "ns", Site: "shop", CrawlDelaySeconds: 2, Waiting: 3, WaitSeconds: 2}},
		"cdn.example":  {{Namespace: "ns", Site: "shop", CrawlDelaySeconds: year, Waiting: 3, WaitSeconds: 2}},
	}
	if got := f.pacingSeenBy(t, "a"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	// The Site's status and the metrics have both queues, and do not take a delay for a stated rate.
	sums := usage.PacingBySite(f.server.o.Pace.Statuses(f.server.o.Clock.Now()), index)
	if got := sums[types.NamespacedName{Namespace: "ns", Name: "shop"}]; len(sums) != 1 ||
		got.Waiting != 16 || got.RateLimit != (site.RateLimit{}) {
		t.Errorf("the Sites have %+v", sums)
	}
}

func TestUsage_ShowsAPrincipalOnlyItsOwnPacedSitesAndQueues(t *testing.T) {
	f := newPacedFixture(t)
	f.askForTurns(t, "ns", "shop.example", map[string]int{"a": 3})
	f.askForTurns(t, "far", "shop.example", map[string]int{"default": 7})
	f.askForTurns(t, "ns", "news.example", map[string]int{"a": 1, "b": 4})
	shop := func(namespace string, waiting int64) client.PacedTarget {
		return client.PacedTarget{
			Namespace: namespace, Site: "shop", Total: "1/m",
			LearnedPerExit: "52/m", Waiting: waiting, WaitSeconds: 2,
		}
	}

	news := func(waiting int64) []client.PacedTarget {
		return []client.PacedTarget{{Namespace: "ns", LearnedPerExit: "52/m", Waiting: waiting, WaitSeconds: 2}}
	}
	for principal, want := range map[string]map[string][]client.PacedTarget{
		"a":        {"shop.example": {shop("ns", 3)}, "news.example": news(1)},
		"b":        {"news.example": news(4)},
		"observer": {"shop.example": {shop("far", 7), shop("ns", 3)}, "news.example": news(5)},
		"blind":    {},
	} {
		if got := f.pacingSeenBy(t, principal); !reflect.DeepEqual(got, want) {
			t.Errorf("%s sees %+v, want %+v", principal, got, want)
		}
	}
}

func TestUnban_ForgetsTheLearnedRateOfTheSiteWhereThePrincipalSeesAProxy(t *testing.T) {
	const all = "far/shop.example ns/news.example ns/shop.example"
	for _, c := range []struct{ principal, path, remaining string }{
		{"a", "/v1/targets/cdn.example/cooldowns", "far/shop.example ns/news.example"},
		{"a", "/v1/targets/news.example/cooldowns", "far/shop.example ns/shop.example"},
		{"a", "/v1/targets/shop.example/cooldowns?namespace=far", all},
		{"blind", "/v1/targets/shop.example/cooldowns", all},
		{"observer", "/v1/targets/shop.example/cooldowns", "ns/news.example"},
		{"observer", "/v1/targets/shop.example/cooldowns?namespace=far", "ns/news.example ns/shop.example"},
		{"observer", "/v1/cooldowns?proxy=far/far&target=www.shop.example", "ns/news.example ns/shop.example"},
		{"a", "/v1/cooldowns?proxy=far/far&target=shop.example", all},
		{"a", "/v1/cooldowns?proxy=ns/near", all},
	} {
		f := newPacedFixture(t)
		for name := range strings.FieldsSeq(all) {
			namespace, host, _ := strings.Cut(name, "/")
			f.askForTurns(t, namespace, host, map[string]int{"a": 1})
		}

		f.callAs(t, c.principal, "DELETE "+c.path, "")
		seen := f.pacingSeenBy(t, "observer")
		for name := range strings.FieldsSeq(all) {
			namespace, host, _ := strings.Cut(name, "/")
			learned := false
			for _, view := range seen[host] {
				learned = learned || view.Namespace == namespace && view.LearnedPerExit != ""
			}
			if learned != strings.Contains(c.remaining, name) {
				t.Errorf("after %s by %s, %s has a learned rate: %t", c.path, c.principal, name, learned)
			}
		}
	}
}

func TestPace_RejectsBadMessagesAndSurvivesAbsurdValues(t *testing.T) {
	f := newPacedFixture(t)
	encode := func(sites ...gatewayapi.SiteDemand) string {
		text, _ := json.Marshal(gatewayapi.PaceRequest{Sites: sites})
		return string(text)
	}

	post := func(token, body string) int {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost,
			"http://"+f.addr+gatewayapi.PacePath+gatewayapi.Query("g"), strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}

	if got := post(testToken, encode()); got != http.StatusUnauthorized {
		t.Errorf("a crawler's token got %d", got)
	}

	for _, body := range []string{
		"", "[]", `{"sites":[`, `{"sites":[{"lines":[{"waiting":"many"}]}]}`,
		encode(make([]gatewayapi.SiteDemand, gatewayapi.MaxLines+1)...),
		encode(gatewayapi.SiteDemand{Lines: make([]gatewayapi.Line, gatewayapi.MaxLines+1)}),
		encode(gatewayapi.SiteDemand{Lines: []gatewayapi.Line{{Exits: make([]string, gatewayapi.MaxOffered+1)}}}),
	} {
		if got := post(gatewayToken, body); got != http.StatusBadRequest {
			t.Errorf("%.60s got %d", body, got)
		}
	}

	for _, n := range []int{0, -1, 1 << 62, -1 << 62} {
		rate, millis := site.Rate{Count: int64(n), Seconds: int64(n)}, gatewayapi.Millis(n)
		body := encode(gatewayapi.SiteDemand{
			Namespace: "ns", Site: "odd.example", Host: "odd.example",
			RateLimit: site.RateLimit{Total: rate, PerExit: rate},
			Lines: []gatewayapi.Line{
				{Principal: "a", Waiting: n, Waited: millis, Inspected: true, Exits: []string{"x"}},
			},
			Limits: []gatewayapi.Limit{{Accepted: n, Span: millis, Pause: millis, Age: millis}},
		})
		if got := post(gatewayToken, body); got != http.StatusOK {
			t.Errorf("%s got %d", body, got)
		}
		f.pacingSeenBy(t, "a") // the fixture checks the response against the OpenAPI description
	}
}
