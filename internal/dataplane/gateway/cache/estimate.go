package cache

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxEstimated is about the number of files that a cache of the default size holds.
const maxEstimated = 2048

// estimate remembers which responses a cache would hold. It is safe for concurrent use, and the zero value is empty.
type estimate struct {
	mu      sync.Mutex
	expires fair.LRU[variantKey, time.Time]
}

type variantKey struct {
	key
	variant digest
}

// repeats notes a response that could be stored, and reports whether an earlier one would have served its request.
func (e *estimate) repeats(k key, t *terms, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	id := variantKey{k, t.variant}
	if now.Before(e.expires.Get(id)) {
		e.expires.Use(id)
		return true
	}
	e.expires.Put(k.principal, id, t.expires, 1)
	e.expires.TrimLargest(k.principal, maxEstimated)
	return false
}
