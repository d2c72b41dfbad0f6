package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// holdings keeps one queue of items for each principal, so that a full table can evict an item of
// the principal that holds the most.
type holdings[T any] struct {
	byPrincipal map[string]*queue[T]
	total       int
	// empty is an empty queue that is copied for each new principal.
	empty queue[T]
}

// newHoldings returns an empty set of per-principal queues. at returns the deadline of an item, and
// place the field in which a queue keeps the item's position.
func newHoldings[T any](at func(T) time.Time, place func(T) *int) holdings[T] {
	return holdings[T]{byPrincipal: map[string]*queue[T]{}, empty: newQueue(at, place)}
}

func (h *holdings[T]) push(principal string, item T) {
	if h.byPrincipal[principal] == nil {
		h.byPrincipal[principal] = new(h.empty)
	}
	h.byPrincipal[principal].push(item)
	h.total++
}

func (h *holdings[T]) remove(principal string, item T) {
	q := h.byPrincipal[principal]
	q.remove(item)
	h.total--
	if q.Len() == 0 {
		delete(h.byPrincipal, principal)
	}
}

func (h *holdings[T]) count(principal string) int {
	if q := h.byPrincipal[principal]; q != nil {
		return q.Len()
	}
	return 0
}

// firstOfLargest finds the principal that holds the most items, and returns its item with the
// earliest deadline. In a tie it chooses the principal asking. h must not be empty.
func (h *holdings[T]) firstOfLargest(asking string) T {
	item, _ := h.byPrincipal[fair.Largest(h.byPrincipal, (*queue[T]).Len, asking)].first()
	return item
}
