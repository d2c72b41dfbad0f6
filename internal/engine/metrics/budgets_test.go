package metrics_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
)

func TestBudgets_TheLeaderShowsTheMostSpentOnceTheyAreLoaded(t *testing.T) {
	specs := []*budget.Spec{}
	add := func(name string, measure budget.Measure, limit int64) {
		specs = append(specs, &budget.Spec{
			ID: name, Namespace: "ns", Name: name, Period: budget.Day, Measure: measure, Limit: limit,
		})
	}
	for i := range 600 {
		add(fmt.Sprint("large-", i), budget.Bytes, 1e15)
	}

	add("cost", budget.Cost, int64(5*money.Unit))
	add("bytes", budget.Bytes, 5e8)
	add("zero", budget.Bytes, 0)
	f, book, leading := newFixture(t), &budget.Book{}, true
	clock := clocktesting.NewFakePassiveClock(time.Unix(1_800_000_000, 0))
	if err := metrics.RegisterBudgets(f.noting, book, clock, func() bool { return leading }); err != nil {
		t.Fatal(err)
	}

	wantSeries := func(when string, n int) {
		t.Helper()
		if got := strings.Count(strings.Join(f.scrape(t), "\n"), "budget_spent_ratio{"); got != n {
			t.Errorf("%s, %d Budgets have series, want %d", when, got, n)
		}
	}
	wantSeries("before they are known", 0)
	book.SetBudgets(specs)
	wantSeries("before they are loaded", 0)
	book.Loaded()
	book.ChargeProbe("ns", nil, money.Price{PerGB: 4 * money.Unit}, money.Traffic{Bytes: 1e9}, clock.Now())
	wantSeries("on the leader", 500)
	want(t, "spent", f.scrape(t), true, `budget_spent_ratio{budget="cost",namespace="ns"} 0.8`,
		`budget_spent_ratio{budget="bytes",namespace="ns"} 2`, `budget_spent_ratio{budget="zero",namespace="ns"} 1`)
	leading = false
	wantSeries("on a standby", 0)
}
