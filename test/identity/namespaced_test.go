package identity

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// Two operators are each confined to one namespace of a cluster, so neither can see the other's
// Proxies. If they have the same owner, which --installation-id makes possible, only the namespace
// label distinguishes their instances.
func TestNamespacedOperators(t *testing.T) {
	t.Parallel()
	same, other := provider.Owner{Installation: "crawl", Cluster: "here"}, provider.Owner{Installation: "archive", Cluster: "here"}
	for name, tc := range map[string]struct {
		owner   provider.Owner // of the second operator
		collect bool
	}{
		"same installation ID, with --gc-allow-namespaced":    {same, true},
		"same installation ID, without --gc-allow-namespaced": {same, false},
		"installation IDs of their own":                       {other, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, providertest.KindGCP) // namespaces do not depend on the kind of backend
			c := w.cluster()
			a := w.operator(settings{name: "A", owner: same, cluster: c, namespace: "a", collects: tc.collect})
			b := w.operator(settings{name: "B", owner: tc.owner, cluster: c, namespace: "b", collects: tc.collect})

			withoutTheOther(w, a, b)
			withoutTheOther(w, b, a)
		})
	}
}

// withoutTheOther stops the operator down. While it is stopped, one of its Proxies is deleted and
// another is force-deleted. One Proxy of the running operator is force-deleted too.
func withoutTheOther(w *world, up, down *operator) {
	w.t.Helper()
	mine, theirs := up.pair(), down.pair()
	w.until("both serve", func() bool { return up.serves(mine...) && down.serves(theirs...) })
	uids := []types.UID{up.cluster.uid(theirs[0]), up.cluster.uid(theirs[1])}
	before, lost := w.of(down.owner, uids...), w.of(up.owner, up.cluster.uid(mine[1]))

	down.down = true
	down.cluster.delete(theirs[0])
	down.cluster.forceDelete(theirs[1])
	up.cluster.forceDelete(mine[1])
	w.rounds(manyRounds)
	w.untouched(before, "their operator was down")
	expectCollected(w, up, lost[0].Marks.UID)
	if !up.serves(mine[0]) {
		w.t.Errorf("%s no longer serves:\n%s", up.name, w.describe())
	}

	down.start()
	w.until("the deleted one is gone", func() bool { return down.cluster.gone(theirs[0]) })
	w.rounds(manyRounds)
	expectCollected(w, down, string(uids[1]))
	w.nothing(w.of(down.owner, uids[0]), "the instance of a deleted Proxy")

	up.cluster.delete(mine[0])
	w.until("all is gone", func() bool { return up.cluster.gone(mine[0]) })
}

// pair creates two Proxies in the operator's namespace. Both operators use the same names.
func (o *operator) pair() []types.NamespacedName {
	o.w.t.Helper()
	n := o.w.uids / 4
	return []types.NamespacedName{
		o.cluster.proxy(o.namespace, fmt.Sprintf("one-%d", n)), o.cluster.proxy(o.namespace, fmt.Sprintf("two-%d", n)),
	}
}

// expectCollected checks that, since the last check, o has collected the orphan with that UID and
// nothing else. If o may not collect, it checks that the orphan remains.
func expectCollected(w *world, o *operator, uid string) {
	w.t.Helper()
	left := w.of(o.owner, types.UID(uid))
	if !o.collects {
		if len(left) != 1 || len(o.collected) > 0 {
			w.t.Errorf("%s may not collect: of the orphan there is %v, collected was %v", o.name, left, o.collected)
		}
		return
	}

	if len(left) > 0 || len(o.collected) != 1 || o.collected[0].UID != uid {
		w.t.Errorf("%s collected %v, want the orphan of %s; of it there is %v", o.name, o.collected, uid, left)
	}
	o.collected = nil
}
