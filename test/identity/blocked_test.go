package identity

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// blockedFleet is a fleet in which each Proxy finds a different foreign instance under the name of
// its own instance.
type blockedFleet struct {
	w *world
	o *operator
	// every says that only every n-th lookalike is used. With 1, all of them are used.
	every int
	keys  []types.NamespacedName
	// unblocked is a Proxy whose instance's name is free.
	unblocked types.NamespacedName
	// foreign has the foreign instances as they were when they were placed.
	foreign []providertest.Leftover
}

// newBlockedFleet creates one Proxy for each lookalike, or for every n-th, and one unblocked Proxy.
func newBlockedFleet(w *world, every int) *blockedFleet {
	w.t.Helper()
	s := &blockedFleet{w: w, every: every, o: w.operator(settings{name: "operator", owner: crawlOwner, cluster: w.cluster()})}
	s.unblocked = s.o.cluster.proxy("team", "well")
	for range len(lookalikesAtOurID(s.unblocked, s.o.cluster.uid(s.unblocked))) / every {
		s.keys = append(s.keys, s.o.cluster.proxy("team", "exit-"+string(w.uid()[33:])))
	}
	return s
}

// placeForeign puts the foreign instances at the IDs that the Proxies' instances need.
func (s *blockedFleet) placeForeign() {
	s.w.t.Helper()
	for i, key := range s.keys {
		d := lookalikesAtOurID(key, s.o.cluster.uid(key))[i*s.every]
		s.w.place(s.o.cluster.planned(key, "zone-a"), d.name, d.labels)
	}
	s.foreign = s.w.foreign()
}

// expectUnharmed checks that the foreign instances are unchanged, that the blocked Proxies report a
// conflict, that the unblocked one serves, and that nothing was collected.
func (s *blockedFleet) expectUnharmed(after string) {
	s.w.t.Helper()
	s.w.untouched(s.foreign, after)
	for _, key := range s.keys {
		if s.o.cluster.get(key) != nil && !s.o.cluster.conflicts(key) {
			s.w.t.Errorf("after %s: %s has to conflict with %s:\n%s", after, key, s.w.guarded[s.o.cluster.planned(key, "zone-a")], s.w.describe())
		}
	}
	if !s.o.serves(s.unblocked) || len(s.o.collected) > 0 {
		s.w.t.Errorf("after %s: collected %v, or the others suffer:\n%s", after, s.o.collected, s.w.describe())
	}
}

// runLifecycle edits the Proxies as users do, restarts the operator, deletes the Proxies, and then
// lets the garbage collector run some more.
func (s *blockedFleet) runLifecycle() {
	s.w.t.Helper()
	s.w.rounds(manyRounds)
	s.expectUnharmed("their coming")

	for _, key := range s.keys {
		s.o.cluster.edit(key, toPort(8080), requestReplacement("now"))
	}
	s.w.rounds(manyRounds / 2)
	s.expectUnharmed("the Proxies were to be replaced")

	s.o.start()
	s.w.rounds(2)
	s.expectUnharmed("a restart")

	s.o.cluster.delete(s.keys[:len(s.keys)-1]...)
	s.o.cluster.forceDelete(s.keys[len(s.keys)-1])
	s.w.until("the Proxies are gone", func() bool { return s.o.cluster.gone(s.keys...) })
	s.w.rounds(manyRounds)
	s.expectUnharmed("the Proxies were deleted")
}

func TestSomebodyWasThereFirst(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		every := 1
		if w.backend.Kind() != providertest.KindGCP {
			every = 3 // every kind of backend reads labels in the same way
		}
		s := newBlockedFleet(w, every)

		s.placeForeign()
		w.rounds(8)
		s.runLifecycle()
	})
}

// Until its next list, the observer does not know about the change, so the operator must not act on
// what the observer remembers.
func TestSomebodyTookThePlaceOfOurs(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		s := newBlockedFleet(w, 3)
		w.until("the fleet serves", func() bool { return s.o.serves(append(s.keys, s.unblocked)...) })
		w.rounds(4)

		for _, key := range s.keys {
			w.backend.Vanish(s.o.cluster.planned(key, "zone-a"))
		}
		s.placeForeign()
		w.round()
		s.expectUnharmed("their coming")
		s.runLifecycle()
	})
}

// During a replacement, the name is free for a moment: the old instance is gone, and the next
// attempt has not been sent.
func TestSomebodyCameDuringAReplacement(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		s := newBlockedFleet(w, 5)
		w.until("the fleet serves", func() bool { return s.o.serves(append(s.keys, s.unblocked)...) })

		for _, key := range s.keys {
			s.o.cluster.edit(key, requestReplacement("now"))
			s.o.reconcile(key) // withdraws the address and deletes the instance
		}
		w.clock.Step(tick)
		if n := len(w.of(crawlOwner)); n != 1 {
			w.t.Fatalf("%d instances stand, want the one of the Proxy that is not replaced", n)
		}

		s.placeForeign()
		w.until("every Proxy conflicts", func() bool { return s.conflict() })
		s.runLifecycle()
	})
}

// Once the foreign instances are gone, every Proxy gets its instance without any manual action.
func TestSomebodyLeaves(t *testing.T) {
	everyKind(t, func(_ *testing.T, w *world) {
		s := newBlockedFleet(w, 5)
		s.placeForeign()
		w.until("every Proxy conflicts", func() bool { return s.conflict() })

		for _, key := range s.keys {
			w.removeForeign(s.o.cluster.planned(key, "zone-a"))
		}
		w.until("every Proxy serves", func() bool { return s.o.serves(s.keys...) })
	})
}

func (s *blockedFleet) conflict() bool {
	for _, key := range s.keys {
		if !s.o.cluster.conflicts(key) {
			return false
		}
	}
	return true
}
