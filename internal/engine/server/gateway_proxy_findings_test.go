package server

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func (f *fixture) wantProxyFindings(t *testing.T, principal string, want ...string) {
	t.Helper()
	status, err := f.clientOf(t, principal).SiteStatus(t.Context())
	var got []string
	for _, finding := range status.ProxyFindings {
		got = append(got, finding.Name+" "+finding.Trait)
	}

	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s sees %q with the error %v, want %q", principal, got, err, want)
	}
}

func TestProxyFindings_AreMergedAndShownOnlyForVisibleProxies(t *testing.T) {
	f := newPacedFixture(t)
	slow := gatewayapi.ProxyFinding{Proxy: "ns/near", Trait: gatewayapi.Slow}
	f.reportAs(t, "g", gatewayapi.Report{ProxyFindings: []gatewayapi.ProxyFinding{
		slow,
		{Proxy: "far/far", Trait: "new"},
		{Proxy: "ns/deleted", Trait: gatewayapi.Slow},
		{Proxy: "near", Trait: gatewayapi.Flaky},
		{Proxy: "ns/near"},
		{Proxy: "ns/near", Trait: gatewayapi.ProxyTrait(strings.Repeat("x", maxWordBytes+1))},
	}})
	tooMany := slices.Repeat([]gatewayapi.ProxyFinding{slow}, gatewayapi.MaxProxyFindings+1)
	tooMany[gatewayapi.MaxProxyFindings].Trait = gatewayapi.Forging
	f.reportAs(t, "h", gatewayapi.Report{ProxyFindings: tooMany})
	f.reportAs(t, "g", gatewayapi.Report{Uncounted: true})
	f.wantProxyFindings(t, "observer", "far new", "near slow")
	f.wantProxyFindings(t, "a", "near slow")
	f.wantProxyFindings(t, "blind")
	f.want(t, http.StatusOK, http.MethodGet, "/v1/status", "") // The fixture checks the response against the contract.

	f.reportAs(t, "g", gatewayapi.Report{})
	f.wantProxyFindings(t, "observer", "near slow")
}

func TestProxyFindings_BrieflyOutlastTheirGateway(t *testing.T) {
	f := newPacedFixture(t)
	f.reportAs(t, "g", gatewayapi.Report{
		Leaving: true, ProxyFindings: []gatewayapi.ProxyFinding{{Proxy: "ns/near", Trait: gatewayapi.Flaky}},
	})
	f.wantProxyFindings(t, "a", "near flaky")
	f.clock.Step(lease.GatewaySilence + time.Second)
	f.wantProxyFindings(t, "a")
}
