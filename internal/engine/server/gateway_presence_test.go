package server

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func advertisingAGateway(o *Options) { o.Gateway.URL = "http://gateway.example:3128" }

// wantGateways checks the status and the source of the metric. want is nil if no gateway is expected.
func (f *fixture) wantGateways(t *testing.T, when string, want *client.GatewayStatus) {
	t.Helper()
	var got client.Status
	f.want(t, http.StatusOK, http.MethodGet, "/v1/status", "").into(t, &got)
	count, expected := f.server.ConnectedGateways()
	switch {
	case want == nil:
		if got.Gateways != nil || expected {
			t.Errorf("%s: gateways are expected: %+v", when, got.Gateways)
		}
	case got.Gateways == nil || *got.Gateways != *want:
		t.Errorf("%s: the gateways are %+v, want %+v", when, got.Gateways, want)
	case !expected || count != want.Connected:
		t.Errorf("%s: the metric gets %d, %t", when, count, expected)
	}
}

func TestStatus_MissesSilentGatewaysButNotARollout(t *testing.T) {
	clock := clocktesting.NewFakeClock(epoch)
	f := newFixture(t, withGateways, func(o *Options) { o.Clock = clock })
	report := func(id string, r gatewayapi.Report) {
		f.asNamedGateway(t, id, http.MethodPost, gatewayapi.ReportPath, r)
	}
	clock.Step(time.Hour)
	f.wantGateways(t, "before the first gateway", nil)
	report("a", gatewayapi.Report{})
	report("b", gatewayapi.Report{})
	f.wantGateways(t, "with two gateways", &client.GatewayStatus{Connected: 2})
	report("a", gatewayapi.Report{Leaving: true})
	report("b", gatewayapi.Report{Leaving: true})
	clock.Step(15 * time.Second)
	f.wantGateways(t, "during a rollout", &client.GatewayStatus{})
	f.asNamedGateway(t, "c", http.MethodGet, gatewayapi.WatchPath, nil)
	report("c", gatewayapi.Report{})
	f.wantGateways(t, "after the rollout", &client.GatewayStatus{Connected: 1})
	clock.Step(25 * time.Second)
	f.wantGateways(t, "with a frozen gateway whose watch is open", &client.GatewayStatus{Missing: true})
	report("c", gatewayapi.Report{})
	f.wantGateways(t, "after the gateway has resumed", &client.GatewayStatus{Connected: 1})
}

func TestStatus_ANewLeaderWaitsForAnAdvertisedGateway(t *testing.T) {
	clock := clocktesting.NewFakeClock(epoch)
	var leading atomic.Bool
	f := newFixture(t, withGateways, advertisingAGateway, func(o *Options) {
		o.Clock = clock
		o.Leading = leading.Load
		o.LeadingSince = func() time.Time { return epoch.Add(time.Hour) }
	})
	clock.Step(time.Hour)
	if _, expected := f.server.ConnectedGateways(); expected {
		t.Error("a standby expects gateways")
	}
	leading.Store(true)
	clock.Step(15 * time.Second)
	f.wantGateways(t, "soon after the change of leader", &client.GatewayStatus{})
	clock.Step(10 * time.Second)
	f.wantGateways(t, "when no gateway has come", &client.GatewayStatus{Missing: true})

	leading.Store(false)
	refused := httptest.NewRequest(http.MethodGet, gatewayapi.WatchPath+gatewayapi.Query("g"), nil)
	refused.Header.Set("Authorization", "Bearer "+gatewayToken)
	f.server.ServeHTTP(httptest.NewRecorder(), refused)
	leading.Store(true)
	f.wantGateways(t, "just after the operator has turned a gateway away", &client.GatewayStatus{})
}
