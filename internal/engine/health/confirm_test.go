package health

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// startWithWorkingProxy lets the proxy "a" pass its first probe, and a minute pass.
func (r *rig) startWithWorkingProxy() {
	r.store.Apply(proxy("a", probedRarely))
	r.letWork("a")
	r.start()
	r.pass(time.Minute)
}

func TestConfirm_CountsOnlyAProbeThatBeganWithinTheGivenTime(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.startWithWorkingProxy()
		if r.engine.Confirm(keyOf("a"), time.Second) {
			t.Error("an old probe has confirmed the proxy")
		}

		r.pass(2 * time.Second)
		if !r.engine.Confirm(keyOf("a"), 3*time.Second) {
			t.Error("no early probe has confirmed the proxy")
		}
		if r.engine.Confirm(keyOf("unknown"), time.Hour) {
			t.Error("an unknown proxy was confirmed")
		}
	})
}

func TestConfirm_BoundsTheEarlyProbes(t *testing.T) {
	for name, c := range map[string]struct {
		working []string
		probes  int
	}{
		"a working proxy gets one in ten seconds": {working: []string{"a"}, probes: 6},
		"a failing proxy gets one":                {probes: 1},
	} {
		underTest(t, nil, func(r *rig) {
			r.startWithWorkingProxy()
			r.letWork(c.working...)
			probes := 0
			for range 60 {
				r.engine.Confirm(keyOf("a"), 0)
				probes += r.probesWithin(time.Second)
			}

			r.wantHealth("a", fleet.Healthy)
			if probes != c.probes {
				t.Errorf("%s: got %d probes in a minute, want %d", name, probes, c.probes)
			}
		})
	}
}
