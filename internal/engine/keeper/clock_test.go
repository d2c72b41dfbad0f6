package keeper_test

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

// keep loads content from the file at path, and saves it there until stop is called. It must run in
// a bubble, because the file expires its entries by the process's own clock.
func keep(t *testing.T, path string, content keeper.Content) (stop func()) {
	k := keeper.New(keeper.Options{
		Store: file.New(path), Clock: clock.RealClock{},
		Parts: []keeper.Part{{Content: content, Every: time.Second}},
	})

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- k.Start(ctx) }()
	synctest.Wait()

	return func() {
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
}

func TestABudgetKeepsItsSpendingThroughAStartWithAClockThatIsAhead(t *testing.T) {
	monthly := &budget.Spec{ID: "monthly", Namespace: "ns", Period: budget.Month, Measure: budget.Bytes, Limit: 1000}
	right := time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC)

	// run starts a Keeper at the given time, spends bytes, and returns what is left of the Budget.
	run := func(path string, at time.Time, bytes int64) (remaining int64) {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(time.Until(at))
			var book budget.Book
			book.SetBudgets([]*budget.Spec{monthly})
			defer keep(t, path, &book)()

			book.ChargeProbe("ns", nil, money.Price{}, money.Traffic{Bytes: bytes}, at)
			status, _ := book.Status(monthly, at)
			remaining = status.Remaining
		})
		return remaining
	}

	for _, days := range []int{40, 366} {
		path := filepath.Join(t.TempDir(), "usage")
		run(path, right, 900)
		run(path, right.AddDate(0, 0, days), 1)
		if remaining := run(path, right, 0); remaining != 100 {
			t.Errorf("after a start %d days ahead, %d bytes are left, want 100", days, remaining)
		}
	}
}

func TestUsageIsKeptThroughAStartWithAWrongClock(t *testing.T) {
	right := time.Date(2030, 1, 10, 12, 0, 0, 0, time.UTC)
	proxy := &fleet.Proxy{Endpoint: fleet.Endpoint{Host: "192.0.2.1"}, Price: money.Price{PerHour: money.Unit}}

	// run starts a Keeper at the given time, counts one request, and returns the usage that q selects.
	run := func(path string, at time.Time, q usage.Query) (total usage.Figures) {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(time.Until(at))
			archive := usage.NewArchive(clock.RealClock{}, logr.Discard())
			defer keep(t, path, archive)()

			archive.SetFleet([]*fleet.Proxy{proxy})
			archive.Add("a", "shop.example", usage.GroupOf(proxy), usage.Figures{Connections: 1})
			report, err := archive.Report(q)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range report.Sums {
				total.Add(f)
			}
		})
		return total
	}

	all := usage.Query{By: usage.BySite}
	for _, days := range []int{2, 3650, -40} {
		path := filepath.Join(t.TempDir(), "usage")
		for ago := 6; ago >= 0; ago -= 3 {
			run(path, right.AddDate(0, 0, -ago), all)
		}
		run(path, right.AddDate(0, 0, days), all)

		if got := run(path, right, usage.Query{By: usage.ByHour, Since: right}); got.Connections != 2 {
			t.Errorf("after a start %d days ahead, the last hour has %d requests, want 2", days, got.Connections)
		}
		// The proxy has existed for a week by then. Only the hour of the wrong start may be charged twice.
		got := run(path, right.AddDate(0, 0, 1), usage.Query{By: usage.BySite, Since: right.AddDate(0, 0, -6)})
		if got.Connections != 5 || got.Cost() < 168*money.Unit || got.Cost() > 169*money.Unit {
			t.Errorf("after a start %d days ahead, %d requests have cost %s, want 5 and 168", days, got.Connections, got.Cost())
		}
	}
}
