package fleet_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func choosing(countries ...string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) {
		p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{
			Choices: map[string]v1alpha1.ChoiceValues{"country": countries},
		})
	}
}

// Proxies gain, change and lose their choices. Few have any, so that Page uses the index for rare
// values and the sorted keys for others.
func TestStore_FindsProxiesByTheirChoices(t *testing.T) {
	s, random := fleet.NewStore(), rand.New(rand.NewPCG(1, 2))
	all := map[string]*fleet.Proxy{}
	selectors := []map[string]string{
		nil, {"country": "c1"}, {"country": "only"}, {"country": "c1-sessid-1"},
		{"half": "1"}, {"half": "0", "country": "c2"}, {"absent": "1"},
	}

	byChoice := 0
	for step := range 2000 {
		i := random.IntN(150)
		n := fmt.Sprintf("p%03d", i)
		p := managed(n)
		p.Attributes = map[string]string{"half": fmt.Sprint(i % 2), "country": fmt.Sprint("c", i%25)}

		switch random.IntN(60) {
		case 0:
			choosing("c1", "only")(p)
		case 1:
			choosing("c2")(p)
		case 2:
			choosing("*")(p)
		case 3:
			p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{})
		}

		all[n] = p
		s.Apply(p)
		if random.IntN(10) == 0 {
			delete(all, n)
			s.Remove(p.Key, p.UID)
		}

		if step%20 != 0 {
			continue
		}

		for _, selector := range selectors {
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(n string) bool {
				return !all[n].Matches(selector)
			})
			listed, paged := namesIn(s.List("ns", selector)), namesIn(allPages(s, selector))
			if !slices.Equal(listed, want) || !slices.Equal(paged, want) || s.Fewest(selector) < len(want) {
				t.Fatalf("step %d, %v: listed %v, paged %v, at most %d, want %v",
					step, selector, listed, paged, s.Fewest(selector), want)
			}

			if selector["country"] == "only" {
				byChoice += len(want)
			}
		}
	}

	if byChoice == 0 {
		t.Error("no proxy was found by a choice")
	}
}

func TestStore_FewestCountsProxiesWithChoicesOnce(t *testing.T) {
	s, german := fleet.NewStore(), map[string]string{"country": "de"}
	inGermany := func(p *fleet.Proxy) { p.Attributes = german }
	s.Apply(managed("a", inGermany))
	s.Apply(managed("b"))
	s.Apply(managed("vendor", inGermany, choosing("us")))
	if got := s.Fewest(german); got != 2 {
		t.Errorf("got %d, want 2", got)
	}

	s.Apply(managed("vendor"))
	if got := s.Fewest(german); got != 1 {
		t.Errorf("without the choices: got %d, want 1", got)
	}
}

func allPages(s *fleet.Store, selector map[string]string) (all []*fleet.Proxy) {
	var after *types.NamespacedName
	for {
		page, more := s.Page(after, selector, 3, func(*fleet.Proxy) bool { return true })
		all = append(all, page...)
		if !more {
			return all
		}
		after = &page[len(page)-1].Key
	}
}

func namesIn(proxies []*fleet.Proxy) (names []string) {
	for _, p := range proxies {
		names = append(names, p.Key.Name)
	}
	return names
}
