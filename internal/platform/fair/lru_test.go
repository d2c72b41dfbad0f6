package fair

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLRU_AgreesWithAPlainListOnRandomOperations(t *testing.T) {
	type item struct {
		principal        string
		key, value, size int
	}

	var model []item // the least recently used first
	var c LRU[int, int]
	random, principals := rand.New(rand.NewPCG(1, 2)), []string{"a", "b", "c"}
	held := func(principal string) (size int) {
		for _, it := range model {
			if it.principal == principal {
				size += it.size
			}
		}
		return size
	}

	oldest := func(principal string) int {
		return slices.IndexFunc(model, func(it item) bool { return it.principal == principal })
	}
	for step := range 5000 {
		next := item{principals[random.IntN(3)], random.IntN(20), step, 1 + random.IntN(5)}
		i := slices.IndexFunc(model, func(it item) bool { return it.key == next.key })
		switch op := random.IntN(7); {
		case op < 3:
			c.Put(next.principal, next.key, next.value, next.size)
			if i >= 0 {
				next.principal = model[i].principal
				model = slices.Delete(model, i, i+1)
			}
			model = append(model, next)
		case op == 3:
			c.Use(next.key)
			if i >= 0 {
				used := model[i]
				model = append(slices.Delete(model, i, i+1), used)
			}
		case op == 4:
			c.Resize(next.key, next.size)
			if i >= 0 {
				model[i].size = next.size
			}
		case op == 5:
			c.Delete(next.key)
			model = slices.DeleteFunc(model, func(it item) bool { return it.key == next.key })
		default:
			c.Trim(next.principal, 8)
			for held(next.principal) > 8 {
				model = slices.Delete(model, oldest(next.principal), oldest(next.principal)+1)
			}
		}

		want := map[int]int{}
		for _, it := range model {
			want[it.key] = it.value
		}
		if got := maps.Collect(c.All()); !maps.Equal(got, want) ||
			c.Get(next.key) != want[next.key] || c.Size() != held("a")+held("b")+held("c") {
			t.Fatalf("step %d: the entries are %v with size %d, want %v", step, got, c.Size(), model)
		}
		for _, p := range principals {
			if c.Held(p) != held(p) || held(p) > held(c.Largest("a")) ||
				held(p) > 0 && c.Oldest(p) != model[oldest(p)].key {
				t.Fatalf("step %d: the size, the rank or the oldest entry of %s does not fit %v", step, p, model)
			}
		}
	}
}
