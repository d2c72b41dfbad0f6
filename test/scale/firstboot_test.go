package scale

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// A real VM runs for minutes before it has installed its proxy. The proxies here start after three
// minutes or a little later, so that the starts fall at every point between two probes.
func TestFirstBoot_AVMIsReadySoonAfterItsProxyStarts(t *testing.T) {
	t.Parallel()
	const (
		vms     = 12
		install = 3 * time.Minute
		stagger = 10 * time.Second
		limit   = v1alpha1.DefaultProbeInterval * 3 / 2
	)

	simulate(t, setting{}, func(t *testing.T, w *world) {
		for i := range vms {
			w.prober.cut(nth(i), true)
			w.add(i)
		}
		w.until(time.Minute, "the VMs run", func() bool {
			return w.count(func(p *v1alpha1.Proxy) bool { return p.Status.IP != "" }) == vms
		})

		w.pass(install)
		if n := w.count(isUnhealthy); n != vms {
			t.Fatalf("%d of %d VMs are Unhealthy before their proxies start", n, vms)
		}

		startedAt := map[types.NamespacedName]time.Time{}
		w.always(func() {
			for key, at := range startedAt {
				if time.Since(at) >= limit && !ready(w.get(key)) {
					t.Fatalf("%s is not Ready %s after its proxy has started", key.Name, time.Since(at))
				}
			}
		})
		for i := range vms {
			w.prober.cut(nth(i), false)
			startedAt[nth(i)] = time.Now()
			w.pass(stagger)
		}
		w.pass(limit)
	})
}
