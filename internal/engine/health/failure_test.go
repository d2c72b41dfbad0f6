package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestFailure_IsKnownFromTheFirstFailedProbeWithoutAStatusWrite(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		want := func(when, reason string) {
			if got := r.store.Get(keyOf("a")).Failure(); got.Reason != reason {
				r.t.Errorf("%s, the failure is %+v, want the reason %q", when, got, reason)
			}
		}
		r.store.Apply(proxy("a"))
		r.start()
		before, _ := r.engine.Verdict(keyOf("a"))
		r.end(r.take(), bad(v1alpha1.ReasonTimeout))
		r.store.Apply(proxy("a"))
		want("while it boots", v1alpha1.ReasonTimeout)
		r.expect()
		if after, _ := r.engine.Verdict(keyOf("a")); after != before {
			r.t.Errorf("the next reconcile would write %+v", after)
		}

		r.pass(12 * time.Second)
		r.end(r.take(), good(time.Millisecond))
		want("after a success", "")

		r.pass(12 * time.Second)
		r.end(r.take(), bad(v1alpha1.ReasonProxyRefused))
		want("while it is still Healthy", v1alpha1.ReasonProxyRefused)
		r.withheld("after one failure", fleet.WithheldNot)

		r.store.Apply(proxy("a", attempt(2)))
		want("for a new instance", "")
	})
}
