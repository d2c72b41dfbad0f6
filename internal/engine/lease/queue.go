package lease

import (
	"container/heap"
	"iter"
	"time"
)

// queue is a heap of items that are ordered by a deadline, with the earliest first. Each item's
// position is written back into the item, so that any item can be moved or removed. The zero queue
// is not usable: use newQueue.
type queue[T any] struct {
	entries []entry[T]
	at      func(T) time.Time
	place   func(T) *int
}

// newQueue returns an empty queue. at returns the deadline of an item, and place the field in which
// the queue keeps its position.
func newQueue[T any](at func(T) time.Time, place func(T) *int) queue[T] {
	return queue[T]{at: at, place: place}
}

// entry is an item of a queue with a copy of its deadline. With the copy, comparing two entries
// does not have to load the items, which are scattered in memory.
type entry[T any] struct {
	at   time.Time
	item T
}

func (q *queue[T]) push(item T)   { heap.Push(q, item) }
func (q *queue[T]) remove(item T) { heap.Remove(q, *q.place(item)) }

// moved restores the order of the queue after the item's deadline has changed.
func (q *queue[T]) moved(item T) {
	i := *q.place(item)
	q.entries[i].at = q.at(item)
	heap.Fix(q, i)
}

// all yields the items in no particular order. The queue must not change meanwhile.
func (q *queue[T]) all() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, e := range q.entries {
			if !yield(e.item) {
				return
			}
		}
	}
}

// first returns the item with the earliest deadline.
func (q *queue[T]) first() (item T, ok bool) {
	if len(q.entries) == 0 {
		return item, false
	}
	return q.entries[0].item, true
}

// due removes and returns the first item if its deadline is not after now.
func (q *queue[T]) due(now time.Time) (item T, ok bool) {
	if item, ok = q.first(); !ok || q.entries[0].at.After(now) {
		return item, false
	}
	heap.Pop(q)
	return item, true
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (q *queue[T]) Len() int           { return len(q.entries) }
func (q *queue[T]) Less(i, j int) bool { return q.entries[i].at.Before(q.entries[j].at) }

func (q *queue[T]) Swap(i, j int) {
	q.entries[i], q.entries[j] = q.entries[j], q.entries[i]
	*q.place(q.entries[i].item), *q.place(q.entries[j].item) = i, j
}

func (q *queue[T]) Push(x any) {
	item, _ := x.(T)
	*q.place(item) = len(q.entries)
	q.entries = append(q.entries, entry[T]{q.at(item), item})
}

func (q *queue[T]) Pop() any {
	last := len(q.entries) - 1
	item := q.entries[last].item
	clear(q.entries[last:])
	q.entries = q.entries[:last]

	// Shrink the slice, so that a burst of items does not hold on to its memory forever.
	if c := cap(q.entries); c > 1024 && last < c/4 {
		q.entries = append(make([]entry[T], 0, c/2), q.entries...)
	}
	return item
}
