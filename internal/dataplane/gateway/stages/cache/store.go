package cache

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// transitParts divides the size of the cache: a quarter is for bodies that are being received
	// or sent.
	transitParts = 4
	// bodyParts divides the size of the cache: one body may take an eighth.
	bodyParts = 8
	// maxVariants bounds the responses for one URL, which a Vary on Cookie would otherwise multiply.
	maxVariants = 16
	// unsharedTime is how long the requests for a URL do not wait for each other's fetches after a
	// response that other requests could not reuse.
	unsharedTime = time.Minute
)

// store has the cached responses, and the fetches that are under way. When it is full, the
// principal with the most bytes loses its least recently used URL. It is safe for concurrent use.
type store struct {
	maxStored int
	maxBody   int
	// inTransit counts the bytes of the bodies that are being received or sent. A stored entry
	// counts too while it has readers, because they keep it in memory even after it has been
	// dropped.
	inTransit fair.Quota

	mu        sync.Mutex
	resources fair.LRU[key, resource]
	fetches   map[key]chan struct{}
	// generations is the last number that was given out as a resource's generation, which ties
	// together the cached resources of one URL.
	generations uint64
}

// resource is what the store knows about one cache key.
type resource struct {
	// variants has the stored responses for the key, the newest first.
	variants      []*entry
	unsharedUntil time.Time
	// generation ties together the resources of one URL. A resource whose key has an origin is
	// valid only while the resource without an origin has the same generation, so deleting the
	// resource without an origin invalidates them all. The generation is 0 for an unknown URL.
	generation uint64
}

func newStore(size int, shared func() bool) *store {
	return &store{
		maxStored: size - size/transitParts, maxBody: size / bodyParts,
		inTransit: fair.Quota{Limit: size / transitParts, Shared: shared}, fetches: map[key]chan struct{}{},
	}
}

// query describes a request that find looks up in the store.
type query struct {
	key     key
	head    *message.Head
	visitor visitor
	// waits counts how often the request has already waited for the fetch of another request.
	waits int
}

// lookup is the result of find. If both hit and awaited are nil, the request goes to the site.
type lookup struct {
	// hit is an entry that can be served as it is. The caller must release it.
	hit *entry
	// stale is a cached response that can be served once the site has confirmed that it is still
	// current. The caller must release it.
	stale *entry
	// awaited is closed when the fetch of another request has ended.
	awaited <-chan struct{}
	// ownFetch is set if this request makes the fetch that other requests wait for. The caller must
	// close it after calling endFetch.
	ownFetch chan struct{}
}

func (s *store) find(q query, now time.Time) lookup {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.getLocked(q.key)
	var e *entry
	if i := slices.IndexFunc(known.variants, func(e *entry) bool { return e.suit(q.head) }); i >= 0 {
		e = known.variants[i]
		s.resources.Use(q.key)
		s.resources.Use(q.key.withoutOrigin())
	}
	isInAudience := e != nil && e.audience.has(q.visitor)
	if isInAudience && e.isFresh(now) {
		return lookup{hit: s.acquireLocked(e)}
	}

	mayRevalidate := isInAudience && e.conditions != noConditions
	// A revalidation helps other requests only if it is likely to make the response fresh for them.
	helpsOthers := !now.Before(known.unsharedUntil) && (!mayRevalidate || e.arrivedFresh)
	// A request waits a second time if the stored response cannot be shared until the site has also
	// sent it to a second visitor.
	mayWait := q.waits == 0 || q.waits == 1 && e != nil && !isInAudience
	var found lookup
	switch running := s.fetches[q.key]; {
	case !helpsOthers:
	case running == nil:
		found.ownFetch = make(chan struct{})
		s.fetches[q.key] = found.ownFetch
	case mayWait:
		return lookup{awaited: running}
	}
	if mayRevalidate {
		found.stale = s.acquireLocked(e)
	}
	return found
}

// acquireLocked adds a reader to e and returns e. It returns nil if the entry's principal already
// has too many bytes in transit.
func (s *store) acquireLocked(e *entry) *entry {
	if e.body.readers == 0 && !s.inTransit.Of(e.principal).Take(len(e.body.content)) {
		return nil
	}
	e.body.readers++
	return e
}

