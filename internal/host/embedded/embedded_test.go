package embedded

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// slowStore is empty. It calls loading before it responds.
type slowStore struct{ loading func() error }

func (s slowStore) Load(context.Context, func([]store.Entry)) (store.Loaded, error) {
	return store.Loaded{}, s.loading()
}
func (slowStore) Write(context.Context, store.Batch) error { return nil }
func (slowStore) Close() error                             { return nil }

func TestStart_ProbesWaitForTheSpendingUnlessItsStoreFails(t *testing.T) {
	for _, failure := range []error{nil, errors.New("the disk has failed")} {
		synctest.Test(t, func(t *testing.T) {
			in, loads := &Instance{o: Options{Inputs: Inputs{Objects: &Objects{}}}, fleet: fleet.NewStore()}, 0
			in.o.UsageStore = slowStore{func() error {
				loads++
				synctest.Wait()
				if loads == 1 && in.engine.Health.Synced() {
					t.Error("the health checks have begun before the spending is known")
				}
				return failure
			}}
			defer in.Stop()
			if err := in.startEngine(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// spentMeter has a spent Budget for every proxy.
type spentMeter struct{}

func (spentMeter) Charge(*fleet.Proxy, money.Traffic) {}
func (spentMeter) Spent(*fleet.Proxy) (string, bool)  { return "all", true }

func TestAwaitProxies_NamesTheBudgetThatPausesEveryProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &Instance{probes: newProbeLog(scriptedProber{})}
		var err error
		if in.engine, err = engine.New(engine.Options{
			Fleet: fleet.NewStore(), Clock: clock.RealClock{}, Health: health.Options{Prober: in.probes},
		}); err != nil {
			t.Fatal(err)
		}
		p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "proxy.test", Port: 10},
		}}
		p.Name = "a"
		engine.NewLoader(in.engine, nil).SetProxies(fromList, []*v1alpha1.Proxy{p}, nil)
		checks, err := health.New(health.Options{
			Store: in.engine.Fleet, Clock: clock.RealClock{}, Prober: in.probes, Meter: spentMeter{},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer in.run(t.Context(), checks.Start)()

		if err := in.AwaitProxies(t.Context(), nil); err == nil ||
			!strings.Contains(err.Error(), "the Budget all is spent") {
			t.Errorf("the error is %v", err)
		}
	})
}
