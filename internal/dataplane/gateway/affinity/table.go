package affinity

import (
	"container/list"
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
	key       key
	principal string
	value     V
	quality   quality
	expires   time.Time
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

	mu      sync.Mutex
	entries map[key]*list.Element
	// byPrincipal has the entries of each principal, in the order in which they expire.
	byPrincipal map[string]*list.List
}

func newTable[V comparable](limit int, lifetime time.Duration, e expiry) *table[V] {
	return &table[V]{
		salt:        maphash.MakeSeed(),
		limit:       limit,
		lifetime:    lifetime,
		expiry:      e,
		entries:     map[key]*list.Element{},
		byPrincipal: map[string]*list.List{},
	}
}

func (t *table[V]) key(c *exits.Client, site, name, value string) key {
	return key(maphash.Comparable(t.salt, [...]string{c.Principal, c.Selector, site, name, value}))
}

func (t *table[V]) isEmpty(now time.Time) bool { return now.UnixNano() >= t.lastExpiry.Load() }

func (t *table[V]) get(k key, now time.Time) (value V, _ quality) {
	t.mu.Lock()
	defer t.mu.Unlock()

	element := t.entries[k]
	if element == nil || !t.entryOf(element).expires.After(now) {
		return value, unknown
	}
	if t.expiry == fromLastUse {
		t.renew(element, now)
	}
	return t.entryOf(element).value, t.entryOf(element).quality
}

func (t *table[V]) put(principal string, k key, value V, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for own := t.byPrincipal[principal]; own != nil && own.Len() > 0 && !t.entryOf(own.Front()).expires.After(now); {
		t.remove(own.Front())
	}
	element := t.entries[k]
	if element == nil {
		element = t.add(&entry[V]{key: k, principal: principal, value: value, quality: unique})
	}

	if e := t.entryOf(element); e.value != value {
		e.value = value
		e.quality = ambiguous
	}
	t.renew(element, now)
}

func (t *table[V]) add(e *entry[V]) *list.Element {
	if len(t.entries) >= t.limit {
		t.remove(t.byPrincipal[fair.Largest(t.byPrincipal, (*list.List).Len, e.principal)].Front())
	}
	if t.byPrincipal[e.principal] == nil {
		t.byPrincipal[e.principal] = list.New()
	}
	t.entries[e.key] = t.byPrincipal[e.principal].PushBack(e)
	return t.entries[e.key]
}

func (t *table[V]) renew(element *list.Element, now time.Time) {
	e := t.entryOf(element)
	e.expires = now.Add(t.lifetime)
	t.byPrincipal[e.principal].MoveToBack(element)
	t.lastExpiry.Store(max(t.lastExpiry.Load(), e.expires.UnixNano()))
}

func (t *table[V]) remove(element *list.Element) {
	e := t.entryOf(element)
	own := t.byPrincipal[e.principal]
	own.Remove(element)
	delete(t.entries, e.key)
	if own.Len() == 0 {
		delete(t.byPrincipal, e.principal)
	}
}

func (*table[V]) entryOf(element *list.Element) *entry[V] {
	e, _ := element.Value.(*entry[V])
	return e
}
