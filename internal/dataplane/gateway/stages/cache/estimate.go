package cache

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxEstimated bounds the files that the estimate of savings remembers. It is about the number of
// files that a cache of the default size holds.
const maxEstimated = 2048

// estimate remembers which responses a cache would hold, in order to count what the cache would
// save for clients that do not use it. It is safe for concurrent use, and the zero value is empty.
type estimate struct {
	mu    sync.Mutex
	files fair.LRU[variantKey, estimated]
}

// estimated stands for a response that the cache would have stored.
type estimated struct {
	expires  time.Time
	audience audience
}

type variantKey struct {
	key
	variant digest
}

// repeats notes a response that could be stored, and reports whether the cache could have served
// the request from an earlier response.
func (e *estimate) repeats(k key, from visitor, t *terms, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	id := variantKey{k, t.variant}
	old := e.files.Get(id)
	if now.Before(old.expires) && old.audience.has(from) {
		e.files.Use(id)
		return true
	}

	fetched := estimated{expires: t.expires, audience: newAudience(from)}
	if !old.expires.IsZero() {
		fetched.audience = old.audience.with(from)
	}
	e.files.Put(k.principal, id, fetched, 1)
	e.files.TrimLargest(k.principal, maxEstimated)
	return false
}
