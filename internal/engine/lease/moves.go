package lease

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxMoves limits the entries of a moveTable, because each Ledger.Observe examines all of them. An
// entry counts the leases of one class of proxies and one target that went to a more expensive
// tier. At the limit, a new entry displaces one that has a single lease, and that lease then no
// longer counts as demand for a cheaper tier.
const maxMoves = 1024

// MovedUp counts a gateway's connections without a lease that use a proxy of a higher, more
// expensive tier, although a lower tier might serve them.
type MovedUp struct {
	Query
	// Tier is the tier of the proxies that the connections use.
	Tier  policy.Tier
	Count int
	// Bars exclude the proxies whose Budget is used up, so that these connections do not count as
	// demand for more such proxies.
	Bars policy.Bars
}

// need counts the requests that accept the same class of proxies and are for the same target.
type need struct {
	class  picker.Class
	target policy.Target
	count  int
}

// move counts similar requests that are being served by proxies of the given cost tier. They count
// as demand for the pools of cheaper tiers.
type move struct {
	need
	tier policy.Tier
	// className is the Picker.ClassName of the class of proxies that the requests accept. It is
	// empty if a gateway has reported the requests.
	className string
}

type moveKey struct {
	className string
	target    policy.Target
	tier      policy.Tier
}

func (m *move) key() moveKey { return moveKey{m.className, m.target, m.tier} }

// moveTable counts the live leases that are on a more expensive tier than a pool that could have
// served them. It is not saved in the store, so leases from before a restart do not count.
type moveTable map[moveKey]*move

// add counts one more lease with the same class of proxies, target and tier as m. It returns the
// value to pass to remove when that lease ends, which is nil if the table is full.
func (t moveTable) add(m *move) *move {
	counted := t[m.key()]
	if counted == nil {
		if len(t) >= maxMoves && !t.dropSingle() {
			return nil
		}
		counted = &move{class: m.class.Clone(), target: m.target, tier: m.tier, className: m.className}
		t[m.key()] = counted
	}

	counted.count++
	return counted
}

// dropSingle makes room in the table by dropping an entry that counts only a single lease. It
// reports whether there was such an entry.
func (t moveTable) dropSingle() bool {
	for key, m := range t {
		if m.count == 1 {
			delete(t, key)
			return true
		}
	}
	return false
}

// remove takes one ended lease off the count in the entry m, which add has returned for that lease.
// m can be nil.
func (t moveTable) remove(m *move) {
	if m == nil {
		return
	}
	m.count--
	if m.count == 0 && t[m.key()] == m {
		delete(t, m.key())
	}
}

// movesOf converts a gateway's reported connections on a more expensive tier into the form in which
// they count as demand for pools.
func movesOf(reported []MovedUp, sites *site.Index) []move {
	moves := make([]move, len(reported))
	for i, r := range reported {
		moves[i] = move{
			class: r.class(), target: policy.Target{Host: r.Target}, count: r.Count,
			tier: r.Tier,
		}
		moves[i].class.Bars = append(sites.Bars(r.Target), r.Bars...)
	}
	return moves
}

// moves yields the traffic that uses a higher tier: first the live leases, and then the connections
// of the gateways that still report. l.mu is held.
func (l *Ledger) moves(now time.Time) iter.Seq[*move] {
	return func(yield func(*move) bool) {
		for _, m := range l.leases.moved {
			if !yield(m) {
				return
			}
		}

		for _, g := range l.gateways.byID {
			if g.silent(now) {
				continue
			}
			for i := range g.moved {
				if !yield(&g.moved[i]) {
					return
				}
			}
		}
	}
}
