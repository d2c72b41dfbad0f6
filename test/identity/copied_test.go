package identity

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// statusSource is a Proxy X with a working instance, whose whole status a test copies to other Proxies.
type statusSource struct {
	w        *world
	o        *operator
	x        types.NamespacedName
	status   v1alpha1.ProxyStatus
	instance []providertest.Leftover
}

// newStatusSource creates the Proxy X. Its name decides which Proxy gets an address that both X and
// a copy claim.
func newStatusSource(w *world, name string) statusSource {
	w.t.Helper()
	o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})
	x := o.cluster.proxy("team", name)
	w.until("X serves", func() bool { return o.serves(x) })
	return statusSource{w: w, o: o, x: x, status: o.cluster.get(x).Status, instance: w.of(o.owner)}
}

// copies creates one Proxy of every kind that a status may be copied to.
func (v statusSource) copies() map[string]types.NamespacedName {
	v.w.t.Helper()
	served := map[string]types.NamespacedName{
		"a Proxy that serves":    v.o.cluster.proxy("team", "copy-1"),
		"a Proxy elsewhere":      v.o.cluster.proxy("team", "copy-2", inZone("zone-b")),
		"a Proxy that conflicts": v.o.cluster.proxy("team", "copy-3"),
	}
	v.w.place(v.o.cluster.planned(served["a Proxy that conflicts"], "zone-a"), "a machine without labels", nil)
	v.w.until("the others serve", func() bool { return v.o.serves(served["a Proxy that serves"], served["a Proxy elsewhere"]) })

	served["a Proxy that was never looked at"] = v.o.cluster.proxy("team", "copy-4")
	served["a Proxy of another namespace"] = v.o.cluster.proxy("other", "exit")
	return served
}

// overwrite replaces the status of each of the copies with that of X.
func (v statusSource) overwrite(copies map[string]types.NamespacedName) {
	v.w.t.Helper()
	for _, y := range copies {
		v.o.cluster.setStatus(y, v.status)
	}
}

// expectConflicts checks that every copy reports a conflict with X and does not serve.
func (v statusSource) expectConflicts(copies map[string]types.NamespacedName) {
	v.w.t.Helper()
	want := fmt.Sprintf("the existing instance belongs to Proxy UID %q", v.o.cluster.uid(v.x))
	for what, y := range copies {
		if p := v.o.cluster.get(y); !v.o.cluster.conflicts(y) || !strings.Contains(message(p), want) || v.o.serves(y) {
			v.w.t.Errorf("%s has a copied status and must say so, with %s in the message:\n%s", what, want, v.w.describe())
		}
	}
}

// survives checks that X's instance is unchanged and that X still serves.
func (v statusSource) survives(after string) {
	v.w.t.Helper()
	v.w.untouched(v.instance, after)
	if !v.o.serves(v.x) {
		v.w.t.Errorf("after %s X no longer serves:\n%s", after, v.w.describe())
	}
}

func TestCopiedStatus(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		v := newStatusSource(w, "victim")
		cluster := v.o.cluster
		copies := v.copies()
		foreign := w.foreign()

		v.overwrite(copies)
		w.round()
		v.expectConflicts(copies)

		w.rounds(manyRounds)
		v.survives("its status was copied")

		for _, y := range copies {
			cluster.edit(y, toPort(8080), requestReplacement("now"))
		}
		w.rounds(manyRounds / 2)
		v.expectConflicts(copies)
		v.survives("the copies were edited")

		v.o.start()
		w.rounds(2)
		v.expectConflicts(copies)

		keys := slices.Collect(maps.Values(copies))
		cluster.delete(keys...)
		w.until("the copies are gone", func() bool { return cluster.gone(keys...) })
		w.rounds(manyRounds)
		v.survives("the copies were deleted")
		w.untouched(foreign, "the copies were deleted")
		if left := w.of(v.o.owner); len(left) != 1 {
			w.t.Errorf("there is %v, want X's instance alone", left)
		}
	})
}

