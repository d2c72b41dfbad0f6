package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestRecovery_OfOneProxyRechecksThoseThatHaveFailedWithIt(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		failing := []string{"a", "b", "gone"}
		for _, name := range failing {
			r.store.Apply(proxy(name, probedRarely))
		}
		r.letWork(failing...)
		r.start()
		r.pass(time.Second)

		r.letWork()
		for _, name := range failing {
			r.engine.Doubt(keyOf(name))
		}
		r.pass(5 * time.Second)
		r.wantHealth("b", fleet.Unhealthy)

		r.letWork("a", "b")
		r.engine.ProbeSoon(keyOf("a"))
		r.wantProbes(time.Minute, 3, 3)
		r.wantHealth("b", fleet.Healthy)
		r.wantHealth("gone", fleet.Unhealthy)

		// A proxy that keeps failing and recovering causes no further probes of the others.
		r.letWork("b")
		for range 3 {
			r.engine.ProbeSoon(keyOf("a"))
			r.pass(2 * time.Second)
		}
		r.wantHealth("a", fleet.Unhealthy)
		r.letWork("a", "b")
		r.engine.ProbeSoon(keyOf("a"))
		r.wantProbes(time.Minute, 1, 1)
	})
}
