package identity

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// ownerPairs returns the ways in which two operators can have different owners.
func ownerPairs() map[string][2]provider.Owner {
	return map[string][2]provider.Owner{
		"same installation ID in two clusters": {{Installation: "crawl", Cluster: "one"}, {Installation: "crawl", Cluster: "two"}},
		"two installations in one cluster":     {{Installation: "crawl", Cluster: "one"}, {Installation: "archive", Cluster: "one"}},
	}
}

// everyPair runs test with two complete operators that have different owners and separate API servers.
func everyPair(t *testing.T, test func(w *world, a, b *operator)) {
	t.Parallel()
	for name, owners := range ownerPairs() {
		t.Run(name, func(t *testing.T) {
			everyKind(t, func(_ *testing.T, w *world) {
				a := w.operator(settings{name: "A", owner: owners[0], cluster: w.cluster()})
				b := w.operator(settings{name: "B", owner: owners[1], cluster: w.cluster()})
				test(w, a, b)
			})
		})
	}
}

// fleet creates a few Proxies, whose names are the same for every operator.
func (o *operator) fleet() []types.NamespacedName {
	o.w.t.Helper()
	return []types.NamespacedName{
		o.cluster.proxy("team", "exit-1"), o.cluster.proxy("team", "exit-2", inZone("zone-b")), o.cluster.proxy("other", "exit-1"),
	}
}

// Each operator in turn loses all its Proxies, in every possible way. The other one is not affected.
func TestTwoFleetsOnOneBackend(t *testing.T) {
	everyPair(t, func(w *world, a, b *operator) {
		theirs := map[*operator][]types.NamespacedName{a: a.fleet(), b: b.fleet()}
		w.until("both fleets served", func() bool { return a.serves(theirs[a]...) && b.serves(theirs[b]...) })

		for _, turn := range [][2]*operator{{a, b}, {b, a}} {
			loser, other := turn[0], turn[1]
			keys, before := theirs[loser], w.of(other.owner)
			left := w.of(loser.owner, loser.cluster.uid(keys[0]))

			loser.cluster.forceDelete(keys[0])
			loser.down = true
			w.rounds(manyRounds)
			w.untouched(left, "an orphan's own operator was away")

			loser.start()
			loser.cluster.delete(keys[1:]...)
			w.until("everything is deleted", func() bool { return loser.cluster.gone(keys...) && len(w.of(loser.owner)) == 0 })
			w.rounds(manyRounds)
			w.untouched(before, loser.name+" lost its fleet")
			if len(loser.collected) != 1 || len(other.collected) > 1 {
				w.t.Errorf("%s collected %v, %s collected %v", loser.name, loser.collected, other.name, other.collected)
			}
			if !other.serves(theirs[other]...) {
				w.t.Errorf("%s suffers from what %s lost:\n%s", other.name, loser.name, w.describe())
			}

			theirs[loser] = loser.fleet()
			w.until("the lost fleet is made anew", func() bool { return loser.serves(theirs[loser]...) })
		}
	})
}

// After etcd is restored into another cluster, both clusters have a Proxy with the same UID, so
// both need the same name on the backend. The first one gets it. The other reports a conflict for
// as long as that lasts, whatever its user does, and can be deleted.
func TestSameUIDOnBothSides(t *testing.T) {
	everyPair(t, func(w *world, a, b *operator) {
		ka, kb := collide(w, a, b)
		before := w.of(a.owner)
		for _, l := range before {
			w.guarded[l.ID] = "an instance of A"
		}

		for _, change := range []struct {
			what string
			do   func()
		}{
			{"B wanted its names", func() {}},
			{"B's Proxies were edited", func() {
				for _, key := range kb {
					b.cluster.edit(key, toPort(8080), requestReplacement("now"))
				}
			}},
			{"B restarted", b.start},
			{"B's Proxies were deleted", func() { b.cluster.delete(kb...) }},
		} {
			change.do()
			w.rounds(manyRounds)
			w.untouched(before, change.what)

			for _, key := range kb {
				if p := b.cluster.get(key); p != nil && !b.cluster.conflicts(key) {
					w.t.Errorf("after %s: %s has to conflict:\n%s", change.what, key, w.describe())
				}
			}
			if !a.serves(ka...) {
				w.t.Errorf("after %s: A no longer serves:\n%s", change.what, w.describe())
			}
		}

		if !b.cluster.gone(kb...) {
			w.t.Errorf("B's Proxies cannot be deleted:\n%s", w.describe())
		}
	})
}

