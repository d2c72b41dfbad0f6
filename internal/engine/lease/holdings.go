package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// holdings has one queue for each principal, so that a full table can take an entry from the principal that holds the most.
type holdings[T any] struct {
	byPrincipal map[string]*queue[T]
	total       int
	// empty is copied for each new principal.
	empty queue[T]
}

// newHoldings takes the arguments of newQueue.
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

// firstOfLargest returns the item with the earliest deadline of the largest holder, which is asking in a tie. There must be an item.
func (h *holdings[T]) firstOfLargest(asking string) T {
	item, _ := h.byPrincipal[fair.Largest(h.byPrincipal, (*queue[T]).Len, asking)].first()
	return item
}
