package server

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// maxBudgetRefusal bounds the characters of gatewayapi.Usage.BudgetRefusal.
const maxBudgetRefusal = 300

// countUsage records one row of usage from a gateway's report.
func (g *gatewayProtocol) countUsage(u *gatewayapi.Usage) {
	requests := usage.Totals{
		Connections: u.Connections, BytesUp: u.BytesUp, BytesDown: u.BytesDown,
		Failures: u.Failures, Results: usage.Results(u.Results), Refused: u.Refused,
	}
	tries := requests
	tries.Connections, tries.Failures = u.OfProxy.Connections, u.OfProxy.Failures
	g.o.Usage.AddTraffic(u.Principal, u.Proxy, u.Target, requests, tries)

	figures := usage.Figures{Totals: requests, LatencyMillis: int64(u.Latency), TrafficCost: u.Cost, Cache: u.Cache}
	g.o.Archive.Add(u.Principal, u.Target, u.Group, figures)
	g.countActivity(u, figures)
}

// countActivity adds one row of usage from a gateway's report, which has the given figures, to the
// recent activity.
func (g *gatewayProtocol) countActivity(u *gatewayapi.Usage, f usage.Figures) {
	namespace, name, _ := strings.Cut(u.Proxy, "/")
	g.o.Activity.Add(&usage.Traffic{
		Principal: u.Principal, Host: u.Target, Proxy: u.Proxy, Group: u.Group, OfProxy: u.OfProxy,
		Through: g.o.Fleet.Get(types.NamespacedName{Namespace: namespace, Name: name}),
		Figures: f, RateLimitedTries: u.RateLimitedTries, Rule: u.Rule,
		Rejections: usage.RejectionsOf(u.Rejections), Controls: u.Controls,
		Forbidden: u.Forbidden, ServerErrors: u.ServerErrors,
		UnmirroredRefusals: u.UnmirroredRefusals, SessionMoves: usage.SessionMovesOf(u.SessionMoves),
		InspectedFailures:    u.InspectedFailures,
		FailureLatencyMillis: int64(u.FailureLatency), FetchMillis: int64(u.FetchTime),
		BudgetRefusal: fmt.Sprintf("%.*s", maxBudgetRefusal, u.BudgetRefusal), ProxyRefusal: u.ProxyRefusal,
		Relayed: u.Relayed, Tunneled: u.Tunneled,
	})
}
