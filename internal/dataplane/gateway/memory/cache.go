package memory

import "github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"

// cacheOwner stands for all principals. No principal has an empty name.
const cacheOwner = ""

// Cache is the part of a Budget for optional data that outlasts its requests. It gets at most a quarter
// of the room for optional data, so that bodies can still be held. It is not safe for concurrent use.
type Cache struct {
	account       fair.Account
	size, maxSize int
}

// NewCache returns an empty Cache.
func (b *Budget) NewCache() *Cache {
	return &Cache{account: b.Optional.Of(cacheOwner), maxSize: b.Optional.Limit / 4}
}

// Resize reports whether the cache may have size bytes. It may always shrink.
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
