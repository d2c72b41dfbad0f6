package rotating_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
)

// A number returns only after every other one has been given out or held since.
func TestSequence_GivesOutEveryFreeNumberBeforeItRepeatsOne(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		ids := rotating.IDs{Count: 1 + random.Uint64N(12)}
		var q rotating.Sequence
		var holds []uint64

		// givenAt and busyAt have the last step at which a number was given out, and at which it
		// was given out or held.
		givenAt, busyAt := make([]int, ids.Count), make([]int, ids.Count)
		for step := 1; step < 300; step++ {
			for _, n := range holds {
				busyAt[n] = step
			}
			n := q.Next(ids)
			allHeld := slices.Min(busyAt) == step
			if n >= ids.Count || !allHeld && slices.Contains(holds, n) {
				t.Fatalf("seed %d: got %d of %d while %v are held", seed, n, ids.Count, holds)
			}
			if slices.Min(busyAt) < givenAt[n] {
				t.Fatalf("seed %d: %d has returned before number %d", seed, n, slices.Index(busyAt, slices.Min(busyAt)))
			}

			givenAt[n], busyAt[n] = step, step
			if random.IntN(2) == 0 {
				q.Hold(n)
				holds = append(holds, n)
			}

			if len(holds) > 0 && random.IntN(2) == 0 {
				i := random.IntN(len(holds))
				q.Release(holds[i])
				holds = slices.Delete(holds, i, i+1)
			}
		}
	}
}

func TestSequence_BeginsAtARandomPlace(t *testing.T) {
	var a, b rotating.Sequence
	ids := rotating.Words(12, 36)
	if n := a.Next(ids); n == b.Next(ids) {
		t.Errorf("both begin at %d", n)
	}
	if n := a.Next(rotating.IDs{}); n != 0 {
		t.Errorf("got %d without IDs", n)
	}
}
