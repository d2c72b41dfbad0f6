package lease

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/picker"
)

// passedOver is how many proxies in cooldown for one target the picker skips one by one. With more, the target may get a
// ranking of its own.
const passedOver = 64

// maxPassedSets is what that many reports can cool: an account and up to two exits each.
const maxPassedSets = 3 * passedOver

// newPicker returns an empty picker for the seats of l.
func (l *Ledger) newPicker(limits picker.Limits) *picker.Picker[*seat] {
	return picker.New(l.o.Fleet, func(name types.NamespacedName) *picker.Entry[*seat] {
		if s := l.seats[name]; s != nil {
			return &s.entry
		}
		return nil
	}, limits)
}

// class returns q without its target. The result shares the namespaces and the selector with q.
func (q *Query) class() picker.Class {
	return picker.Class{Namespaces: q.Namespaces, Selector: q.Selector, Prefer: q.Prefer, Schemes: q.Schemes, Uncapped: q.uncapped}
}

func (q *Query) matches(p *fleet.Proxy) bool {
	c := q.class()
	return c.Matches(p)
}

// pick returns the best seat for q, or nil and the reason why there is none. l.mu is held.
func (l *Ledger) pick(q Query, now time.Time, avoid ...types.NamespacedName) (*seat, *NoMatchError) {
	var few [passedOver]*picker.Entry[*seat]
	best, refusal, ok := l.picker.Pick(&picker.Query{Class: q.class(), Target: q.Target}, l.coldFor(q.Target, few[:0]), avoid, now)
	if ok {
		return best, nil
	}
	return nil, &NoMatchError{
		Considered: refusal.Considered, AtCapacity: refusal.Full, InCooldown: refusal.Cooling, Unhealthy: refusal.Unavailable,
		FreeAt: refusal.FreeAt, Expected: refusal.Considered == 0 && l.poolFor(q.class(), canGrow) != nil,
	}
}

// coldFor describes the seats that are in cooldown for target. It uses cold, which must be empty, as the buffer for their list.
func (l *Ledger) coldFor(target string, cold []*picker.Entry[*seat]) picker.Cooldowns[*seat] {
	sets := l.coolingFor(target)
	many := picker.Cooldowns[*seat]{Many: true, Estimate: len(sets)}
	if len(sets) > maxPassedSets {
		return many
	}
	for cs := range sets {
		for _, s := range cs.seats {
			if slices.Contains(cold, &s.entry) {
				continue
			}
			if len(cold) == passedOver {
				return many
			}
			cold = append(cold, &s.entry)
		}
	}
	return picker.Cooldowns[*seat]{Entries: cold, Estimate: len(sets)}
}
