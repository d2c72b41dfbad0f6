package server

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func (g *gatewayProtocol) takeReport(x *exchange, r *http.Request, gateway string) {
	var in gatewayapi.Report
	if !readMessage(x, r, &in) {
		return
	}

	g.presence.record(gateway, &in)
	report := lease.GatewayReport{
		Gateway: gateway, Uncounted: in.Uncounted, Open: in.Open,
		Unleased: in.Unleased, Release: in.Release, Leaving: in.Leaving,
		Extend: map[string]time.Duration{}, Blocked: blocksOf(&in), MovedUp: movedUpOf(&in), Shared: g.auth.shared(),
		Bans: bansOf(in.Bans), Lifted: bansOf(in.Lifted), Waiting: hostWaitsOf(&in),
	}

	for _, e := range in.Spent {
		if rotating.ValidName(e.Name) {
			report.Spent = append(report.Spent, lease.SpentExit{Name: e.Name, Principal: e.Principal})
		}
	}

	for _, u := range in.Usage {
		if key, ok := parseObjectKey(u.Proxy); ok {
			report.Used = append(report.Used, key)
		}
	}

	if in.Epoch == g.o.Ledger.Epoch() {
		report.Version = in.Version
	}
	for id, ttl := range in.Extend {
		report.Extend[id] = ttl.Duration()
	}

	extended, err := g.o.Ledger.ReportGateway(r.Context(), report)
	if err != nil {
		x.fail(ofLedger(err))
		return
	}

	for _, name := range in.Probe {
		if key, ok := parseObjectKey(name); ok && g.o.Gateway.Probe != nil {
			g.o.Gateway.Probe(key)
		}
	}

	for _, name := range in.Doubted {
		if key, ok := parseObjectKey(name); ok && g.o.Gateway.Doubt != nil {
			g.o.Gateway.Doubt(key)
		}
	}

	for _, name := range in.Working {
		if key, ok := parseObjectKey(name); ok {
			g.o.Gateway.Working(key)
		}
	}

	for _, u := range g.receipts.uncounted(gateway, &in, g.o.Clock.Now()) {
		g.countUsage(&u)
	}
	g.rememberTreatments(&in)
	g.findings.record(gateway, &in, g.o.Clock.Now())
	out := gatewayapi.ReportResponse{Extended: map[string]gatewayapi.Millis{}, Gateways: int(g.watchers.Load())}
	out.Probed = g.confirm(in.Refusing)
	out.Pauses = g.pauses.exchange(gateway, &in, g.o.Clock.Now())
	g.relays.exchange(gateway, &in, &out, g.o.Clock.Now())
	out.Allowances = g.o.Budgets.Settle(gateway, in.Spending, in.Leaving, g.o.Clock.Now())
	for id, ttl := range extended {
		out.Extended[id] = gatewayapi.MillisOf(ttl)
	}
	x.json(http.StatusOK, out)
}

// confirm returns the names of the proxies in refusing that have passed a probe since their refusal.
func (g *gatewayProtocol) confirm(refusing map[string]gatewayapi.Millis) (probed []string) {
	if g.o.Gateway.Confirm == nil {
		return nil
	}

	for name, age := range refusing {
		if key, ok := parseObjectKey(name); ok && g.o.Gateway.Confirm(key, age.Duration()) {
			probed = append(probed, name)
		}
	}
	return probed
}
