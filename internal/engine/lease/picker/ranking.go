package picker

import (
	"container/heap"
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// ranking keeps the entries of one class in a tournament tree. Each inner node holds the better of
// its two children, so the best entry is at the root and a change to one entry updates one path. A
// free entry beats every entry that is not free. Among the latter, the one that becomes free first
// wins, so the root also says when that happens.
//
// A ranking reads the log of changes only when it is used, so an unused ranking costs no time.
type ranking[T Item] struct {
	Class
	// target is set if the ranking is for one target only. That is done if so many proxies are in
	// cooldown for the target that skipping them in every pick would be too slow.
	target policy.Target
	// numbers, members and statuses are parallel slices, sorted by the entries' sequence numbers. A
	// removed entry leaves a nil in members.
	numbers  []int32
	members  []*Entry[T]
	statuses []compactStatus
	// tree holds indices of members, or -1 for none. The root is tree[1], and the leaves begin at
	// len(tree)/2.
	tree []int32
	// count holds the number of members for each policy.Hindrance, such as free, full or in cooldown.
	count [policy.Hindrances]int
	left  int // counts the nil elements of members
	// broken says that the ranking must be rebuilt, because a matching entry was missed when it was
	// built. That happens if the fleet store had a change that the Picker had not been told of yet.
	// Members are sorted by sequence number, so the missed entry cannot be appended after entries
	// with higher numbers.
	broken bool
	// read is how many changes from the Picker's log have been applied to this ranking.
	read uint64
}

// compactStatus is a compact form of the policy.Status of a proxy in a ranking.
type compactStatus struct {
	hindrance policy.Hindrance
	freeAt    int64 // Unix time in nanoseconds, or never
}

const never = math.MaxInt64

func compactStatusOf(s policy.Status) compactStatus {
	if s.FreeAt.IsZero() {
		return compactStatus{s.Hindrance, never}
	}
	return compactStatus{s.Hindrance, s.FreeAt.UnixNano()}
}

// newRanking returns the ranking of entries, which must be sorted by number.
func newRanking[T Item](c Class, target policy.Target, entries []*Entry[T], read uint64, now time.Time) *ranking[T] {
	r := &ranking[T]{
		Class:    c,
		target:   target,
		members:  entries,
		read:     read,
		numbers:  make([]int32, len(entries)),
		statuses: make([]compactStatus, len(entries)),
	}

	for i, e := range entries {
		r.numbers[i] = e.number
		r.statuses[i] = compactStatusOf(e.item.Status(target, now))
		r.count[r.statuses[i].hindrance]++
	}
	r.rebuildTree()
	return r
}

// rebuildTree rebuilds the whole tournament tree from the members.
func (r *ranking[T]) rebuildTree() {
	leaves := 1
	for leaves < len(r.members) {
		leaves *= 2
	}
	r.tree = slices.Grow(r.tree[:0], 2*leaves)[:2*leaves]

	for i := range leaves {
		r.tree[leaves+i] = -1
		if i < len(r.members) && r.members[i] != nil {
			r.tree[leaves+i] = int32(i)
		}
	}

	for node := leaves - 1; node >= 1; node-- {
		r.tree[node] = r.better(r.tree[2*node], r.tree[2*node+1])
	}
}

// better returns the index of the member that is picked first, a or b. Either index may be -1 for
// no member.
func (r *ranking[T]) better(a, b int32) int32 {
	if a < 0 || b >= 0 && r.beats(b, a) {
		return b
	}
	return a
}

// beats reports whether member a is picked before member b.
func (r *ranking[T]) beats(a, b int32) bool {
	x, y := r.statuses[a], r.statuses[b]
	switch {
	case x.hindrance == policy.Free && y.hindrance == policy.Free:
		return r.Prefer.Compare(&r.members[a].rank, &r.members[b].rank) < 0
	case x.hindrance == policy.Free || y.hindrance == policy.Free:
		return x.hindrance == policy.Free
	case x.freeAt != y.freeAt:
		return x.freeAt < y.freeAt
	}
	return a < b
}

// changed updates the ranking after a change to the entry with the given number. e is that entry,
// or nil if it was removed.
func (r *ranking[T]) changed(number int32, e *Entry[T], now time.Time) {
	i, member := slices.BinarySearch(r.numbers, number)
	switch {
	case !member && (e == nil || !r.Matches(e.proxy)):
		return
	case !member && len(r.numbers) > 0 && number < r.numbers[len(r.numbers)-1]:
		r.broken = true // the entry was missed when the ranking was built
		return
	case !member:
		r.append(e, now) // a new entry has the highest number, so the members stay sorted
		return
	case r.members[i] == nil:
		return
	}

	r.count[r.statuses[i].hindrance]--
	if e == nil {
		r.members[i] = nil
		r.left++
	} else {
		r.statuses[i] = compactStatusOf(e.item.Status(r.target, now))
		r.count[r.statuses[i].hindrance]++
	}
	r.replay(i)
}

func (r *ranking[T]) append(e *Entry[T], now time.Time) {
	r.numbers, r.members = append(r.numbers, e.number), append(r.members, e)
	p := compactStatusOf(e.item.Status(r.target, now))
	r.statuses = append(r.statuses, p)
	r.count[p.hindrance]++
	if len(r.members) > len(r.tree)/2 {
		r.rebuildTree()
		return
	}
	r.replay(len(r.members) - 1)
}

// replay recomputes the winners on the path from member i to the root of the tournament tree.
func (r *ranking[T]) replay(i int) {
	node := len(r.tree)/2 + i
	r.tree[node] = -1
	if r.members[i] != nil {
		r.tree[node] = int32(i) //nolint:gosec // a fleet has far fewer than 2^31 proxies
	}
	for node /= 2; node >= 1; node /= 2 {
		r.tree[node] = r.better(r.tree[2*node], r.tree[2*node+1])
	}
}

// front is a heap of the subtrees of a ranking that hold the members which a pick has not skipped yet.
// The subtrees are ordered by their best members. The heap is reused so that a pick does not allocate.
type front[T Item] struct {
	*ranking[T]
	nodes []int32
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (f *front[T]) Len() int           { return len(f.nodes) }
func (f *front[T]) Less(i, j int) bool { return f.beats(f.tree[f.nodes[i]], f.tree[f.nodes[j]]) }
func (f *front[T]) Swap(i, j int)      { f.nodes[i], f.nodes[j] = f.nodes[j], f.nodes[i] }
func (f *front[T]) Push(any)           {} // unused: add appends and calls heap.Fix, because boxing a number would allocate
func (f *front[T]) Pop() any           { f.nodes = f.nodes[:len(f.nodes)-1]; return nil }

// add puts a subtree on the heap unless it is empty.
func (f *front[T]) add(node int32) {
	if f.tree[node] >= 0 {
		f.nodes = append(f.nodes, node)
		heap.Fix(f, len(f.nodes)-1)
	}
}

// best returns the best member for which skip is false, or nil. Each skipped member costs one path
// through the tree.
func (r *ranking[T]) best(skip func(*Entry[T]) bool, f *front[T]) *Entry[T] {
	f.ranking, f.nodes = r, f.nodes[:0]
	for f.add(1); len(f.nodes) > 0; {
		node := f.nodes[0]
		winner := r.tree[node]
		if e := r.members[winner]; !skip(e) {
			return e
		}

		heap.Pop(f)
		// Descend to the skipped member's leaf, and add the sibling subtrees along the way, which
		// hold the next best members.
		for half := int32(len(r.tree) / 2); node < half; { //nolint:gosec // a fleet has far fewer than 2^31 proxies
			node *= 2
			if r.tree[node] == winner {
				f.add(node + 1)
			} else {
				f.add(node)
				node++
			}
		}
	}
	return nil
}

// considered returns how many members the ranking has, not counting removed entries.
func (r *ranking[T]) considered() int { return len(r.members) - r.left }
