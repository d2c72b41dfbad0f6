package identity

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// An operator with a new installation ID treats its own instances as foreign. It reports that on
// every Proxy and changes no instance. With the old ID restored, it continues as before, and
// collects what was orphaned in the meantime.
func TestChangedInstallationID(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		old, renamed := provider.Owner{Installation: "before", Cluster: "here"}, provider.Owner{Installation: "after", Cluster: "here"}
		o := w.operator(settings{name: "operator", owner: old, cluster: w.cluster()})
		kept, edited, stopped, deleted := o.cluster.proxy("team", "kept"), o.cluster.proxy("team", "edited"), o.cluster.proxy("team", "stopped"), o.cluster.proxy("team", "deleted")
		w.until("the fleet serves", func() bool { return o.serves(kept, edited, stopped, deleted) })
		before, keptOne := w.of(old), w.of(old, o.cluster.uid(kept))
		w.backend.Stop(o.cluster.planned(stopped, "zone-a"), "")

		o.restartAs(renamed)
		w.round()
		expectRenamed(w, o, kept, edited, stopped, deleted)

		o.cluster.edit(edited, toPort(8080), requestReplacement("now"))
		o.cluster.delete(deleted)
		fresh := o.cluster.proxy("team", "fresh")
		w.rounds(manyRounds)
		w.untouched(before, "the installation ID was changed")
		expectRenamed(w, o, kept, edited, stopped)
		if !o.cluster.gone(deleted) || !o.serves(fresh) || len(o.collected) > 0 {
			w.t.Errorf("the Proxy of an instance that is foreign now has to go, a new one to serve, nothing to be collected (%v):\n%s", o.collected, w.describe())
		}
		since := w.of(renamed)

		o.restartAs(old)
		w.until("everything heals", func() bool { return o.serves(kept, edited, stopped) && o.cluster.conflicts(fresh) })
		w.rounds(manyRounds)
		w.untouched(since, "the installation ID was changed back")
		w.untouched(keptOne, "the installation ID was changed and changed back")
		if len(o.collected) != 1 || o.collected[0].Name != "deleted" {
			w.t.Errorf("collected were %v, want what was deleted meanwhile", o.collected)
		}
	})
}

// expectRenamed checks what a user sees on Proxies whose instances belong to the previous
// installation ID.
func expectRenamed(w *world, o *operator, keys ...types.NamespacedName) {
	w.t.Helper()
	for _, key := range keys {
		want := `the existing instance belongs to installation "before", not "after"`
		if p := o.cluster.get(key); !o.cluster.conflicts(key) || !strings.Contains(message(p), want) || o.serves(key) {
			w.t.Errorf("%s: %s %s: %q, want a Conflict that says %q", key, p.Status.Phase, reason(p), message(p), want)
		}
	}
}

// The cluster's ID is not a setting, but a fleet that is restored into another cluster has the same
// problem.
func TestFleetRestoredIntoAnotherCluster(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		here, there := provider.Owner{Installation: "crawl", Cluster: "here"}, provider.Owner{Installation: "crawl", Cluster: "there"}
		o := w.operator(settings{name: "operator", owner: here, cluster: w.cluster()})
		keys := o.fleet()
		w.until("the fleet serves", func() bool { return o.serves(keys...) })
		before := w.of(here)

		o.restartAs(there)
		w.rounds(manyRounds)
		for _, key := range keys {
			if !o.cluster.conflicts(key) {
				w.t.Errorf("%s has to conflict:\n%s", key, w.describe())
			}
		}

		o.cluster.delete(keys...)
		w.until("the copies are gone", func() bool { return o.cluster.gone(keys...) })
		w.rounds(manyRounds)
		w.untouched(before, "its Proxies were deleted in another cluster")
	})
}