func (s *store) release(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.body.readers--
	if e.body.readers == 0 {
		s.inTransit.Of(e.principal).Release(len(e.body.content))
	}
}

func (s *store) endFetch(k key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.fetches, k)
}

// put stores the response e, which its first visitor has just received. If the same file is already
// stored, e inherits its audience and its conditions.
func (s *store) put(k key, e *entry, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.getLocked(k).variants
	var unsharedUntil time.Time
	if i := slices.IndexFunc(old, func(other *entry) bool { return other.isSameVariant(&e.terms) }); i >= 0 {
		isSame := old[i].isSameFile(e)
		if isSame {
			e.audience = old[i].audience.with(e.audience.first)
			e.conditions = old[i].conditions
		}

		// If a visitor who could use the old file gets a different file, that is only a new
		// version, and not a sign of a personal file.
		mayBePersonal := !isSame && !old[i].audience.has(e.audience.first)
		if mayBePersonal || !e.isReusable() {
			unsharedUntil = now.Add(unsharedTime)
		}
	}
	s.setLocked(k, resource{variants: withVariant(old, e), unsharedUntil: unsharedUntil})
}

// withVariant returns variants with e added. It drops the old response for the same variant, and
// the responses that vary by other header fields than e.
func withVariant(variants []*entry, e *entry) []*entry {
	kept := []*entry{e}
	for _, old := range variants {
		if len(kept) < maxVariants && old.variant != e.variant && slices.Equal(old.vary, e.vary) {
			kept = append(kept, old)
		}
	}
	return kept
}

// update stores the header fields and the terms of reuse that a 304 has given a cached response.
func (s *store) update(k key, updated entry) {
	s.replace(k, updated.body, func(stored *entry) *entry {
		updated.conditions = stored.conditions
		return &updated
	})
}

// limitConditions restricts the conditions for later revalidations to c, after a revalidation of
// stale has cost a whole body. The restriction lasts only if that body turns out to be the same
// file.
func (s *store) limitConditions(k key, stale *entry, c conditions) {
	s.replace(k, stale.body, func(stored *entry) *entry {
		limited := *stored
		limited.conditions = max(stored.conditions, c)
		return &limited
	})
}

func (s *store) remove(k key, e *entry) {
	s.replace(k, e.body, func(*entry) *entry { return nil })
}

// replace finds the entry with the body b, and replaces it with the result of change, or removes it
// if that result is nil. It does nothing if the entry has been dropped meanwhile.
func (s *store) replace(k key, b *body, change func(stored *entry) *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()

	known := s.getLocked(k)
	i := slices.IndexFunc(known.variants, func(e *entry) bool { return e.body == b })
	if i < 0 {
		return
	}

	changed := change(known.variants[i])
	known.variants = slices.Delete(known.variants, i, i+1)
	if changed != nil {
		known.variants = withVariant(known.variants, changed)
	}
	s.setLocked(k, known)
}

func (s *store) markUnstorable(k key, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(k, resource{variants: s.getLocked(k).variants, unsharedUntil: now.Add(unsharedTime)})
}

func (s *store) getLocked(k key) resource {
	if r := s.resources.Get(k); r.generation == s.resources.Get(k.withoutOrigin()).generation {
		return r
	}
	return resource{}
}

func (s *store) setLocked(k key, r resource) {
	plain := k.withoutOrigin()
	r.generation = s.resources.Get(plain).generation
	if r.generation == 0 {
		s.generations++
		r.generation = s.generations
		s.resources.Put(k.principal, plain, resource{generation: r.generation}, entryOverhead)
	}

	size := entryOverhead
	for _, e := range r.variants {
		size += e.size()
	}
	s.resources.Put(k.principal, k, r, size)
	s.resources.Use(plain) // The resource without an origin must outlast the resources that depend on it.
	s.resources.TrimLargest(k.principal, s.maxStored)
}

// forget drops the responses for the URL of k, for every origin.
func (s *store) forget(k key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resources.Delete(k.withoutOrigin())
}

func (s *store) used() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resources.Size() + s.inTransit.Used()
}
