package lease

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxSkipped is the maximum number of proxies in cooldown for one target that the picker skips one
// by one. If there are more, the picker may build a separate ranking for that target.
const maxSkipped = 64

// maxSkippedSets is the maxSkipped limit on proxies, converted to sets of cooldowns. A report on
// one proxy starts cooldowns in up to three sets: the proxy's own, and those of two exits.
const maxSkippedSets = 3 * maxSkipped

// newPicker returns an empty picker for the roster's proxies.
func (ro *roster) newPicker(limits picker.Limits) *picker.Picker[*seat] {
	return picker.New(ro.o.Fleet, func(name types.NamespacedName) *picker.Entry[*seat] {
		if s := ro.seats[name]; s != nil {
			return &s.entry
		}
		return nil
	}, limits)
}

// pick returns the best proxy for q that is not in avoid, or nil and the reason why there is none.
func (ro *roster) pick(q picker.Query, avoid []types.NamespacedName, now time.Time) (*seat, picker.Refusal) {
	var few [maxSkipped]*picker.Entry[*seat]
	best, refusal, _ := ro.picker.Pick(&q, ro.inCooldownFor(q.Target, few[:0]), avoid, now)
	return best, refusal
}

// inCooldownFor tells the picker which proxies are in cooldown for target. It builds their list by
// appending to entries, which must be empty.
func (ro *roster) inCooldownFor(target policy.Target, entries []*picker.Entry[*seat]) picker.Cooldowns[*seat] {
	sets := ro.cooldowns.setsFor(target, maxSkippedSets)
	many := picker.Cooldowns[*seat]{Many: true, Estimate: len(sets)}
	if len(sets) > maxSkippedSets {
		return many
	}

	for set := range sets {
		for _, s := range set.seats {
			if slices.Contains(entries, &s.entry) {
				continue
			}
			if len(entries) == maxSkipped {
				return many
			}
			entries = append(entries, &s.entry)
		}
	}
	return picker.Cooldowns[*seat]{Entries: entries, Estimate: len(sets)}
}
