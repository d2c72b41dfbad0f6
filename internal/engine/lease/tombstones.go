package lease

import (
	"crypto/sha256"
	"math"
	"slices"
	"time"
	"unique"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// tombstoneTable remembers ended leases for late reports. The ledger's mutex guards it.
type tombstoneTable struct {
	// most bounds count; beyond it the oldest generation of the principal that has the most goes early.
	most, count int
	// base is what times are counted from, and nextExpiry the earliest time at which a generation can be dropped.
	base        time.Time
	nextExpiry  time.Duration
	byPrincipal map[string]*tombstones
}

func newTombstoneTable(most int, base time.Time) tombstoneTable {
	return tombstoneTable{most: most, base: base, byPrincipal: map[string]*tombstones{}}
}

// tombstones are those of one principal. There are many: 200 leases a second leave 120,000 within the default cooldown
// window. So they are kept by value, about 35 bytes each and no pointer for the garbage collector to follow, in generations that are
// filled one after the other and dropped whole, which needs neither a queue of deadlines nor a map that never shrinks.
type tombstones struct {
	// generations begin with the oldest.
	generations []generation
	count       int
	// fates finds those of the newest generation.
	fates map[fate]uint16
}

// generationSize fills a map of 4,096 slots as far as it goes without growing. A million tombstones are then 300 generations, and
// looking for an unknown ID in all of them takes some microseconds.
const generationSize = 3300

// firstGenerationSize keeps a principal with few leases small.
const firstGenerationSize = 64

type generation struct {
	byID  map[digest]tombstone
	fates []fate
	// forgets are the times from which its tombstones do not count, forget the latest of them.
	forgets []time.Duration
	forget  time.Duration
}

// digest stands for a lease's ID, which clients may have made up.
type digest [16]byte

func digestOf(id string) digest {
	sum := sha256.Sum256([]byte(id))
	return digest(sum[:])
}

// tombstone is what is left of a lease, as indices into its generation's fates and forgets.
type tombstone struct{ fate, forget uint16 }

// fate is what leases of one proxy have alike.
type fate struct {
	account *account
	epitaph unique.Handle[epitaph]
}

// epitaph is what many leases have alike.
type epitaph struct {
	target string
	how    ending
}

// add remembers r until the given time.
func (t *tombstoneTable) add(r *record, how ending, until time.Time) {
	if t.count >= t.most {
		t.dropOldest(fair.Largest(t.byPrincipal, func(own *tombstones) int { return own.count }, r.principal))
	}
	own := t.byPrincipal[r.principal]
	if own == nil {
		own = &tombstones{}
		t.byPrincipal[r.principal] = own
	}
	size := min(generationSize, max(1, t.most/16), max(firstGenerationSize, 8*own.count)) // so that one is never much of all
	forget := until.Sub(t.base)
	own.add(r, how, forget, size)
	t.count++
	t.nextExpiry = min(t.nextExpiry, forget)
}

// add puts r into the newest generation, or into a new one of that size.
func (t *tombstones) add(r *record, how ending, forget time.Duration, size int) {
	if n := len(t.generations); n == 0 || len(t.generations[n-1].forgets) == cap(t.generations[n-1].forgets) {
		t.generations = append(t.generations, generation{byID: make(map[digest]tombstone, size), forgets: make([]time.Duration, 0, size)})
		t.fates = map[fate]uint16{}
	}
	g := &t.generations[len(t.generations)-1]
	f := fate{r.account, unique.Make(epitaph{r.target, how})}
	i, ok := t.fates[f]
	if !ok {
		i = uint16(len(g.fates)) //nolint:gosec // below generationSize
		t.fates[f] = i
		g.fates = append(g.fates, f)
	}
	g.byID[digestOf(r.id)] = tombstone{fate: i, forget: uint16(len(g.forgets))} //nolint:gosec // below generationSize
	g.forgets = append(g.forgets, forget)
	g.forget = max(g.forget, forget)
	t.count++
}

// find returns what is left of principal's lease id; a nil account when nothing is.
func (t *tombstoneTable) find(id, principal string, now time.Time) (*account, epitaph) {
	own := t.byPrincipal[principal]
	if own == nil {
		return nil, epitaph{}
	}
	key := digestOf(id)
	for _, g := range slices.Backward(own.generations) {
		if s, ok := g.byID[key]; ok && now.Sub(t.base) < g.forgets[s.forget] {
			f := g.fates[s.fate]
			return f.account, f.epitaph.Value()
		}
	}
	return nil, epitaph{}
}

// expire drops the generations of which nothing is to be remembered any more.
func (t *tombstoneTable) expire(now time.Time) {
	elapsed := now.Sub(t.base)
	if elapsed < t.nextExpiry {
		return
	}
	t.nextExpiry = math.MaxInt64
	for principal, own := range t.byPrincipal {
		for own.count > 0 && own.generations[0].forget <= elapsed {
			t.dropOldest(principal)
		}
		if own.count > 0 {
			t.nextExpiry = min(t.nextExpiry, own.generations[0].forget)
		}
	}
}

func (t *tombstoneTable) dropOldest(principal string) {
	own := t.byPrincipal[principal]
	n := len(own.generations[0].forgets)
	own.generations = slices.Delete(own.generations, 0, 1)
	own.count -= n
	t.count -= n
	if own.count == 0 {
		delete(t.byPrincipal, principal)
	}
}
