package cache

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// transitParts and bodyParts divide the size: a quarter is for bodies that are being received
	// or sent, and one body may have an eighth.
	transitParts, bodyParts = 4, 8
	// maxVariants bounds the responses for one URL, which a Vary on Cookie would otherwise multiply.
	maxVariants = 16
	// unsharedTime is for how long the requests for a URL do not wait for each other after a
	// response that was of no use to others.
	unsharedTime = time.Minute
)

// store has the responses, and the fetches that are under way. When it is full, the principal with
// the most bytes loses its least recently used URL. It is safe for concurrent use.
type store struct {
	maxStored, maxBody int
	// inTransit also counts an entry while it has readers, because they keep it in memory after it
	// has been dropped.
	inTransit fair.Quota

	mu        sync.Mutex
	resources fair.LRU[key, resource]
	fetches   map[key]chan struct{}
	// generations counts those that have begun.
	generations uint64
}

// resource is what is known about one key.
type resource struct {
	// variants has the newest response first.
	variants      []*entry
	unsharedUntil time.Time
	// generation ties the resources of one URL together. Those with an origin count only while the
	// one without has their generation, so that deleting that one forgets them all. It is 0 for an
	// unknown URL.
	generation uint64
}

func newStore(size int, shared func() bool) *store {
	return &store{
		maxStored: size - size/transitParts, maxBody: size / bodyParts,
		inTransit: fair.Quota{Limit: size / transitParts, Shared: shared}, fetches: map[key]chan struct{}{},
	}
}

// query is a request for find.
type query struct {
	key     key
	head    *message.Head
	visitor visitor
	// waits counts the fetches of other requests that it has waited for.
	waits int
}

// lookup is the result of find. Without hit and awaited, the request goes to the site.
type lookup struct {
	// hit can be served as it is, and stale once the site has confirmed it. Either must be released.
	hit, stale *entry
	// awaited is closed when the fetch of another request has ended.
	awaited <-chan struct{}
	// led must be closed after endFetch. Other requests wait for it.
	led chan struct{}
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
	// A response that needs a second visitor is worth a second wait.
	mayWait := q.waits == 0 || q.waits == 1 && e != nil && !isInAudience
	var found lookup
	switch running := s.fetches[q.key]; {
	case !helpsOthers:
	case running == nil:
		found.led = make(chan struct{})
		s.fetches[q.key] = found.led
	case mayWait:
		return lookup{awaited: running}
	}
	if mayRevalidate {
		found.stale = s.acquireLocked(e)
	}
	return found
}

// acquireLocked returns e, or nil if its principal has too much in transit.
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

// put stores a response that its first visitor has just got. If the same file is stored, e takes
// over what is known about it.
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

		// A new file for a visitor of the old one is only a new version.
		mayBePersonal := !isSame && !old[i].audience.has(e.audience.first)
		if mayBePersonal || !e.isReusable() {
			unsharedUntil = now.Add(unsharedTime)
		}
	}
	s.setLocked(k, resource{variants: withVariant(old, e), unsharedUntil: unsharedUntil})
}

// withVariant returns variants with e in place of the response for the same variant, and of those
// that vary by other fields.
func withVariant(variants []*entry, e *entry) []*entry {
	kept := []*entry{e}
	for _, old := range variants {
		if len(kept) < maxVariants && old.variant != e.variant && slices.Equal(old.vary, e.vary) {
			kept = append(kept, old)
		}
	}
	return kept
}

// update stores the fields and terms that a 304 has given a response.
func (s *store) update(k key, updated entry) {
	s.replace(k, updated.body, func(stored *entry) *entry {
		updated.conditions = stored.conditions
		return &updated
	})
}

// limitConditions follows a revalidation of stale that has cost a whole body. The limit c lasts
// only if that body is the same file.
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

// replace stores the result of change, unless that is nil, in place of the entry with the body b.
// It does nothing if that entry has been dropped meanwhile.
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
	s.resources.Use(plain) // so that it outlasts the resources that depend on it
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
