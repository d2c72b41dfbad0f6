package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestTheVerdictInTheStatusAppliesBeforeTheFirstProbe(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", reported(fleet.Healthy)))
		if _, ok := r.engine.Verdict(keyOf("a")); ok {
			t.Error("a verdict before the start")
		}

		r.start()
		if h := r.health("a"); h != fleet.Healthy {
			t.Errorf("health %v", h)
		}

		r.idle() // the first probe is spread over the interval
		r.pass(10 * time.Second)
		r.end(r.take(), good(50*time.Millisecond))
		r.pass(20 * time.Second)
		r.expect()
		if h := r.health("a"); h != fleet.Healthy {
			t.Errorf("health %v after it was confirmed", h)
		}
	})
}

func TestSeededVerdictLapses(t *testing.T) {
	for _, seed := range []fleet.Health{fleet.Healthy, fleet.Unhealthy} {
		underTest(t, nil, func(r *rig) {
			r.store.Apply(proxy("a", reported(seed)))
			r.start()
			r.pass(10 * time.Second)
			hanging := r.take()
			r.pass(19900 * time.Millisecond)
			if h := r.health("a"); h != seed {
				t.Errorf("health %v too early", h)
			}

			r.pass(200 * time.Millisecond)
			r.expect("a Unknown NotProbed")
			r.end(hanging, good(0))
			r.expect("a Healthy ProbeSucceeded")
		})
	}
}

// What the status says about another endpoint (edited while nobody watched) is no verdict about
// this one: it is probed at once instead.
func TestAReportAboutAnotherSubjectIsNotSeeded(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", reported(fleet.Healthy), func(p *fleet.Proxy) { p.Reported.Subject.Endpoint.Port++ }))
		r.start()
		if h := r.health("a"); h != fleet.HealthUnknown {
			t.Errorf("health %v", h)
		}

		r.end(r.take(), good(0))
		if h := r.health("a"); h != fleet.Healthy {
			t.Errorf("health %v after the probe", h)
		}
	})
}

// Real transitions need a full run after a restart, too.
func TestSeededVerdictNeedsAFullRun(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", reported(fleet.Healthy), func(p *fleet.Proxy) { p.Probe.FailureThreshold = 2 }))
		r.start()
		r.pass(10 * time.Second)
		r.end(r.take(), bad(v1alpha1.ReasonTimeout))
		r.expect()
		r.pass(9900 * time.Millisecond)
		r.end(r.take(), bad(v1alpha1.ReasonTimeout))
		r.expect("a Unhealthy Timeout")
	})
}

func TestKeysAfterTheStartAreNotSeeded(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.start()
		r.apply(proxy("a", reported(fleet.Healthy)))
		r.expect("a Unknown ")
		r.end(r.take(), good(0))
		r.expect("a Healthy ProbeSucceeded")
	})
}
