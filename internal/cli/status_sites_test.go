package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

func TestStatus_ShowsTheBusiestSiteAfterABroadCrawl(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC))
	traffic := usage.New(clock)
	var scheduler pace.Scheduler
	serveUsageAt(t, clock, func(o *server.Options) {
		o.Usage = traffic
		o.Pace = &scheduler
		o.Fleet.Apply(&fleet.Proxy{Key: types.NamespacedName{Namespace: "default", Name: "p"}})
	})
	crawl := func(host string, totals usage.Totals) {
		traffic.Add("default", "default/p", host, totals)
		scheduler.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
			Namespace: "default", Site: host, Host: host, Lines: []gatewayapi.Line{{Principal: "default", Inspected: true}},
			Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		}, clock.Now())
	}
	for i := range 1000 {
		crawl(fmt.Sprintf("site%d.example", i), usage.Totals{Connections: 1})
	}
	crawl("zoo.example", usage.Totals{Connections: 500, Results: usage.Results{OK: 300, Banned: 200}})
	got, notes, _ := runUsage("status")
	for _, want := range []string{"Last hour   1500 requests", "WAITING\nzoo.example", "zoo.example has blocked 200 of 500 recent requests"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s%s", want, got, notes)
		}
	}
}
