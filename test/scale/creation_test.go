package scale

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// An instance that runs immediately is read twice: after its creation, and at its first health
// verdict. The status writes for its address and its verdict cause no further read.
func TestOwnWritesCostNoReadsOfTheBackend(t *testing.T) {
	t.Parallel()
	quick := providertest.BackendOptions{BootDelay: time.Nanosecond}
	simulate(t, setting{backend: quick, latency: 10 * time.Millisecond}, func(t *testing.T, w *world) {
		w.pass(time.Second)

		start := time.Now()
		var keys []types.NamespacedName
		for i := range 3 {
			keys = append(keys, w.add(i))
		}
		w.pass(45 * time.Second)

		gets := byUID(w.cloud.since(start, opGet))
		for _, key := range keys {
			if p := w.get(key); p.Status.Phase != v1alpha1.PhaseReady || len(gets[string(p.UID)]) > 2 {
				t.Errorf("%s is %s after %d Gets, want Ready after 2", p.Name, p.Status.Phase, len(gets[string(p.UID)]))
			}
		}
	})
}
