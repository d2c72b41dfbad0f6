package identity

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// unknownUID is the UID of a Proxy that never existed.
const unknownUID types.UID = "6f1c3d1e-0000-4000-8000-00000000dead"

// placeLookalikes puts foreign instances of every kind into both zones, under names of their own.
// Some have the labels of an existing Proxy, and resemble its extra instances. Others have those of
// a Proxy that does not exist, and resemble orphans.
func (o *operator) placeLookalikes(round string, key types.NamespacedName, existingUID types.UID) {
	o.w.t.Helper()
	for zone, marked := range map[string][]lookalike{"zone-a": lookalikes(key, existingUID), "zone-b": lookalikes(key, unknownUID)} {
		for i, d := range marked {
			o.w.place(fmt.Sprintf("zones/%s/instances/%s-%d", zone, round, i), d.name, d.labels)
		}
	}
}

// A fleet goes through every possible event and is deleted, and then the garbage collector runs.
// Some foreign instances exist throughout, and others are added along the way.
func TestForeignInstancesSurviveEverything(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})
		keys := o.fleet()
		lost := o.cluster.proxy("team", "lost")
		existingUID := o.cluster.uid(keys[0])
		o.placeLookalikes("early", keys[0], existingUID)
		before := w.foreign()
		w.until("the fleet serves", func() bool { return o.serves(append(keys, lost)...) })
		orphan := w.of(crawlOwner, o.cluster.uid(lost))[0].Marks.UID

		for _, event := range []struct {
			what string
			do   func()
		}{
			{"a replacement asked for", func() { o.cluster.edit(keys[0], requestReplacement("now")) }},
			{"another port", func() { o.cluster.edit(keys[1], toPort(8080)) }},
			{"another zone", func() { o.cluster.edit(keys[2], inZone("zone-b")); o.cluster.edit(keys[2], toPort(8081)) }},
			{"an instance that stopped", func() { w.backend.Stop(o.cluster.get(keys[0]).Status.ProviderID, "") }},
			{"an instance that vanished", func() { w.backend.Vanish(o.cluster.get(keys[1]).Status.ProviderID) }},
			{"a status that got lost", func() { o.cluster.setStatus(keys[2], v1alpha1.ProxyStatus{}) }},
			{"a restart", o.start},
			{"a lost Proxy", func() { o.cluster.forceDelete(lost) }},
			{"more strangers", func() { o.placeLookalikes("late", keys[0], existingUID); before = w.foreign() }},
		} {
			event.do()
			w.rounds(2)
			w.until("the fleet serves again", func() bool { return o.serves(keys...) })
			w.untouched(before, event.what)
		}

		w.rounds(manyRounds)
		if len(o.collected) != 1 || o.collected[0].UID != orphan {
			w.t.Errorf("collected %v, want the one orphan", o.collected)
		}

		o.cluster.delete(keys...)
		w.until("the fleet is gone", func() bool { return o.cluster.gone(keys...) })
		o.placeLookalikes("last", keys[0], existingUID) // that Proxy is deleted by now
		before = w.foreign()
		w.rounds(2 * manyRounds)
		w.untouched(before, "everything of ours was deleted")
		w.nothing(w.of(crawlOwner), "something of ours")
		if len(o.collected) != 1 {
			w.t.Errorf("collected %v, want the one orphan and nothing since", o.collected)
		}
	})
}

// The garbage collector deletes only instances that this operator could have created. So every
// ownership label must be valid, including those that no call compares. Each instance here has the
// name that matches its UID, so that only its labels are wrong.
func TestMarksThatNobodyWroteAreNotCollected(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})
		keys := o.fleet()
		whole := provider.Marks{
			UID: string(unknownUID), Namespace: "team", Name: "dead", Installation: crawlOwner.Installation, Cluster: crawlOwner.Cluster,
			Spec: "v1-0123456789abcdef", Attempt: 1,
		}

		// These instances have valid labels and the matching name. Their deletion shows that the
		// sweeps work.
		control, newer := "zones/zone-a/instances/"+provider.NameFromUID(whole.UID), "zones/zone-b/instances/"+provider.NameFromUID(whole.UID)
		w.backend.Place(control, whole.ToMap(), 3128)
		later := whole
		later.Spec = "v99-whatever-a-newer-operator-writes"
		w.backend.Place(newer, later.ToMap(), 3128)

		for name, change := range map[string]func(*provider.Marks){
			"no-namespace":  func(m *provider.Marks) { m.Namespace = "" },
			"odd-namespace": func(m *provider.Marks) { m.Namespace = "no namespace" },
			"no-name":       func(m *provider.Marks) { m.Name = "" },
			"odd-name":      func(m *provider.Marks) { m.Name = "no/name" },
			"odd-uid":       func(m *provider.Marks) { m.UID = "to be filled in" },
			"half-a-uid":    func(m *provider.Marks) { m.UID = m.UID[:18] },
			"no-spec":       func(m *provider.Marks) { m.Spec = "" },
			"odd-spec":      func(m *provider.Marks) { m.Spec = "whatever" },
		} {
			m := whole
			m.UID = string(w.uid())
			change(&m)
			w.place("zones/zone-a/instances/"+provider.NameFromUID(m.UID), name, m.ToMap())
		}
		before := w.foreign()

		w.until("the fleet serves", func() bool { return o.serves(keys...) })
		w.rounds(manyRounds)

		w.untouched(before, "many sweeps")
		for _, id := range []string{control, newer} {
			if _, left := w.all()[id]; left {
				w.t.Errorf("%s, an orphan by all its marks, is still there: the sweeps show nothing", id)
			}
		}
	})
}
