package lease

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxMoves bounds the kinds of lease that count as demand for a lower tier, because each Observe examines all of them. A further
// kind displaces one that has a single lease, which is then not counted.
const maxMoves = 1024

// MovedUp counts connections of a gateway that have no lease, and use a higher tier although a lower one might serve them.
type MovedUp struct {
	Query
	// Tier is the one in use.
	Tier  policy.Tier
	Count int
	// Bars are those of spent Budgets, for whose proxies there is no demand.
	Bars policy.Bars
}

// need is a number of requests that want the same proxies for the same target.
type need struct {
	class  picker.Class
	target policy.Target
	count  int
}

// move is a need that is being met on tier. It is demand for the pools of lower tiers.
type move struct {
	need
	tier policy.Tier
	// className is empty for a move that a gateway has reported.
	className string
}

type moveKey struct {
	className string
	target    policy.Target
	tier      policy.Tier
}

func (m *move) key() moveKey { return moveKey{m.className, m.target, m.tier} }

// moveTable counts the live leases that have moved up. It is not stored, so leases from before a restart do not count.
type moveTable map[moveKey]*move

// add counts one more lease like m. It returns what to pass to remove when that ends, which is nil if the table is full.
func (t moveTable) add(m *move) *move {
	counted := t[m.key()]
	if counted == nil {
		if len(t) >= maxMoves && !t.dropSingle() {
			return nil
		}
		counted = &move{need: need{class: m.class.Clone(), target: m.target}, tier: m.tier, className: m.className}
		t[m.key()] = counted
	}
	counted.count++
	return counted
}

// dropSingle drops a kind that has a single lease, and reports whether there was one.
func (t moveTable) dropSingle() bool {
	for key, m := range t {
		if m.count == 1 {
			delete(t, key)
			return true
		}
	}
	return false
}

// remove counts one lease less. m can be nil.
func (t moveTable) remove(m *move) {
	if m == nil {
		return
	}
	m.count--
	if m.count == 0 && t[m.key()] == m {
		delete(t, m.key())
	}
}

// movesOf converts what a gateway has reported.
func movesOf(reported []MovedUp, sites *site.Index) []move {
	moves := make([]move, len(reported))
	for i, r := range reported {
		moves[i] = move{need: need{class: r.class(), target: policy.Target{Host: r.Target}, count: r.Count}, tier: r.Tier}
		moves[i].class.Bars = append(sites.Bars(r.Target), r.Bars...)
	}
	return moves
}

// moves yields those of the live leases, and those of the gateways that are not silent. l.mu is held.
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
