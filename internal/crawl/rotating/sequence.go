package rotating

import "math/rand/v2"

// Sequence gives out the numbers of exit IDs in a cycle, so that a number returns only after all
// others. It begins at a random position, because the operator and each gateway have their own
// Sequence. The zero value is ready for use.
type Sequence struct {
	started bool
	next    uint64
	// held counts, for the number of each exit ID, the calls of Hold that Release has not undone yet.
	held map[uint64]int
}

// Seed makes a new Sequence begin at a place that only depends on seed, for a simulation. The seed
// 0 changes nothing.
func (q *Sequence) Seed(seed uint64) {
	if seed != 0 && !q.started {
		q.started = true
		q.next = seed
	}
}

// Next returns the next number in the range ids that Hold has not reserved. If all numbers are
// reserved, it returns one anyway.
func (q *Sequence) Next(ids IDs) uint64 {
	if ids.Count == 0 {
		return 0
	}

	if !q.started {
		q.started = true
		q.next = rand.Uint64N(ids.Count) //nolint:gosec // an ID is no secret
	}

	n := q.next % ids.Count
	for uint64(len(q.held)) < ids.Count && q.held[n] > 0 {
		n = (n + 1) % ids.Count
	}
	q.next = n + 1
	return n
}

// Hold keeps Next from returning n until Release has been called once for each Hold.
func (q *Sequence) Hold(n uint64) {
	if q.held == nil {
		q.held = map[uint64]int{}
	}
	q.held[n]++
}

// Release undoes one call of Hold for n. Next can return n again once every such call is undone.
func (q *Sequence) Release(n uint64) {
	q.held[n]--
	if q.held[n] == 0 {
		delete(q.held, n)
	}
}
