package health

import (
	"container/heap"
	"time"
)

// entry is an element of a queue. It says that a probe or the expiry of a verdict is due for st at the
// time at. Times count from the engine's start, so changes of the wall clock do not affect them.
type entry struct {
	at time.Duration
	st *state
}

// queue returns entries in the order of their times. When a state is rescheduled, its old entry
// stays in the heap and is skipped later. The heap therefore needs no back references, and a poll
// costs only as much as the due entries.
type queue struct {
	entries entries
	// current reports whether an entry is still valid.
	current func(entry) bool
}

func (q *queue) push(e entry) { heap.Push(&q.entries, e) }

// first returns the earliest valid entry, and leaves it in the queue.
func (q *queue) first() (entry, bool) {
	for len(q.entries) > 0 {
		if e := q.entries[0]; q.current(e) {
			return e, true
		}
		heap.Pop(&q.entries)
	}
	return entry{}, false
}

func (q *queue) pop() { heap.Pop(&q.entries) }

// compact drops the outdated entries of the queue once they outnumber the proxies that the engine
// probes. alive is the number of those proxies.
func (q *queue) compact(alive int) {
	if len(q.entries) <= 2*alive+64 {
		return
	}

	kept := make(entries, 0, alive)
	for _, e := range q.entries {
		if q.current(e) {
			kept = append(kept, e)
		}
	}
	heap.Init(&kept)
	q.entries = kept
}

type entries []entry

func (h entries) Len() int           { return len(h) }
func (h entries) Less(i, j int) bool { return h[i].at < h[j].at }
func (h entries) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *entries) Push(x any)        { *h = append(*h, x.(entry)) } //nolint:forcetypeassert // queue.push gives nothing else
func (h *entries) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = entry{}
	*h = (*h)[:last]
	return e
}
