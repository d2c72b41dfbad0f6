package pool

import (
	"context"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// waitInGateway has a gateway report once that requests for host wait inside it.
func (w *world) waitInGateway(host string) {
	report := lease.GatewayReport{Gateway: "g", Waiting: []lease.HostWait{{Host: host, Count: 8}}}
	if _, err := w.ledger.ReportGateway(context.Background(), report); err != nil {
		w.t.Fatalf("%v", err)
	}
}

func (w *world) reportAll(result lease.Result) {
	for _, name := range w.names(isReady) {
		w.report(name, result)
	}
}

func TestSurge_BannedMembersDoNotCountWhileRequestsWait(t *testing.T) {
	t.Parallel()
	inGateway := func(host string) func(*testing.T, *world) {
		return func(_ *testing.T, w *world) { w.waitInGateway(host) }
	}
	inLedger := func(host string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { w.wait(t, lease.Query{Target: host}) }
	}
	silentGateway := func(_ *testing.T, w *world) {
		w.waitInGateway("shop.example")
		w.clock.Step(lease.GatewaySilence + time.Second)
	}

	for name, c := range map[string]struct {
		spec    string
		wait    func(*testing.T, *world)
		created int
	}{
		"in a gateway":                  {`{}`, inGateway("shop.example"), 4},
		"in a gateway, for a subdomain": {`{}`, inGateway("www.shop.example"), 4},
		"in the ledger":                 {`{}`, inLedger("shop.example"), 4},
		"with another strategy":         {`strategy: {maxUnavailable: 0}`, inGateway("shop.example"), 4},
		"within maxPerHour":             {`rotation: {maxPerHour: 3}`, inGateway("shop.example"), 3},
		"with a stated maxSurge":        {`strategy: {maxSurge: 25%}`, inGateway("shop.example"), 1},
		"for another site":              {`{}`, inGateway("news.example"), 1},
		"in a gateway that has gone":    {`{}`, silentGateway, 1},
		"without a request that waits":  {`{}`, func(*testing.T, *world) {}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := started(t, `{replicas: 4, rotation: {afterBans: 1}}`)
			w.edit(c.spec)
			w.reportAll(lease.ResultBanned)
			c.wait(t, w)
			w.step(0)
			want(t, "members created at once", len(w.created), c.created)
		})
	}
}

func TestSurge_ReplacementsStayWhenTheRequestsHaveGivenUp(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 4, rotation: {afterBans: 1}}`)
	w.reportAll(lease.ResultBanned)
	w.waitInGateway("shop.example")
	w.step(0)
	_, err := w.ledger.ReportGateway(t.Context(), lease.GatewayReport{Gateway: "g"})
	want(t, "error", err, nil)
	w.step(0)
	w.settle()
	want(t, "members created", len(w.created), 4)
	want(t, "deletions", w.deleted, map[string]int{"banned": 4})
	want(t, "fewest Ready members", w.lowestReady, 4)
}
