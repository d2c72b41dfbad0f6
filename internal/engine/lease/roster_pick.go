package lease

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// passedOver is how many proxies in cooldown for one target the picker skips one by one. With more, the target may get a
// ranking of its own.
const passedOver = 64

// maxPassedSets is what that many reports can put into cooldown: an account and up to two exits each.
const maxPassedSets = 3 * passedOver

// newPicker returns an empty picker for the seats of the roster.
func (ro *roster) newPicker(limits picker.Limits) *picker.Picker[*seat] {
	return picker.New(ro.o.Fleet, func(name types.NamespacedName) *picker.Entry[*seat] {
		if s := ro.seats[name]; s != nil {
			return &s.entry
		}
		return nil
	}, limits)
}

// pick returns the best seat for q that is not in avoid, or nil and the reason why there is none.
func (ro *roster) pick(q picker.Query, avoid []types.NamespacedName, now time.Time) (*seat, picker.Refusal) {
	var few [passedOver]*picker.Entry[*seat]
	best, refusal, _ := ro.picker.Pick(&q, ro.inCooldownFor(q.Target, few[:0]), avoid, now)
	return best, refusal
}

// inCooldownFor describes the seats that are in cooldown for target. It appends their list to entries, which must be empty.
func (ro *roster) inCooldownFor(target policy.Target, entries []*picker.Entry[*seat]) picker.Cooldowns[*seat] {
	sets := ro.cooldowns.setsFor(target, maxPassedSets)
	many := picker.Cooldowns[*seat]{Many: true, Estimate: len(sets)}
	if len(sets) > maxPassedSets {
		return many
	}
	for set := range sets {
		for _, s := range set.seats {
			if slices.Contains(entries, &s.entry) {
				continue
			}
			if len(entries) == passedOver {
				return many
			}
			entries = append(entries, &s.entry)
		}
	}
	return picker.Cooldowns[*seat]{Entries: entries, Estimate: len(sets)}
}
