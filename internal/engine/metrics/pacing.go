package metrics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// maxPacedSites limits how many Sites are exported as metric series.
const maxPacedSites = 500

// RegisterPacing registers the rates and queues of paced Sites with r. bySite is called at every scrape.
func RegisterPacing(r prometheus.Registerer, bySite func() map[types.NamespacedName]usage.Pacing) error {
	s := &set{r: r}
	s.add(pacing{
		bySite: bySite,
		rate: newDesc("site_rate_limit",
			"Requests per second to which a Site is paced, by limit: total, per_exit or learned_per_exit. "+
				"For hosts that are paced separately, the learned rate is the lowest.", "namespace", "site", "limit"),
		waiting: newDesc("site_waiting_requests",
			"Requests that wait for their turn at a Site.", "namespace", "site"),
		wait: newDesc("site_wait_seconds",
			"Time for which the first of the requests that wait for their turn at a Site has waited.",
			"namespace", "site"),
	})
	return s.err()
}

type pacing struct {
	bySite  func() map[types.NamespacedName]usage.Pacing
	rate    *prometheus.Desc
	waiting *prometheus.Desc
	wait    *prometheus.Desc
}

func (c pacing) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.rate, c.waiting, c.wait} {
		ch <- d
	}
}

func (c pacing) Collect(ch chan<- prometheus.Metric) {
	sites := c.bySite()
	names := slices.SortedFunc(maps.Keys(sites), func(a, b types.NamespacedName) int {
		return cmp.Or(cmp.Compare(sites[b].Waiting, sites[a].Waiting),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	for _, name := range names[:min(len(names), maxPacedSites)] {
		p := sites[name]
		rates := map[string]float64{
			"total":            p.RateLimit.Total.PerSecond(),
			"per_exit":         p.RateLimit.PerExit.PerSecond(),
			"learned_per_exit": p.Learned,
		}
		for limit, rate := range rates {
			if rate > 0 {
				ch <- prometheus.MustNewConstMetric(c.rate, prometheus.GaugeValue,
					rate, name.Namespace, name.Name, limit)
			}
		}

		ch <- gaugeOf(c.waiting, p.Waiting, name.Namespace, name.Name)
		ch <- prometheus.MustNewConstMetric(c.wait, prometheus.GaugeValue, p.Wait.Seconds(), name.Namespace, name.Name)
	}
}
