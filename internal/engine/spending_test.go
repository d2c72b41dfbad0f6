package engine_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

// A gateway's report takes up to half a second, and a crash may forget less than two.
func TestSpending_IsOnDiskBeforeACrashCanForgetTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spec := &budget.Spec{ID: "daily", Namespace: "ns", Period: budget.Day, Measure: budget.Bytes, Limit: 1000}
		open := func(path string) *budget.Book {
			e, err := engine.New(engine.Options{
				Fleet: fleet.NewStore(), Clock: clock.RealClock{}, UsageStore: file.New(path),
				Health: health.Options{Prober: health.NewProber(health.ProberOptions{})},
			})
			if err != nil {
				t.Fatal(err)
			}
			e.Budgets.SetBudgets([]*budget.Spec{spec})

			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- e.Keeper.Start(ctx) }()
			t.Cleanup(func() {
				stop()
				<-ended
			})
			synctest.Wait()
			return &e.Budgets
		}

		running, crashed := t.TempDir(), t.TempDir()
		open(filepath.Join(running, "usage")).ChargeProbe("ns", nil, money.Price{}, money.Traffic{Bytes: 400}, time.Now())
		<-time.After(1400 * time.Millisecond)
		if err := os.CopyFS(crashed, os.DirFS(running)); err != nil {
			t.Fatal(err)
		}

		if status, _ := open(filepath.Join(crashed, "usage")).Status(spec, time.Now()); status.Spent.Bytes != 400 {
			t.Errorf("after the crash, %d bytes are spent, want 400", status.Spent.Bytes)
		}
	})
}
