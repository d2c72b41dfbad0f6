package keeper_test

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

func TestABudgetKeepsItsSpendingThroughAStartWithAClockThatIsAhead(t *testing.T) {
	monthly := &budget.Spec{ID: "monthly", Namespace: "ns", Period: budget.Month, Measure: budget.Bytes, Limit: 1000}
	right := time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC)

	// run starts a Keeper at the given time, spends bytes, and returns what is left of the Budget.
	// It uses a bubble, because the file expires its entries by the process's own clock.
	run := func(path string, at time.Time, bytes int64) (remaining int64) {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(time.Until(at))
			var book budget.Book
			book.SetBudgets([]*budget.Spec{monthly})
			k := keeper.New(keeper.Options{
				Store: file.New(path), Clock: clock.RealClock{},
				Parts: []keeper.Part{{Content: &book, Every: time.Second}},
			})

			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- k.Start(ctx) }()
			synctest.Wait()

			book.ChargeProbe("ns", nil, money.Price{}, money.Traffic{Bytes: bytes}, at)
			status, _ := book.Status(monthly, at)
			remaining = status.Remaining

			stop()
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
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