// A starting operator trusts the stored status, including the health verdict, until its first
// reconcile. Until then, the names of two Proxies that claim one address decide which has it.
func TestStatusCopiedWhileTheOperatorWasDown(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a-victim", "victim"} {
		t.Run(name, func(t *testing.T) {
			everyKind(t, func(_ *testing.T, w *world) {
				v := newStatusSource(w, name)
				copies := v.copies()

				v.overwrite(copies)
				v.o.start()
				w.round()
				v.expectConflicts(copies)
				w.rounds(manyRounds)
				v.survives("its status was copied")
			})
		})
	}
}

// A user can resolve the conflict by deleting X or by clearing the copied statuses.
func TestCopiedStatusHeals(t *testing.T) {
	t.Parallel()
	for name, heal := range map[string]func(v statusSource, copies map[string]types.NamespacedName){
		"X is deleted": func(v statusSource, _ map[string]types.NamespacedName) { v.o.cluster.delete(v.x) },
		"the statuses are cleared": func(v statusSource, copies map[string]types.NamespacedName) {
			for _, y := range copies {
				v.o.cluster.setStatus(y, v1alpha1.ProxyStatus{})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			everyKind(t, func(_ *testing.T, w *world) {
				v := newStatusSource(w, "victim")
				copies := v.copies()
				v.overwrite(copies)
				w.rounds(2)

				heal(v, copies)
				recovering := maps.Clone(copies)
				delete(recovering, "a Proxy that conflicts")
				keys := slices.Collect(maps.Values(recovering))
				w.until("the copies serve again", func() bool { return v.o.serves(keys...) })
				w.rounds(manyRounds)

				for what, y := range recovering {
					if own := w.of(v.o.owner, v.o.cluster.uid(y)); len(own) != 1 || !v.o.serves(y) {
						w.t.Errorf("of %s there is %v:\n%s", what, own, w.describe())
					}
				}
				if !v.o.cluster.gone(v.x) {
					v.survives("the copies were taken back")
				}
			})
		})
	}
}

// Each of two statuses names the other Proxy's instance. Both Proxies report the conflict, no
// instance is changed, and deleting both Proxies leaves nothing behind.
func TestExchangedStatuses(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		v := newStatusSource(w, "victim")
		cluster := v.o.cluster
		y := cluster.proxy("team", "copy", inZone("zone-b"))
		w.until("Y serves", func() bool { return v.o.serves(y) })
		before := w.of(v.o.owner)

		cluster.setStatus(v.x, cluster.get(y).Status)
		cluster.setStatus(y, v.status)
		w.rounds(manyRounds)
		w.untouched(before, "two statuses were exchanged")
		if !cluster.conflicts(v.x) || !cluster.conflicts(y) {
			w.t.Errorf("both have to conflict:\n%s", w.describe())
		}

		cluster.delete(v.x, y)
		w.until("both are gone", func() bool { return cluster.gone(v.x, y) })
		w.nothing(w.of(v.o.owner), "an instance")
	})
}

// A recent status may describe a creation that is still in progress. So the absence of the copy's own
// instance cannot be confirmed immediately, and its Proxy is released only once it is confirmed.
func TestCopiedStatusOfACreationUnderWay(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		o := w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})
		x, y := o.cluster.proxy("team", "victim"), o.cluster.proxy("team", "copy", inZone("zone-b"))

		o.reconcile(x)
		o.cluster.setStatus(y, o.cluster.get(x).Status)
		o.cluster.edit(y, func(p *v1alpha1.Proxy) { p.Finalizers = []string{v1alpha1.FinalizerInstance} })
		// After this step, X's instance is visible, but a creation for Y could still be in progress.
		w.clock.Step(10 * time.Second)

		o.reconcile(y)
		o.cluster.delete(y)
		o.reconcile(y)
		if o.cluster.gone(y) {
			w.t.Error("Y was released although a creation sent under its record could still come about")
		}

		w.until("X serves and Y is gone", func() bool { return o.serves(x) && o.cluster.gone(y) })
		before := w.of(o.owner, o.cluster.uid(x))
		w.rounds(manyRounds)
		w.untouched(before, "the copy was deleted")
	})
}
