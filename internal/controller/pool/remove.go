package pool

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// markSurplus gives a cause to the members that the pool has too many of.
func (d *decision) markSurplus() {
	keep := filter(d.members, kept)
	slices.SortStableFunc(keep, func(a, b *member) int {
		return cmp.Or(
			// A foreign member cannot be deleted, but no working member should go in its place.
			first(a.foreign(), b.foreign()),
			first(!a.serving(), !b.serving()), first(a.failing(), b.failing()), first(a.Spec.Cordoned, b.Spec.Cordoned),
			first(a.use.Unusable || !a.use.ExitBannedSince.IsZero(), b.use.Unusable || !b.use.ExitBannedSince.IsZero()),
			cmp.Compare(a.use.Load, b.use.Load), a.use.LastUsed.Compare(b.use.LastUsed),
		)
	})

	// After a scale-down during a rollout, the old members that still serve and their replacements
	// can exceed the surge together. The replacement of a banned member stays even if no request
	// waits any more, because the hourly budget has paid for it.
	old := count(d.members, func(m *member) bool { return !kept(m) && m.serving() && !d.mayExceedSurge(m) })
	beyondSurge := min(old, d.desired) + len(keep) - d.desired - d.surge
	surplus := max(len(keep)-d.desired, min(beyondSurge, count(keep, func(m *member) bool { return !m.serving() })), 0)
	for _, m := range keep[:surplus] {
		d.setCause(m, causeScaledDown)
	}
}

// remove deletes the members that have a cause and can go now.
func (d *decision) remove() {
	order := []cause{
		causeFailed, causeUnhealthy, causeExitRepeated, causeBanned, causeOutdated,
		causeExpired, causeScaledDown,
	}

	due := filter(d.members, func(m *member) bool { return !kept(m) })
	slices.SortStableFunc(due, func(a, b *member) int {
		return cmp.Or(first(!a.serving(), !b.serving()),
			cmp.Compare(slices.Index(order, a.cause), slices.Index(order, b.cause)))
	})

	serving, floor, gone := count(d.members, (*member).serving), d.floor(), map[*member]bool{}
	// spare is how many members with a budgeted cause already have a replacement.
	spare := count(d.members, kept) + count(d.members, budgeted) - d.desired
	for _, m := range due {
		if d.full() || m.serving() && serving <= floor {
			continue
		}

		if m.cause.budgeted() {
			// Without a replacement, the deletion leaves a gap that create fills for free. So it is
			// paid for here.
			if spare <= 0 && !d.spend() {
				continue
			}
			spare--
		}

		if m.serving() {
			serving--
		}
		gone[m] = true
		d.delete(m)
	}
	d.members = slices.DeleteFunc(d.members, func(m *member) bool { return gone[m] })
}

// floor returns how many members must keep serving. maxUnavailable applies once the template is
// known to work, or if there is no room to find that out with an extra member.
func (d *decision) floor() int {
	works := slices.ContainsFunc(d.members, func(m *member) bool { return m.ready() && m.current() && !m.staleCheck })
	if d.choose() != nil && (works || d.surge == 0) || d.noRoom() {
		return d.desired - d.unavailable
	}
	return d.desired
}

// noRoom reports whether a quota keeps the pool from adding a member.
func (d *decision) noRoom() bool {
	return d.choose() == nil && slices.ContainsFunc(d.placements, (*placement).atQuota)
}

func (d *decision) delete(m *member) {
	d.deletions = append(d.deletions, deletion{m.Proxy, m.cause})
	if p := d.placementNamed(m.Labels[v1alpha1.LabelPoolPlacement]); p != nil {
		p.terminating++
	}

	if m.cause == causeExitRepeated {
		repeats := ptr.Deref(d.status.Rotation.RepeatedExits, v1alpha1.Replacements{})
		d.status.Rotation.RepeatedExits = &v1alpha1.Replacements{
			Count:    int32Of(int(repeats.Count) + 1),
			LastTime: metav1.NewMicroTime(d.Now),
		}
		d.pausing = repeats.Count+1 >= maxRepeatedExits
	}
}
