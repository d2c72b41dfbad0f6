package metrics_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

func TestPacing_NamesNoHostAndOnlyTheBusiestSites(t *testing.T) {
	var specs []*site.Spec
	var statuses []pace.Status
	for i := range 600 {
		name, other := fmt.Sprint("s", i), fmt.Sprint("other", i, ".example")
		specs = append(specs, &site.Spec{
			Namespace: "ns", Name: name, Hosts: []string{name},
			RateLimit: site.RateLimit{Total: site.Rate{Count: 7, Seconds: 2}},
		})

		queues := map[string]pace.Queue{"a": {Waiting: i, Wait: time.Second}, "b": {Waiting: 1, Wait: 3 * time.Second}}
		statuses = append(statuses,
			pace.Status{Namespace: "ns", Site: "ns/" + name, Host: name, Queues: queues},
			pace.Status{
				Namespace: "ns", Site: other, Host: other,
				Learned: float64(2 + i), Queues: map[string]pace.Queue{"a": {Waiting: 2}},
			})
	}

	f := newFixture(t)
	err := metrics.RegisterPacing(f.noting, func() map[types.NamespacedName]usage.Pacing {
		return usage.PacingBySite(statuses, site.NewIndex(specs))
	})
	if err != nil {
		t.Fatal(err)
	}

	scraped := f.scrape(t)
	want(t, "paced", scraped, true,
		`site_rate_limit{limit="total",namespace="ns",site="s599"} 3.5`,
		`site_waiting_requests{namespace="ns",site="s599"} 600`,
		`site_wait_seconds{namespace="ns",site="s599"} 3`,
		`site_rate_limit{limit="learned_per_exit",namespace="ns",site=""} 2`,
		`site_waiting_requests{namespace="ns",site=""} 1200`)
	if got := strings.Count(strings.Join(scraped, "\n"), "site_waiting_requests{"); got != 500 {
		t.Errorf("%d Sites have series, want 500", got)
	}
}
