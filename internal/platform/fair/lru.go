package fair

import (
	"container/list"
	"iter"
)

// LRU is a map whose entries have a size and belong to the principal (authenticated client) that
// has added them. It keeps each principal's entries in the order of their last use, but evicts
// nothing unless the caller asks. The zero value is empty. It is not safe for concurrent use.
type LRU[K comparable, V any] struct {
	entries  map[K]*entry[K, V]
	holdings map[string]*holding
	size     int
	// last is the entry of the latest Put, or nil. It is a shortcut, because callers look up the
	// same entry repeatedly, and comparing a key is cheaper than hashing it.
	last *entry[K, V]
}

type entry[K comparable, V any] struct {
	key     K
	value   V
	size    int
	holding *holding
	element *list.Element
}

// holding has the entries of one principal, the least recently used first.
type holding struct {
	principal string
	entries   list.List
	size      int
}

func (c *LRU[K, V]) find(key K) *entry[K, V] {
	if c.last != nil && c.last.key == key {
		return c.last
	}
	return c.entries[key]
}

// Get returns the value of key, or the zero value. It does not change the order of last use.
func (c *LRU[K, V]) Get(key K) (value V) {
	if e := c.find(key); e != nil {
		return e.value
	}
	return value
}

// Put adds or replaces an entry, and makes it the most recently used. A replaced entry still
// belongs to the principal that first added it.
func (c *LRU[K, V]) Put(principal string, key K, value V, size int) {
	e := c.find(key)
	if e == nil {
		e = c.add(principal, key)
	}
	c.last = e
	e.value = value
	e.holding.entries.MoveToBack(e.element)
	c.resize(e, size)
}

func (c *LRU[K, V]) add(principal string, key K) *entry[K, V] {
	if c.entries == nil {
		c.entries = map[K]*entry[K, V]{}
		c.holdings = map[string]*holding{}
	}

	if c.holdings[principal] == nil {
		c.holdings[principal] = &holding{principal: principal}
	}
	e := &entry[K, V]{key: key, holding: c.holdings[principal]}
	e.element = e.holding.entries.PushBack(e)
	c.entries[key] = e
	return e
}

func (c *LRU[K, V]) resize(e *entry[K, V], size int) {
	c.size += size - e.size
	e.holding.size += size - e.size
	e.size = size
}

// Use makes the entry of key, if there is one, the most recently used of its principal.
func (c *LRU[K, V]) Use(key K) {
	if e := c.find(key); e != nil {
		e.holding.entries.MoveToBack(e.element)
	}
}

// Resize changes the size of the entry of key, if there is one. It does not change the order of
// last use.
func (c *LRU[K, V]) Resize(key K, size int) {
	if e := c.find(key); e != nil {
		c.resize(e, size)
	}
}

// Delete removes the entry of key, if there is one.
func (c *LRU[K, V]) Delete(key K) {
	e := c.find(key)
	if e == nil {
		return
	}

	c.resize(e, 0)
	delete(c.entries, key)
	c.last = nil
	e.holding.entries.Remove(e.element)
	if e.holding.entries.Len() == 0 {
		delete(c.holdings, e.holding.principal)
	}
}

// Size returns the sum of the sizes of all entries.
func (c *LRU[K, V]) Size() int { return c.size }

// Held returns the sum of the sizes of the entries of principal.
func (c *LRU[K, V]) Held(principal string) int {
	if h := c.holdings[principal]; h != nil {
		return h.size
	}
	return 0
}

// Oldest returns the key of the least recently used entry of principal, which must have at least
// one entry.
func (c *LRU[K, V]) Oldest(principal string) K {
	e, _ := c.holdings[principal].entries.Front().Value.(*entry[K, V])
	return e.key
}

// OldestFirst yields the values and sizes of the entries of principal, beginning with the least
// recently used. The principal must have at least one entry. No entry may be used or deleted during
// the iteration.
func (c *LRU[K, V]) OldestFirst(principal string) iter.Seq2[V, int] {
	return func(yield func(V, int) bool) {
		for at := c.holdings[principal].entries.Front(); at != nil; at = at.Next() {
			if e, _ := at.Value.(*entry[K, V]); !yield(e.value, e.size) {
				return
			}
		}
	}
}

// Largest returns the principal whose entries have the largest total size. asking is the principal
// that needs room, and is returned if it ties for the largest size.
func (c *LRU[K, V]) Largest(asking string) string {
	return Largest(c.holdings, func(h *holding) int { return h.size }, asking)
}

// Trim deletes the least recently used entries of principal until it holds at most limit.
func (c *LRU[K, V]) Trim(principal string, limit int) {
	for c.Held(principal) > limit {
		c.Delete(c.Oldest(principal))
	}
}

// TrimLargest repeatedly deletes the least recently used entry of the principal that holds the
// most, until the total size is at most limit. asking is the principal that needs room. If it ties
// for holding the most, its own entry is deleted.
func (c *LRU[K, V]) TrimLargest(asking string, limit int) {
	for c.size > limit {
		c.Delete(c.Oldest(c.Largest(asking)))
	}
}

// All yields the entries in no particular order. Entries may be resized or deleted during the
// iteration.
func (c *LRU[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for key, e := range c.entries {
			if !yield(key, e.value) {
				return
			}
		}
	}
}
