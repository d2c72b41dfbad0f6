package operator

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// sendSmallRequests makes headers, handshakes and uploads each far more than 2% of the traffic.
func (x *meteredCrawl) sendSmallRequests(c siteClient) {
	for range 50 {
		fatal(x.T, c.download(1000))
		fatal(x.T, c.exchange(http.MethodPost, strings.Repeat("x", 1000), 100))
		fatal(x.T, c.download(2000))
		c.CloseIdleConnections()
	}
}

func (x *meteredCrawl) bytesInUsage(proxy string) (bytes int64) {
	for u, err := range x.api.Usage(x.Context(), api.UsageByProxy, time.Hour) {
		fatal(x.T, err)
		if u.Key == x.ns+"/"+proxy {
			bytes += u.BytesUp + u.BytesDown
		}
	}
	return bytes
}

func TestBudget_CountsTheBytesThatTheVendorCounts(t *testing.T) {
	tier.Full(t, "it waits for the status of nine Budgets")
	t.Parallel()
	for _, kind := range requestKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := newMeteredCrawl(t)

			vendors, budgets := map[string]*demovendor.Vendor{}, map[string]*v1alpha1.Budget{}
			for _, scheme := range vendorSchemes {
				vendors[scheme] = x.addPricedVendor(scheme)
				budgets[scheme] = x.addBudget(scheme, `{selector: {name: `+scheme+`}, period: Month, maxCost: "100"}`)
			}

			// The first probes were sent before the Budgets existed.
			probed := map[string]int64{}
			for scheme, v := range vendors {
				probed[scheme] = v.Bytes()
			}

			g := x.startGateway()
			for _, scheme := range vendorSchemes {
				x.sendSmallRequests(x.newClient(g, kind, "name="+scheme))
			}
			fatal(t, g.stop(t)) // Its last report makes the counts final.

			for scheme, b := range budgets {
				billed, used := vendors[scheme].Bytes()-probed[scheme], x.bytesInUsage(scheme)
				if !within2Percent(used, billed) {
					t.Errorf("%s: the usage has %d bytes, and the vendor has counted %d", scheme, used, billed)
				}
				x.awaitBudget(b, "has the vendor's count", func() bool { return within2Percent(b.Status.SpentBytes, billed) })
				if cost := resource.MustParse(b.Status.SpentCost); !within2Percent(cost.ScaledValue(resource.Nano), billed*vendorPrice) {
					t.Errorf("%s: %d bytes at %d per GB have cost %s", scheme, billed, vendorPrice, b.Status.SpentCost)
				}
				t.Logf("%s: the vendor has counted %d bytes, the Budget %d and the usage %d", scheme, billed, b.Status.SpentBytes, used)
			}
		})
	}
}
