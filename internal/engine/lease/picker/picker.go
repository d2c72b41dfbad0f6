// Package picker finds the best free proxy for a query, in time logarithmic in the size of the fleet.
//
// The caller adds one Entry per proxy and calls Update whenever the entry's rank or status may have
// changed. The picker is only an index: package policy defines the order. It does not know why a
// proxy has its load or is unavailable, and a pick reserves nothing.
//
// Queries that differ only in their target form a class. The picker caches a ranking for each recently
// used class, and brings it up to date from a log of changed entries when the class is next used.
//
// A Picker is not safe for concurrent use. The caller must serialize all calls, including Pick,
// which updates the cache.
package picker

import (
	"math"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Item is the caller's record of one proxy.
type Item interface {
	// Status returns the proxy's status for target. It must not call the Picker. The Picker does
	// not notice by itself that the status's FreeAt time has come, so the caller must call
	// Picker.Update then.
	Status(target policy.Target, now time.Time) policy.Status
}

// Entry is the picker's record of one proxy. The caller allocates it, usually inside the Item, and
// passes it to Add only once.
type Entry[T Item] struct {
	number int32
	index  int32 // the entry's position in Picker.ordered
	proxy  *fleet.Proxy
	rank   policy.Rank
	item   T
}

// Limits bound the memory and the time that a Picker spends on rankings. They never change the
// result of a pick.
type Limits struct {
	// LogLength is how many changes of entries the Picker's log keeps, and must be positive. A
	// ranking that has missed more changes than that is rebuilt.
	LogLength int
	// Members limits the total number of members in all cached rankings, at about 40 bytes each.
	// Eight members per entry of the Picker are always allowed.
	Members int
	// Rankings limits the number of cached rankings.
	Rankings int
	// FreeEffort is how many entries may be examined to build a ranking at once, the first time
	// that a class of queries is used. A ranking that needs more is paid for from a budget (see
	// EffortPerPick), so that classes that are used only once do not each get a ranking. Pick
	// ignores the budget if it has proxies to avoid, or if Picker.glance finds no proxy.
	FreeEffort int
	// EffortPerPick is how much a pick adds to the budget of entries that may be examined to build
	// large rankings, which are those beyond FreeEffort. Only a pick that needs a large ranking and
	// finds none cached adds to the budget.
	EffortPerPick int
}

// DefaultLimits returns the limits for production use.
func DefaultLimits() Limits {
	return Limits{LogLength: 1 << 16, Members: 400_000, Rankings: 1024, FreeEffort: 2048, EffortPerPick: 256}
}

// Picker orders the proxies that have been added to it, and finds the best free proxy for a query.
type Picker[T Item] struct {
	fleet  *fleet.Store
	lookup func(types.NamespacedName) *Entry[T]
	limits Limits

	entries map[int32]*Entry[T] // keyed by Entry.number
	// ordered holds the entries in the order of their numbers. A removed entry leaves a nil, so
	// that its item can be freed.
	ordered []*Entry[T]
	// gaps counts the nil elements of ordered.
	gaps int
	next int32
	// log is a ring buffer of the sequence numbers of the entries that have changed. Cached
	// rankings read it to bring themselves up to date.
	log []int32
	// changes counts the writes to log.
	changes uint64

	byClass map[string]*cached[T]
	clock   uint64 // counts uses, to find the least recently used ranking
	members int
	// budget is how many entries the Picker may still examine to build large rankings, which are
	// those that need more than Limits.FreeEffort entries examined.
	budget int

	// These buffers are reused so that a pick does not allocate.
	name  []byte
	keys  []string
	front front[T]
}

// New returns an empty Picker. It uses the attribute index of store to build rankings for narrow
// selectors. lookup returns the entry of the named proxy, or nil if it has none.
func New[T Item](store *fleet.Store, lookup func(types.NamespacedName) *Entry[T], limits Limits) *Picker[T] {
	return &Picker[T]{
		fleet: store, lookup: lookup, limits: limits,
		entries: map[int32]*Entry[T]{}, log: make([]int32, limits.LogLength), byClass: map[string]*cached[T]{},
	}
}

// Add registers e as the entry of item. The set of queries that proxy matches must stay the same
// until Remove. A proxy that starts or stops matching a query needs a new entry.
func (p *Picker[T]) Add(e *Entry[T], item T, proxy *fleet.Proxy, rank policy.Rank) {
	if p.next == math.MaxInt32 {
		p.Reset()
	}
	p.next++
	e.number, e.item = p.next, item
	p.entries[e.number] = e
	p.enlist(e)
	p.Update(e, proxy, rank)
}

func (p *Picker[T]) enlist(e *Entry[T]) {
	e.index = int32(len(p.ordered)) //nolint:gosec // a fleet has far fewer than 2^31 proxies
	p.ordered = append(p.ordered, e)
}

// closeGaps removes the nils from p.ordered.
func (p *Picker[T]) closeGaps() {
	entries := p.sorted()
	p.ordered, p.gaps = entries[:0], 0
	for _, e := range entries {
		p.enlist(e)
	}
}

// Update sets the proxy snapshot and the rank of e, and notes that the status of e may have changed
// for any target. It takes constant time.
func (p *Picker[T]) Update(e *Entry[T], proxy *fleet.Proxy, rank policy.Rank) {
	e.proxy = proxy
	e.rank = rank
	p.logChange(e)
}

// Remove takes e out of all future picks. It must be called only once for an entry.
func (p *Picker[T]) Remove(e *Entry[T]) {
	delete(p.entries, e.number)
	p.ordered[e.index] = nil
	p.gaps++
	if p.gaps > len(p.ordered)/2+64 {
		p.closeGaps()
	}
	p.logChange(e)
}

func (p *Picker[T]) logChange(e *Entry[T]) {
	p.log[p.changes%uint64(len(p.log))] = e.number
	p.changes++
}

// Reset drops all cached rankings and gives the entries new sequence numbers. The entries stay in
// the Picker. Add calls Reset when it runs out of sequence numbers.
func (p *Picker[T]) Reset() {
	p.closeGaps()
	clear(p.entries)
	p.next = 0
	for _, e := range p.ordered {
		p.next++
		e.number = p.next
		p.entries[e.number] = e
	}

	clear(p.byClass)
	p.members = 0
}

// Items returns the items in the order in which they were added.
func (p *Picker[T]) Items() []T {
	items := make([]T, 0, len(p.entries))
	for _, e := range p.sorted() {
		items = append(items, e.item)
	}
	return items
}

// Rankings returns how many rankings are cached.
func (p *Picker[T]) Rankings() int { return len(p.byClass) }

// sorted returns a new slice of the entries, ordered by number.
func (p *Picker[T]) sorted() []*Entry[T] {
	out := make([]*Entry[T], 0, len(p.entries))
	for _, e := range p.ordered {
		if e != nil {
			out = append(out, e)
		}
	}
	return out
}
