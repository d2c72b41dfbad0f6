package memory

import "github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"

// cacheOwner is the name under which a Cache takes memory on behalf of all principals. It cannot
// collide, because no principal has an empty name.
const cacheOwner = ""

// Cache is the part of a Budget for optional data that outlasts its requests. It gets at most a quarter
// of the room for optional data, so that bodies can still be held. It is not safe for concurrent use.
type Cache struct {
	account fair.Account
	size    int
	maxSize int
}

// NewCache returns an empty Cache.
func (b *Budget) NewCache() *Cache {
	return &Cache{account: b.Optional.Of(cacheOwner), maxSize: b.Optional.Limit / 4}
}

// Resize changes the memory that the cache holds to size bytes, and reports whether that was
// allowed. Shrinking is always allowed.
func (c *Cache) Resize(size int) bool {
	switch {
	case size <= c.size:
		c.account.Release(c.size - size)
	case size > c.maxSize, !c.account.Take(size - c.size):
		return false
	}
	c.size = size
	return true
}
