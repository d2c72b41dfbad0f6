package affinity

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// key is the hash of a cookie or a URL, with a salt that only its table has. Hashing ensures that
// neither a cookie nor a signed URL stays in memory.
type key uint64

// expiry says from when the lifetime of an entry counts.
type expiry uint8

const (
	fromCreation expiry = iota
	fromLastUse
)

// quality says how reliably a key in the table identifies one exit.
type quality uint8

const (
	unknown quality = iota
	// ambiguous is for a key that has been stored with different values. Its entry has the last of
	// them.
	ambiguous
	unique
)

type entry[V comparable] struct {
	value   V
	quality quality
	expires time.Time
}

// table is a bounded map from keys to values, whose entries expire. When it is full, the
// principal with the most entries loses its oldest entry. It is safe for concurrent use.
type table[V comparable] struct {
	salt     maphash.Seed
	limit    int
	lifetime time.Duration
	expiry   expiry
	// lastExpiry is when the last entry expires, in nanoseconds since 1970. It lets most requests
	// see that the table is empty without computing a hash or taking the mutex.
	lastExpiry atomic.Int64

	mu sync.Mutex
	// entries have the size 1. An entry counts as used only when its lifetime restarts, so the
	// entries of each principal are in the order in which they expire.
	entries fair.LRU[key, entry[V]]
}

func newTable[V comparable](limit int, lifetime time.Duration, e expiry) *table[V] {
	return &table[V]{salt: maphash.MakeSeed(), limit: limit, lifetime: lifetime, expiry: e}
}

func (t *table[V]) key(c *exits.Client, site, name, value string) key {
	return key(maphash.Comparable(t.salt, [...]string{c.Principal, c.Selector, site, name, value}))
}

func (t *table[V]) isEmpty(now time.Time) bool { return now.UnixNano() >= t.lastExpiry.Load() }

func (t *table[V]) get(k key, now time.Time) (value V, _ quality) {
	t.mu.Lock()
	defer t.mu.Unlock()

	e := t.entries.Get(k)
	if e.quality == unknown || !e.expires.After(now) {
		return value, unknown
	}
	if t.expiry == fromLastUse {
		t.store("", k, e, now) // The entry keeps its principal.
	}
	return e.value, e.quality
}

func (t *table[V]) put(principal string, k key, value V, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.dropExpired(principal, now)
	e := t.entries.Get(k)
	switch {
	case e.quality == unknown:
		t.entries.TrimLargest(principal, t.limit-1)
		e.quality = unique
	case e.value != value:
		e.quality = ambiguous
	}
	e.value = value
	t.store(principal, k, e, now)
}

func (t *table[V]) dropExpired(principal string, now time.Time) {
	for t.entries.Held(principal) > 0 {
		oldest := t.entries.Oldest(principal)
		if t.entries.Get(oldest).expires.After(now) {
			return
		}
		t.entries.Delete(oldest)
	}
}

// store saves e with a full lifetime.
func (t *table[V]) store(principal string, k key, e entry[V], now time.Time) {
	e.expires = now.Add(t.lifetime)
	t.entries.Put(principal, k, e, 1)
	t.lastExpiry.Store(max(t.lastExpiry.Load(), e.expires.UnixNano()))
}
