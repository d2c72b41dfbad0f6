package console

import (
	"sync"

	"k8s.io/utils/lru"
)

// maxDetails is for how many proxies, and for how many sites, the feeds are kept.
const maxDetails = 64

// details holds the feeds of the pages that were looked at last. The zero value is ready.
type details[K comparable, F any] struct {
	mu    sync.Mutex
	byKey *lru.Cache
}

func (d *details[K, F]) get(key K, create func(K) *F) *F {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.byKey == nil {
		d.byKey = lru.New(maxDetails)
	}
	cached, _ := d.byKey.Get(key)
	f, known := cached.(*F)
	if !known {
		f = create(key)
		d.byKey.Add(key, f)
	}
	return f
}
