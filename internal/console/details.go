package console

import "sync"

// maxDetails is for how many proxies, and for how many sites, the feeds are kept.
const maxDetails = 64

// details holds the feeds of the pages that were looked at. The zero value is ready.
type details[K comparable, F any] struct {
	mu    sync.Mutex
	byKey map[K]*F
}

func (d *details[K, F]) get(key K, create func(K) *F) *F {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.byKey[key]; f != nil {
		return f
	}
	if d.byKey == nil || len(d.byKey) >= maxDetails {
		d.byKey = map[K]*F{}
	}
	d.byKey[key] = create(key)
	return d.byKey[key]
}
