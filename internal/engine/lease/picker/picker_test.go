package picker

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

type item struct {
	entry     Entry[*item]
	proxy     *fleet.Proxy
	rank      policy.Rank
	hindrance policy.Hindrance
}

func (i *item) Status(policy.Target, time.Time) policy.Status {
	return policy.Status{Hindrance: i.hindrance}
}

// Package lease tests picks with selectors, targets and cooldowns against a scan. This test also
// checks the private bookkeeping.
func TestPicker_AgreesWithAScanAndKeepsItsCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limits := DefaultLimits()
		limits.LogLength = rapid.SampledFrom([]int{1, 64}).Draw(t, "log")
		limits.Members = rapid.SampledFrom([]int{0, limits.Members}).Draw(t, "members")
		limits.Rankings = rapid.SampledFrom([]int{2, limits.Rankings}).Draw(t, "rankings")
		limits.FreeEffort, limits.EffortPerPick = rapid.IntRange(0, 20).Draw(t,
			"free"), rapid.IntRange(0, 10).Draw(t, "perPick")

		p := New[*item](fleet.NewStore(), nil, limits) // only selectors need the lookup
		items := map[types.NamespacedName]*item{}
		keys := rapid.Custom(func(t *rapid.T) types.NamespacedName {
			return types.NamespacedName{
				Namespace: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "namespace"),
				Name:      fmt.Sprint(rapid.IntRange(0, 9).Draw(t, "name")),
			}
		})
		put := func(t *rapid.T) {
			key := keys.Draw(t, "key")
			i := items[key]
			if i == nil {
				tier := policy.Tier(rapid.IntRange(0, 2).Draw(t, "tier"))
				i = &item{
					proxy: &fleet.Proxy{Key: key, Tier: tier},
					rank:  policy.Rank{Tier: tier, Name: key.Name, Namespace: key.Namespace},
				}
				items[key] = i
				p.Add(&i.entry, i, i.proxy, i.rank)
			}

			i.hindrance = rapid.SampledFrom([]policy.Hindrance{
				policy.Free, policy.Free, policy.Unavailable, policy.Full, policy.Cooling,
			}).Draw(t, "hindrance")
			i.rank.Load, i.rank.LastUse = rapid.IntRange(0, 2).Draw(t,
				"load"), rapid.Uint64Range(0, 5).Draw(t, "lastUse")
			p.Update(&i.entry, i.proxy, i.rank)
		}

		pick := func(t *rapid.T) {
			q := Query{
				Namespaces: rapid.SampledFrom([][]string{nil, {"a"}, {"b"}, {"b", "a"}}).Draw(t, "namespaces"),
				Prefer: rapid.SampledFrom([]policy.Prefer{policy.PreferLatency, policy.PreferRotation}).Draw(t,
					"prefer"),
				Bars: rapid.SampledFrom([]policy.Bars{
					nil, {{Tiers: policy.Above(0)}}, {{Tiers: policy.Below(2)}},
					{{Namespace: "a", Tiers: policy.Above(0)}},
				}).Draw(t, "bars")}

			var want *item
			var count [policy.Hindrances]int
			for _, i := range items {
				if !q.Matches(i.proxy) {
					continue
				}
				count[i.hindrance]++
				if i.hindrance == policy.Free && (want == nil || q.Prefer.Compare(&i.rank, &want.rank) < 0) {
					want = i
				}
			}

			var wantRefusal Refusal
			if want == nil {
				wantRefusal = Refusal{
					Considered:  count[policy.Unavailable] + count[policy.Full] + count[policy.Cooling],
					Unavailable: count[policy.Unavailable],
					Full:        count[policy.Full], Cooling: count[policy.Cooling],
				}
			}

			if got, refusal, ok := p.Pick(&q, Cooldowns[*item]{}, nil, time.Time{}); got != want ||
				refusal != wantRefusal || ok != (want != nil) {
				t.Fatalf("Pick(%+v) = %v, %+v, %t; want %v, %+v", q, got, refusal, ok, want, wantRefusal)
			}
		}

		t.Repeat(map[string]func(*rapid.T){
			"put": put, "put 2": put, "pick": pick, "pick 2": pick,
			"remove": func(t *rapid.T) {
				if key := keys.Draw(t, "key"); items[key] != nil {
					p.Remove(&items[key].entry)
					delete(items, key)
				}
			},
			"reset": func(*rapid.T) { p.Reset() },
			"": func(t *rapid.T) {
				members := 0
				for _, k := range p.byClass {
					members += k.size
				}

				if members != p.members || len(p.entries) != len(items) || p.Rankings() > limits.Rankings {
					t.Fatalf("%d members counted as %d, %d entries for %d items, %d rankings",
						members, p.members, len(p.entries), len(items), p.Rankings())
				}

				for key, i := range items {
					if p.entries[i.entry.number] != &i.entry || p.ordered[i.entry.index] != &i.entry {
						t.Fatalf("%s is not stored under its number %d and its index %d",
							key, i.entry.number, i.entry.index)
					}
				}
			},
		})
	})
}
