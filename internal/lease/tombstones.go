package lease

import (
	"crypto/sha256"
	"slices"
	"time"
	"unique"
)

// tombstones remember ended leases for late reports. There are many: 200 leases a second leave 120,000 within the default cooldown
// window. So they are kept by value, about 35 bytes each and no pointer for the garbage collector to follow, in generations that are
// filled one after the other and dropped whole, which needs neither a queue of deadlines nor a map that never shrinks.
// The ledger's mutex guards them.
type tombstones struct {
	// most bounds how many are kept; beyond it the oldest generation goes early.
	most int
	// base is what times are counted from.
	base time.Time
	// generations begin with the oldest.
	generations []generation
	count       int
	// fates finds those of the newest generation.
	fates map[fate]uint16
}

// generationSize fills a map of 4,096 slots as far as it goes without growing. A million tombstones are then 300 generations, and
// looking for an unknown ID in all of them takes some microseconds.
const generationSize = 3300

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
	principal, target string
	how               ending
}

// add remembers r until the given time.
func (t *tombstones) add(r *record, how ending, until time.Time) {
	size := min(generationSize, max(1, t.most/16)) // so that one is never much of all
	if t.count >= t.most {
		t.dropOldest()
	}
	if n := len(t.generations); n == 0 || len(t.generations[n-1].forgets) >= size {
		t.generations = append(t.generations, generation{byID: make(map[digest]tombstone, size), forgets: make([]time.Duration, 0, size)})
		t.fates = map[fate]uint16{}
	}
	g, forget := &t.generations[len(t.generations)-1], until.Sub(t.base)
	f := fate{r.account, unique.Make(epitaph{r.principal, r.target, how})}
	i, ok := t.fates[f]
	if !ok {
		i = uint16(len(g.fates)) //nolint:gosec // below generationSize
		t.fates[f], g.fates = i, append(g.fates, f)
	}
	g.byID[digestOf(r.id)] = tombstone{fate: i, forget: uint16(len(g.forgets))} //nolint:gosec // below generationSize
	g.forgets = append(g.forgets, forget)
	g.forget = max(g.forget, forget)
	t.count++
}

// find returns what is left of principal's lease id; a nil account when nothing is.
func (t *tombstones) find(id, principal string, now time.Time) (*account, epitaph) {
	key := digestOf(id)
	for _, g := range slices.Backward(t.generations) {
		if s, ok := g.byID[key]; ok && now.Sub(t.base) < g.forgets[s.forget] {
			if f := g.fates[s.fate]; f.epitaph.Value().principal == principal {
				return f.account, f.epitaph.Value()
			}
		}
	}
	return nil, epitaph{}
}

// expire drops the generations of which nothing is to be remembered any more.
func (t *tombstones) expire(now time.Time) {
	for len(t.generations) > 0 && t.generations[0].forget <= now.Sub(t.base) {
		t.dropOldest()
	}
}

func (t *tombstones) dropOldest() {
	t.count -= len(t.generations[0].forgets)
	t.generations = slices.Delete(t.generations, 0, 1)
	if len(t.generations) == 0 {
		t.fates = nil
	}
}
