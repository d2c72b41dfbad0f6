package identity

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// clone copies the Proxy's instance, with all its labels, into both zones, as an administrator might.
func (w *world) clone(cluster *cluster, key types.NamespacedName, suffix string) {
	w.t.Helper()
	original := w.all()[cluster.get(key).Status.ProviderID]
	w.place(original.ID+suffix, "a clone beside the original", original.Marks.ToMap())
	w.place("zones/zone-b/instances/"+key.Namespace+"-"+key.Name+suffix, "a clone under a name of its own", original.Marks.ToMap())
}

// An administrator has cloned the machines, for example to investigate a problem, and the clones
// have all the ownership labels. They do not belong to this operator, whatever happens to the
// Proxies that their labels name. They are neither extra instances of an existing Proxy nor orphans
// of a deleted one, and they do not delay the deletion of a Proxy.
func TestClonedMachines(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})
		keys := o.fleet()
		lost := o.cluster.proxy("team", "lost")
		w.until("the fleet serves", func() bool { return o.serves(append(keys, lost)...) })
		originals := w.of(crawlOwner)

		for _, key := range append(keys, lost) {
			w.clone(o.cluster, key, "-1")
		}
		clones := w.foreign()
		w.rounds(manyRounds)
		w.untouched(append(originals, clones...), "the fleet was cloned")
		if !o.serves(append(keys, lost)...) || len(o.collected) > 0 {
			w.t.Errorf("the fleet suffers from its clones, or something was collected (%v):\n%s", o.collected, w.describe())
		}

		for _, event := range []struct {
			what string
			do   func()
		}{
			{"a replacement asked for", func() { o.cluster.edit(keys[0], requestReplacement("now")) }},
			{"an instance that vanished", func() { w.backend.Vanish(o.cluster.get(keys[1]).Status.ProviderID) }},
			{"a status that got lost", func() { o.cluster.setStatus(keys[2], v1alpha1.ProxyStatus{}) }},
			{"a restart", o.start},
			{"a lost Proxy", func() { o.cluster.forceDelete(lost) }},
			{"clones of what has been made since", func() { w.clone(o.cluster, keys[0], "-2"); clones = w.foreign() }},
		} {
			event.do()
			w.rounds(2)
			w.until("the fleet serves again", func() bool { return o.serves(keys...) })
			w.untouched(clones, event.what)
		}

		w.rounds(manyRounds)
		if len(o.collected) != 1 || o.collected[0].Name != "lost" {
			w.t.Errorf("collected %v, want the lost one and none of its clones", o.collected)
		}

		o.cluster.delete(keys...)
		w.until("the Proxies are gone", func() bool { return o.cluster.gone(keys...) })
		w.rounds(2 * manyRounds)
		w.untouched(clones, "the Proxies were deleted")
		if left := w.of(crawlOwner); len(left) != len(clones) || len(o.collected) != 1 {
			w.t.Errorf("left are %v, want the clones alone; collected were %v", left, o.collected)
		}
	})
}
