package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// maxBudgets limits how many Budgets are exported as metric series.
const maxBudgets = 500

// RegisterBudgets registers with r a gauge of the share of each Budget that is spent. Only the
// leader exports series, because only the leader's record of spending (book) is up to date.
func RegisterBudgets(r prometheus.Registerer, book *budget.Book, c clock.PassiveClock, leading func() bool) error {
	s := &set{r: r}
	s.add(budgets{
		book: book, clock: c, leading: leading,
		spent: newDesc("budget_spent_ratio", "Share of a Budget's limit that is spent in the current period. "+
			"At 1 or above, the traffic that it covers is stopped.", "namespace", "budget"),
	})
	return s.err()
}

type budgets struct {
	book    *budget.Book
	clock   clock.PassiveClock
	leading func() bool
	spent   *prometheus.Desc
}

func (c budgets) Describe(ch chan<- *prometheus.Desc) { ch <- c.spent }

func (c budgets) Collect(ch chan<- prometheus.Metric) {
	known := c.book.Budgets()
	if known == nil || !c.leading() {
		return
	}

	type series struct {
		spec  *budget.Spec
		ratio float64
	}

	var all []series
	for _, spec := range known.All {
		if status, loaded := c.book.Status(spec, c.clock.Now()); loaded {
			all = append(all, series{spec, spentRatio(spec, status)})
		}
	}

	slices.SortStableFunc(all, func(a, b series) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, s := range all[:min(len(all), maxBudgets)] {
		ch <- prometheus.MustNewConstMetric(c.spent, prometheus.GaugeValue, s.ratio, s.spec.Namespace, s.spec.Name)
	}
}

func spentRatio(spec *budget.Spec, status budget.Status) float64 {
	if spec.Limit == 0 {
		return 1
	}
	return float64(spec.Measure.Of(status.Spent)) / float64(spec.Limit)
}
