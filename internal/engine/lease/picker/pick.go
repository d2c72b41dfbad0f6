package picker

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Query describes which proxy a call of Pick should find.
type Query struct {
	Class
	// Target is the site that the proxy is wanted for. The picker passes it to Item.Status to learn
	// whether a proxy is free for that site.
	Target policy.Target
	// Skip, if set, selects proxies that must not be picked. They are skipped one by one, and a
	// Refusal counts them as free.
	Skip func(*fleet.Proxy) bool
}

func (q *Query) skips(p *fleet.Proxy) bool { return q.Skip != nil && q.Skip(p) }

// Cooldowns describes the entries that have a cooldown for a query's target. The zero value means
// that there are none.
type Cooldowns[T Item] struct {
	// Entries lists each entry in cooldown once, unless Many is set. Pick skips these entries one
	// by one, so the list should be short.
	Entries []*Entry[T]
	// Many says that too many entries are in cooldown to list them in Entries. If they fill the top
	// of the ranking that all targets share, Pick builds a separate ranking for the target.
	Many bool
	// Estimate is roughly how many entries are in cooldown. It affects only the cost of the pick.
	Estimate int
}

// Refusal says why Pick found no proxy.
type Refusal struct {
	// Considered counts the proxies that match the query, whether they are free or not.
	Considered int
	// Unavailable counts the matching entries that no request can get.
	Unavailable int
	// Full counts the matching proxies that have as many leases as their cap allows.
	Full int
	// Cooling counts the matching entries that are in cooldown for the target.
	Cooling int
	// FreeAt is the earliest time at which a matching proxy is expected to be free, or zero if that
	// is unknown.
	FreeAt time.Time
}

// Pick returns the best free item for q whose proxy is not in avoid. If there is none, ok is false
// and refusal says why. Pick does not allocate unless it has to build or grow a ranking.
func (p *Picker[T]) Pick(
	q *Query, cooling Cooldowns[T], avoid []types.NamespacedName, now time.Time,
) (item T, refusal Refusal, ok bool) {
	rankedFor := noTarget
	if cooling.Many {
		rankedFor = q.Target
		// Before building a ranking for this target, search the top of the ranking that all targets
		// of the query's class share. With many sites, the proxies that any one site has banned are
		// spread over that ranking, so a separate ranking for each site would be a waste.
		if len(avoid) == 0 && !p.holds(&q.Class, rankedFor) && p.affords(&q.Class, noTarget) {
			if e := p.search(p.rankingOf(&q.Class, noTarget, now), q, glanceAt, now); e != nil {
				return e.item, Refusal{}, true
			}
		}
	}

	if len(avoid) == 0 && !p.affords(&q.Class, rankedFor) {
		if e := p.glance(q, cooling.Estimate, now); e != nil {
			return e.item, Refusal{}, true
		}
	}

	r := p.rankingOf(&q.Class, rankedFor, now)
	skip := func(e *Entry[T]) bool {
		return slices.Contains(cooling.Entries, e) || slices.Contains(avoid, e.proxy.Key) || q.skips(e.proxy)
	}
	if best := r.best(skip, &p.front); best != nil {
		status := best.item.Status(q.Target, now)
		if status.Hindrance == policy.Free {
			return best.item, Refusal{}, true
		}
		refusal.noteFreeAt(status.FreeAt)
	}

	count := r.count
	for _, e := range cooling.Entries { // the ranking's counts ignore the target's cooldowns, so correct them
		if !r.Matches(e.proxy) {
			continue
		}
		status := e.item.Status(q.Target, now)
		count[e.item.Status(noTarget, now).Hindrance]--
		count[status.Hindrance]++
		refusal.noteFreeAt(status.FreeAt)
	}

	refusal.Considered, refusal.Unavailable, refusal.Full, refusal.Cooling =
		r.considered(), count[policy.Unavailable], count[policy.Full], count[policy.Cooling]
	return item, refusal, false
}

func (r *Refusal) noteFreeAt(at time.Time) {
	if !at.IsZero() && (r.FreeAt.IsZero() || at.Before(r.FreeAt)) {
		r.FreeAt = at
	}
}

const (
	// glanceAt is how many entries a quick search of the top of a ranking examines, before
	// Picker.glance adds its allowances for cooldowns and for large classes.
	glanceAt = 64
	// glanceShare scales how far Picker.glance searches the whole fleet's ranking for a query that
	// has no ranking of its own. It examines one more entry for every glanceShare entries that
	// building such a ranking would examine.
	glanceShare = 64
	// Picker.glance, which searches the top of the whole fleet's ranking, examines one extra entry for
	// each proxy in cooldown for the target. maxGlance limits the number of these extra entries.
	maxGlance = 4096
)

// glance picks a proxy for a query whose class has no cached ranking, by searching only the top of
// the whole fleet's ranking. If it returns nil, there may still be a free entry further down.
func (p *Picker[T]) glance(q *Query, cooling int, now time.Time) *Entry[T] {
	all := p.rankingOf(&Class{Prefer: q.Prefer, Schemes: q.Schemes, Uncapped: q.Uncapped, PerRequest: q.PerRequest},
		noTarget, now)
	return p.search(all, q, glanceAt+min(cooling, maxGlance)+p.effort(&q.Class)/glanceShare, now)
}

// search returns the first entry of r that is free and matches q, or nil. It examines no more than
// most entries, starting with the best. r must be a ranking without a target.
func (p *Picker[T]) search(r *ranking[T], q *Query, most int, now time.Time) *Entry[T] {
	looked := 0
	fits := func(e *Entry[T]) bool {
		return q.Matches(e.proxy) && !q.skips(e.proxy) && e.item.Status(q.Target, now).Hindrance == policy.Free
	}
	best := r.best(func(e *Entry[T]) bool {
		looked++
		return looked < most && e.item.Status(noTarget, now).Hindrance == policy.Free && !fits(e)
	}, &p.front)
	if best == nil || !fits(best) {
		return nil
	}
	return best
}
