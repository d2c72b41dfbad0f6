package server

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// askUnder is askForTurns for one principal, under a key that takes the place of the site's key.
func (f *fixture) askUnder(t *testing.T, key, host, principal string, waiting int) {
	t.Helper()
	f.asGateway(t, http.MethodPost, gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{{
		Namespace: "ns", Site: key, Host: host,
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		Lines:  []gatewayapi.Line{{Principal: principal, Waiting: waiting, Inspected: true}},
	}}})
}

func TestPlatform_IsOneRowForAllGatewaysAndPrivate(t *testing.T) {
	f := newPacedFixture(t)
	limited := func(principal, example string, hosts int) gatewayapi.Report {
		return gatewayapi.Report{
			Usage: []gatewayapi.Usage{
				{Proxy: "ns/near", Principal: principal, Target: "busy.example", Connections: 1000},
			},
			Findings: []gatewayapi.Finding{
				{
					Namespace: "ns", Principal: principal, Host: example,
					Platform: site.Shopify, Hosts: hosts, Conclusion: gatewayapi.Limits,
				},
				{
					Namespace: "ns", Principal: principal, Host: "odd.example",
					Platform: "a\nb", Conclusion: gatewayapi.Limits,
				},
				{
					Namespace: "ns", Principal: principal, Host: "odd.example",
					Platform: strings.Repeat("a", 254), Conclusion: gatewayapi.Limits,
				},
			},
			Waiting: []gatewayapi.Waiting{{Principal: principal, Host: example, Cause: gatewayapi.ForPause, Count: 2}},
		}
	}

	f.reportAs(t, "g", limited("a", "y.example", 150))
	f.reportAs(t, "h", limited("a", "x.example", 140))
	f.reportAs(t, "i", limited("b", "b.example", 3))
	f.askUnder(t, site.PlatformKey(site.Shopify, "a"), "z.example", "a", 5)

	paced := func(host string) []client.PacedTarget {
		return []client.PacedTarget{
			{Target: host, Namespace: "ns", Platform: site.Shopify, LearnedPerExit: "52/m", Waiting: 5},
		}
	}
	for principal, want := range map[string]struct {
		example string
		hosts   int
		waiting int64
		pacing  []client.PacedTarget
	}{
		"a": {"x.example", 150, 4, paced("x.example")}, "b": {"b.example", 3, 2, nil},
		"observer": {"b.example", 150, 6, paced("b.example")},
	} {
		findings := []client.SiteFinding{
			{Namespace: "ns", Target: want.example, Platform: site.Shopify, Hosts: want.hosts, Conclusion: "limits"},
		}
		waiting := []client.WaitingRequests{{Target: want.example, Cause: "pause", Requests: want.waiting}}
		status, err := f.clientOf(t, principal).SiteStatus(t.Context())
		if diff := cmp.Diff(client.SiteStatus{Findings: findings, Waiting: waiting}, status); err != nil || diff != "" {
			t.Errorf("the status of %s: %v %s", principal, err, diff)
		}

		activity, err := f.clientOf(t, principal).Activity(t.Context(), client.ActivityQuery{Limit: 1})
		if err != nil || len(activity.Rows) != 1 || activity.Omitted != 1 {
			t.Fatalf("the activity of %s is %+v: %v", principal, activity, err)
		}

		row := activity.Rows[0]
		if diff := cmp.Diff([]any{findings, waiting, want.pacing}, []any{
			row.Findings, row.Waiting, row.Pacing,
		}); diff != "" {
			t.Errorf("the first row of %s: %s", principal, diff)
		}
	}
}

func TestOwnersRate_BelongsToItsSiteIsPrivateAndIsForgottenByUnban(t *testing.T) {
	f := newPacedFixture(t)
	f.reportAs(t, "g", gatewayapi.Report{
		Usage: []gatewayapi.Usage{{Proxy: "ns/near", Principal: "b", Target: "shop.example", Connections: 1}},
	})
	f.askUnder(t, site.OwnerKey("ns/shop", "1a2b"), "shop.example", "a", 3)

	own := []client.PacedTarget{{Namespace: "ns", Site: "shop", Total: "1/m", LearnedPerExit: "52/m", Waiting: 3}}
	for principal, want := range map[string][]client.PacedTarget{"a": own, "observer": own, "b": nil} {
		if got := f.pacingSeenBy(t, principal)["shop.example"]; !reflect.DeepEqual(got, want) {
			t.Errorf("%s sees %+v, want %+v", principal, got, want)
		}
	}

	f.callAs(t, "a", "DELETE /v1/targets/cdn.example/cooldowns", "")
	if got := f.pacingSeenBy(t, "a")["shop.example"]; len(got) != 1 || got[0].LearnedPerExit != "" {
		t.Errorf("after an unban, a sees %+v", got)
	}
}

func TestSitesStatus_HasTheQueuesOfOwnersAndPlatformsButNotTheirRates(t *testing.T) {
	f := newPacedFixture(t)
	f.askUnder(t, site.OwnerKey("news.example", "a"), "news.example", "a", 1)
	f.askUnder(t, site.PlatformKey(site.Shopify, "a"), "x.example", "a", 2)
	f.askUnder(t, site.PlatformKey("stores", "a"), "y.example", "a", 4)
	index := site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "stores", HostsWithHeader: &site.HeaderMatch{Name: "X-Store"}},
	})
	want := map[types.NamespacedName]usage.Pacing{
		{Namespace: "ns"}: {Waiting: 3}, {Namespace: "ns", Name: "stores"}: {Waiting: 4},
	}
	if got := usage.PacingBySite(f.server.o.Pace.Statuses(f.server.o.Clock.Now()),
		index); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSharedLimit_IsCheckedMergedAndPrivateAndOutlastsItsGateway(t *testing.T) {
	f := newPacedFixture(t)
	shared := func(host, header string) gatewayapi.Finding {
		return gatewayapi.Finding{
			Namespace: "ns", Principal: "a", Host: host, Hosts: 12, Header: header,
			Conclusion: gatewayapi.SharedLimit,
		}
	}
	f.reportAs(t, "g", gatewayapi.Report{
		Leaving:  true,
		Findings: []gatewayapi.Finding{shared("x.example", "Server:shop"), shared("x.example", "")},
	})

	f.reportAs(t, "h", gatewayapi.Report{
		Findings: []gatewayapi.Finding{shared("y.example", "Server:shop"), shared("y.example", "a'; echo '")},
	})
	own := []client.SiteFinding{
		{Namespace: "ns", Target: "x.example", Hosts: 12, Header: "Server:shop", Conclusion: "shared_limit"},
	}
	for principal, want := range map[string][]client.SiteFinding{"a": own, "observer": own, "b": nil} {
		if got, err := f.clientOf(t, principal).SiteStatus(t.Context()); err != nil || !cmp.Equal(got.Findings, want) {
			t.Errorf("%s sees %+v: %v", principal, got.Findings, err)
		}
	}
}

func TestPauses_KeepTheirPrincipalUnlessItIsTooLong(t *testing.T) {
	f := newFixture(t, withGateways)
	pauses := []gatewayapi.Pause{
		{Site: "a.example", Exit: "x", Principal: "a"},
		{Site: "a.example", Exit: "x", Principal: strings.Repeat("a", 1000)},
	}
	f.reportAs(t, "g", gatewayapi.Report{Pauses: pauses})
	if got := f.reportAs(t, "h", gatewayapi.Report{}).Pauses; !cmp.Equal(got, pauses[:1]) {
		t.Errorf("the other gateway got %.80v", got)
	}
}
