package embedded

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// scriptedProber lets a proxy pass after as many milliseconds as its port says. A port of 1 or 2
// fails for that reason.
type scriptedProber struct{}

func (scriptedProber) Probe(ctx context.Context, t health.Target) health.Result {
	switch t.Endpoint.Port {
	case 1:
		return health.Result{Reason: v1alpha1.ReasonDialFailed, Message: "connection refused"}
	case 2:
		return health.Result{Reason: v1alpha1.ReasonProxyAuthFailed, Message: "wrong password"}
	}

	select {
	case <-time.After(time.Duration(t.Endpoint.Port) * time.Millisecond):
	case <-ctx.Done():
	}
	return health.Result{OK: true, Reason: v1alpha1.ReasonProbeSucceeded}
}

func TestAwaitProxies_StartsWithHalfOfTheLowestTierOrLaterWithAny(t *testing.T) {
	for name, c := range map[string]struct {
		// ports has those of tier 0 and tier 1.
		ports [2][]int32
		after time.Duration
		err   string
	}{
		"half of the lowest tier":  {ports: [2][]int32{{100, 700, 2000, 1}, {10}}, after: 700 * time.Millisecond},
		"only a higher tier works": {ports: [2][]int32{{1, 1}, {10}}, after: 3 * time.Second},
		"one slow proxy":           {ports: [2][]int32{{1, 1, 8000}}, after: 8 * time.Second},
		"none works": {
			ports: [2][]int32{{1, 2, 2}}, after: 20 * time.Second,
			err: "no proxy has become healthy within 20s; 2 of 3 failed like this: proxy.test:2: wrong password",
		},
		"no proxy": {err: ErrNoProxies.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := &Instance{probes: newProbeLog(scriptedProber{})}
				var err error
				if in.engine, err = engine.New(engine.Options{
					Fleet: fleet.NewStore(), Clock: clock.RealClock{},
					Health: health.Options{Prober: in.probes},
				}); err != nil {
					t.Fatal(err)
				}
				var proxies []*v1alpha1.Proxy
				for tier, ports := range c.ports {
					for _, port := range ports {
						p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
							Mode: v1alpha1.ModeExternal, Tier: int32(tier),
							Endpoint: &v1alpha1.Endpoint{Host: "proxy.test", Port: port},
						}}
						p.Name = string(rune('a' + len(proxies)))
						proxies = append(proxies, p)
					}
				}
				engine.NewLoader(in.engine, nil).SetProxies(fromList, proxies, nil)
				defer in.run(t.Context(), in.engine.Health.Start)()

				began := time.Now()
				got := ""
				if err = in.AwaitProxies(t.Context(), nil); err != nil {
					got = err.Error()
				}
				if took := time.Since(began); took < c.after || took > c.after+2*proxiesPoll || got != c.err {
					t.Errorf("it returned %v after %s of simulated time, want %q after %s", err, took, c.err, c.after)
				}
			})
		})
	}
}
