package lease

import (
	"crypto/sha256"
	"math"
	"slices"
	"time"
	"unique"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// tombstoneTable remembers ended leases, so that reports on them can still arrive late. The
// ledger's mutex guards it.
type tombstoneTable struct {
	// most limits how many ended leases are remembered. At the limit, the principal with the most
	// ended leases loses its oldest batch (generation) of them early.
	most int
	// count is the number of ended leases that are remembered.
	count int
	// base is the time from which the durations in the table are counted.
	base time.Time
	// nextExpiry is the earliest time, counted from base, at which a batch (generation) of ended
	// leases can be dropped.
	nextExpiry  time.Duration
	byPrincipal map[string]*tombstones
}

func newTombstoneTable(most int, base time.Time) tombstoneTable {
	return tombstoneTable{most: most, base: base, byPrincipal: map[string]*tombstones{}}
}

// tombstones holds the ended leases of one principal. There are many: 200 leases a second leave
// 120,000 within the default cooldown window. They are therefore kept by value, at about 35 bytes
// each and with no pointer for the garbage collector to follow. They are grouped in generations
// that are filled one after the other and dropped whole, which needs neither a queue of deadlines
// nor a map that never shrinks.
type tombstones struct {
	// generations holds the batches of ended leases, with the oldest first.
	generations []generation
	count       int
	// endRecords maps each endRecord in the newest batch (generation) of ended leases to its index
	// in that batch's endRecords, so that leases with equal records share one.
	endRecords map[endRecord]uint16
}

// generationSize is the maximum number of ended leases in one generation, a batch that is forgotten as a
// whole. It fills a map of 4,096 slots as far as possible without making it grow. A million ended leases
// are then 300 generations, and looking for an unknown ID in all of them takes some microseconds.
const generationSize = 3300

// firstGenerationSize is the size of a principal's first batch (generation) of remembered ended
// leases. It is small, so that a principal with few leases uses little memory.
const firstGenerationSize = 64

type generation struct {
	byID       map[digest]tombstone
	endRecords []endRecord
	// forgets has, for each ended lease in this generation (a batch of ended leases), the time at
	// which the lease is forgotten, counted from tombstoneTable.base.
	forgets []time.Duration
	// forget is the time at which the last ended lease of this batch is forgotten, which is the
	// latest time in forgets.
	forget time.Duration
}

// digest is a hash of a lease's ID, which the table uses in place of the ID. An ID that is looked
// up may be any string that a client has made up.
type digest [16]byte

func digestOf(id string) digest {
	sum := sha256.Sum256([]byte(id))
	return digest(sum[:])
}

// tombstone is the compact record of one ended lease. Its fields are indices into the slices
// endRecords and forgets of the batch (generation) that holds it.
type tombstone struct{ endRecord, forget uint16 }

// endRecord holds what several ended leases of one proxy have in common: the account, the target
// and how they ended.
type endRecord struct {
	account    *account
	endDetails unique.Handle[endDetails]
}

// endDetails holds the target of an ended lease and how the lease ended. Many leases share the same
// value.
type endDetails struct {
	target string
	how    ending
}

// add remembers the ended lease r until the given time.
func (t *tombstoneTable) add(r *record, how ending, until time.Time) {
	if t.count >= t.most {
		t.dropOldest(fair.Largest(t.byPrincipal, func(own *tombstones) int { return own.count }, r.principal))
	}
	own := t.byPrincipal[r.principal]
	if own == nil {
		own = &tombstones{}
		t.byPrincipal[r.principal] = own
	}

	// Ended leases are forgotten one whole batch (generation) at a time, so a single batch must
	// never be a large part of all ended leases.
	size := min(generationSize, max(1, t.most/16), max(firstGenerationSize, 8*own.count))
	forget := until.Sub(t.base)
	own.add(r, how, forget, size)
	t.count++
	t.nextExpiry = min(t.nextExpiry, forget)
}

// add puts the ended lease r into the newest batch (generation) of ended leases. If that batch is
// full, it starts a new one of the given size.
func (t *tombstones) add(r *record, how ending, forget time.Duration, size int) {
	if n := len(t.generations); n == 0 || len(t.generations[n-1].forgets) == cap(t.generations[n-1].forgets) {
		t.generations = append(t.generations, generation{
			byID:    make(map[digest]tombstone, size),
			forgets: make([]time.Duration, 0, size),
		})
		t.endRecords = map[endRecord]uint16{}
	}

	g := &t.generations[len(t.generations)-1]
	f := endRecord{r.account, unique.Make(endDetails{r.target, how})}
	i, ok := t.endRecords[f]
	if !ok {
		i = uint16(len(g.endRecords)) //nolint:gosec // below generationSize
		t.endRecords[f] = i
		g.endRecords = append(g.endRecords, f)
	}

	g.byID[digestOf(r.id)] = tombstone{endRecord: i, forget: uint16(len(g.forgets))} //nolint:gosec // below generationSize
	g.forgets = append(g.forgets, forget)
	g.forget = max(g.forget, forget)
	t.count++
}

// find looks up principal's ended lease id. It returns the account of the lease's proxy, the
// lease's target and how the lease ended. The account is nil if the lease is not remembered.
func (t *tombstoneTable) find(id, principal string, now time.Time) (*account, endDetails) {
	own := t.byPrincipal[principal]
	if own == nil {
		return nil, endDetails{}
	}

	key := digestOf(id)
	for _, g := range slices.Backward(own.generations) {
		if s, ok := g.byID[key]; ok && now.Sub(t.base) < g.forgets[s.forget] {
			f := g.endRecords[s.endRecord]
			return f.account, f.endDetails.Value()
		}
	}
	return nil, endDetails{}
}

// expire drops the batches (generations) of ended leases in which every lease has been remembered
// for long enough.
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
