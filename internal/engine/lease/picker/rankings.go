package picker

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// membersPerEntry raises Limits.Members for large fleets: the cached rankings together may always
// have this many members for each proxy in the Picker.
const membersPerEntry = 8

// cached is a ranking in Picker.byClass.
type cached[T Item] struct {
	*ranking[T]
	used uint64
	size int // how much this ranking contributes to Picker.members
}

// holds reports whether the ranking for c and target is cached and usable.
func (p *Picker[T]) holds(c *Class, target policy.Target) bool {
	p.writeName(c, target)
	k := p.byClass[string(p.name)]
	return k != nil && !p.stale(k.ranking)
}

// affords reports whether the ranking for c and target is cached or may be built now. If it allows
// a ranking that needs more than Limits.FreeEffort entries examined, it deducts their number from
// p.budget. The ranking of the whole fleet is always allowed, and is not charged.
func (p *Picker[T]) affords(c *Class, target policy.Target) bool {
	if p.holds(c, target) {
		return true
	}

	effort := p.effort(c)
	if effort <= p.limits.FreeEffort {
		return true
	}
	if target == noTarget && len(c.Selector) == 0 && len(c.Namespaces) == 0 && len(c.Bars) == 0 {
		return true // glance needs the whole fleet's ranking anyway
	}

	p.budget = min(p.budget+p.limits.EffortPerPick, len(p.entries))
	if p.budget < effort {
		return false
	}
	p.budget -= effort
	return true
}

// rankingOf returns the up-to-date ranking for c and target, and builds it if necessary.
func (p *Picker[T]) rankingOf(c *Class, target policy.Target, now time.Time) *ranking[T] {
	p.writeName(c, target)
	p.clock++
	k := p.byClass[string(p.name)]
	if k != nil && !p.stale(k.ranking) {
		k.used = p.clock
		p.catchUp(k, now)
		if !k.broken {
			return k.ranking
		}
	}

	if k != nil {
		p.drop(string(p.name))
	}
	members := slices.DeleteFunc(p.candidates(c), func(e *Entry[T]) bool { return !c.Matches(e.proxy) })
	if len(members) < cap(members)/2 {
		members = slices.Clone(members) // otherwise the ranking would keep capacity for every candidate
	}

	byNumber := func(a, b *Entry[T]) int { return cmp.Compare(a.number, b.number) }
	if !slices.IsSortedFunc(members, byNumber) {
		slices.SortFunc(members, byNumber)
	}

	k = &cached[T]{ranking: newRanking(c.Clone(), target, members, p.changes, now), used: p.clock, size: len(members)}
	p.byClass[string(p.name)] = k
	p.members += k.size
	p.evict(k)
	return k.ranking
}

// effort returns how many entries must be examined to build a ranking of the proxies that match c.
func (p *Picker[T]) effort(c *Class) int {
	most := len(p.entries)
	if len(c.Selector) == 0 {
		return most
	}

	// Use the selector's index only if it leaves few entries. Scanning all entries in order is
	// cheaper than looking up and sorting a large share of them.
	if few := p.fleet.Fewest(c.Selector); few <= most/16 {
		return few
	}
	return most
}

// candidates returns a new slice of the entries that may match c.
func (p *Picker[T]) candidates(c *Class) []*Entry[T] {
	if p.effort(c) == len(p.entries) {
		return p.sorted()
	}

	var out []*Entry[T]
	for _, proxy := range p.fleet.Select("", c.Selector) {
		if e := p.lookup(proxy.Key); e != nil {
			out = append(out, e)
		}
	}
	return out
}

// stale reports whether the ranking r should be rebuilt, because it has too many changes from the
// Picker's log still to apply, or because most of its members were removed.
func (p *Picker[T]) stale(r *ranking[T]) bool {
	behind := p.changes - r.read
	return behind > uint64(len(p.log)) || behind > uint64(len(r.members)/8+256) || r.left > len(r.members)/2+64
}

// catchUp applies to the cached ranking k the changes in the log that k has not read yet.
func (p *Picker[T]) catchUp(k *cached[T], now time.Time) {
	for ; k.read < p.changes; k.read++ {
		number := p.log[k.read%uint64(len(p.log))]
		k.changed(number, p.entries[number], now)
	}
	p.members += len(k.members) - k.size
	k.size = len(k.members)
}

func (p *Picker[T]) drop(name string) {
	p.members -= p.byClass[name].size
	delete(p.byClass, name)
}

// evict drops the least recently used rankings until the cache is within its limits. It never drops
// fresh, the ranking that has just been built.
func (p *Picker[T]) evict(fresh *cached[T]) {
	for most := max(p.limits.Members, membersPerEntry*len(p.entries)); p.members > most ||
		len(p.byClass) > p.limits.Rankings; {
		oldest, used := "", fresh.used
		for name, k := range p.byClass {
			if k.used < used {
				oldest, used = name, k.used
			}
		}

		if used == fresh.used {
			return
		}
		p.drop(oldest)
	}
}
