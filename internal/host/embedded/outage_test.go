package embedded

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// outageProber fails the proxies whose ports are at most dead.
type outageProber struct{ dead atomic.Int32 }

func (p *outageProber) Probe(_ context.Context, t health.Target) health.Result {
	if t.Endpoint.Port <= p.dead.Load() {
		return health.Result{Reason: v1alpha1.ReasonDialFailed, Message: "connection refused"}
	}
	return health.Result{OK: true, Reason: v1alpha1.ReasonProbeSucceeded}
}

func TestReportOutages_SaysOnceThatAllProxiesFailAndOnceThatOneIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		prober, notices := &outageProber{}, make(chan string, 10_000)
		in := &Instance{probes: newProbeLog(prober), o: Options{Notify: func(text string) { notices <- text }}}
		var err error
		if in.engine, err = engine.New(engine.Options{
			Fleet: fleet.NewStore(), Clock: clock.RealClock{}, Health: health.Options{Prober: in.probes},
		}); err != nil {
			t.Fatal(err)
		}
		var proxies []*v1alpha1.Proxy
		for name, port := range map[string]int32{"a": 1, "b": 2} {
			p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
				Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "proxy.test", Port: port},
			}}
			p.Name = name
			proxies = append(proxies, p)
		}
		engine.NewLoader(in.engine, nil).SetProxies(fromList, proxies, nil)
		defer in.run(t.Context(), in.engine.Health.Start)()
		defer in.ReportOutages(t.Context(), nil)()

		for _, step := range []struct {
			dead int32
			want []string
		}{
			{dead: 1},
			{dead: 2, want: []string{
				"epx: no proxy passes its health check; 2 of 2 failed like this: proxy.test:2: connection refused",
			}},
			{dead: 1, want: []string{"epx: a proxy passes its health check again"}},
			{dead: 0},
		} {
			prober.dead.Store(step.dead)
			<-time.After(10 * time.Minute) // of simulated time
			var got []string
			for len(notices) > 0 {
				got = append(got, <-notices)
			}

			if failing := in.Failures(nil).Failing; !slices.Equal(got, step.want) || failing != int(step.dead) {
				t.Errorf("with %d dead proxies, %d count as failing and the notices are %q, want %q",
					step.dead, failing, got, step.want)
			}
		}
	})
}
