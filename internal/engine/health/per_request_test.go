package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func pricedPerRequest(p *fleet.Proxy) {
	spec := v1alpha1.ProxySpec{Price: &v1alpha1.Price{PerRequest: "0.001"}}
	p.Price.PerRequest = 1
	p.Probe = spec.Probe()
	p.DefaultInterval = true
}

func TestPerRequest_IsProbedOnlyWhenThatIsNeeded(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		// Each probe has one byte, so the meter counts them.
		wantProbes := func(when string, want int64) {
			if got := m.bytes.Swap(0); got != want {
				t.Errorf("%s, there were %d probes, want %d", when, got, want)
			}
		}

		r.answerAll(Result{OK: true, Bytes: 1})
		r.store.Apply(proxy("a", pricedPerRequest))
		r.start()
		r.pass(time.Hour)
		wantProbes("in the first hour", 1)

		for range 30 {
			r.engine.ProbeSoon(keyOf("a"))
			r.engine.Doubt(keyOf("a"))
			r.pass(time.Second)
		}

		wantProbes("while gateways report failures", 1)
		r.answerAll(Result{Reason: v1alpha1.ReasonTimeout, Bytes: 1})
		r.pass(4 * time.Minute)
		r.wantVerdict("a", "Unhealthy Timeout")
		wantProbes("once the proxy fails", 3)
		r.answerAll(Result{OK: true, Bytes: 1})
		r.pass(time.Hour)
		wantProbes("after it has recovered", 1)
	})
}

func TestPerRequest_FollowsAnIntervalOnceItIsStated(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		r.answerAll(Result{OK: true, Bytes: 1})
		r.store.Apply(proxy("a", pricedPerRequest))
		r.start()
		r.pass(time.Minute)
		r.store.Apply(proxy("a", pricedPerRequest, func(p *fleet.Proxy) { p.DefaultInterval = false }))
		r.pass(time.Hour)
		if got := m.bytes.Load(); got < 10 {
			t.Errorf("an interval of five minutes has given %d probes in an hour", got)
		}
	})
}