// collide gives b two Proxies with the UIDs of a's. For one, a's instance already exists. For the
// other, both operators begin in the same round, so that a's creation is in progress when b's is sent.
func collide(w *world, a, b *operator) (ka, kb []types.NamespacedName) {
	w.t.Helper()
	pair := func(name string) {
		key := types.NamespacedName{Namespace: "team", Name: name}
		kb = append(kb, b.cluster.proxy(key.Namespace, key.Name, withUID(a.cluster.uid(key))))
	}

	ka = []types.NamespacedName{a.cluster.proxy("team", "first")}
	w.until("A serves", func() bool { return a.serves(ka...) })
	pair("first")

	ka = append(ka, a.cluster.proxy("team", "at-once"))
	pair("at-once")
	w.until("A serves and B conflicts", func() bool { return a.serves(ka...) && b.cluster.conflicts(kb[0]) && b.cluster.conflicts(kb[1]) })

	for _, key := range kb {
		m := w.all()[b.cluster.planned(key, "zone-a")].Marks
		if text, want := message(b.cluster.get(key)), b.owner.Foreign(m, m.UID); want == nil || !strings.Contains(text, want.Error()) {
			w.t.Errorf("%s does not say whose its instance's place is: %q, want %v", key, text, want)
		}
	}
	return ka, kb
}

// The second operator gets the name when the first releases it. The first one's garbage collector
// knows that its Proxy with that UID is deleted, but leaves the new instance alone.
func TestTheNamePassesOn(t *testing.T) {
	everyPair(t, func(w *world, a, b *operator) {
		ka := a.cluster.proxy("team", "exit")
		w.until("A serves", func() bool { return a.serves(ka) })
		kb := b.cluster.proxy("team", "exit", withUID(a.cluster.uid(ka)))
		w.until("B conflicts", func() bool { return b.cluster.conflicts(kb) })

		// The backend may already know the idempotency token of the second attempt, too.
		a.cluster.edit(ka, requestReplacement("again"))
		w.until("A has its second instance", func() bool { p := a.cluster.get(ka); return p.Status.Instance.Attempt > 1 && a.serves(ka) })
		w.until("B conflicts again", func() bool { return b.cluster.conflicts(kb) })

		a.cluster.delete(ka)
		w.until("B serves", func() bool { return b.serves(kb) })
		before := w.of(b.owner)
		w.rounds(manyRounds)
		w.untouched(before, "A's Proxy of that UID died")
	})
}

// In different zones, the two instances do not conflict, although backends with idempotency tokens
// see the same token for both creations.
func TestSameUIDInTwoZones(t *testing.T) {
	everyPair(t, func(w *world, a, b *operator) {
		ka := a.cluster.proxy("team", "exit")
		kb := b.cluster.proxy("team", "exit", withUID(a.cluster.uid(ka)), inZone("zone-b"))
		w.until("both serve", func() bool { return a.serves(ka) && b.serves(kb) })
		w.rounds(manyRounds)
		before := w.of(b.owner)

		a.cluster.delete(ka)
		w.until("A's is gone", func() bool { return a.cluster.gone(ka) && len(w.of(a.owner)) == 0 })
		w.rounds(manyRounds)
		w.untouched(before, "the other zone's was deleted")

		b.cluster.delete(kb)
		w.until("B's is gone", func() bool { return b.cluster.gone(kb) })
		w.nothing(w.of(b.owner), "B's instance")
	})
}
