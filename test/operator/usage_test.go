package operator

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestUsage_CostsSurviveARestart(t *testing.T) {
	tier.Full(t, "it waits until the operator has seen an hourly price")
	t.Parallel()
	for _, kind := range storeKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := newVendorCrawl(t, "user", "password-of-the-vendor", "--lease-store", newStore(t, kind))
			x.addVendor("http")
			x.allReady()
			price := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"price":{"perGB":"4","perHour":"1"}}}`))
			fatal(t, x.c.Patch(t.Context(), x.proxy("http"), price))

			sites := func() map[string]api.UsageCost {
				report, err := x.api.UsageReport(t.Context(), api.UsageBySite, time.Time{}, time.Time{})
				fatal(t, err)
				byKey := map[string]api.UsageCost{}
				for _, u := range report.Usage {
					byKey[u.Key] = u
				}
				return byKey
			}

			eventually.True(t, "the idle proxy has a cost", func() bool { return sites()[usage.Idle].Cost != "" })

			g := x.startGateway()
			for range 3 {
				g.exit(x.site)
			}
			fatal(t, g.stop(t))

			before := sites()["127.0.0.1"]
			cost := money.Amount(4 * (before.BytesUp + before.BytesDown))
			if before.Connections != 3 || cost == 0 || before.TrafficCost != cost.String() {
				t.Fatalf("the site has %+v", before)
			}

			fatal(t, x.operator.stop(t))
			x.restart()
			after := sites()
			if site := after["127.0.0.1"]; site.Usage != before.Usage || site.TrafficCost != before.TrafficCost || site.HourlyCost == "0" {
				t.Errorf("the site had %+v, and after the restart there is %+v", before, after)
			}
		})
	}
}
