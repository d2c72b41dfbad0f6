package cache

import (
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// transitParts and bodyParts divide the size: a quarter is for bodies that are being received or sent, and one body may have an eighth.
	transitParts, bodyParts = 4, 8
	// maxVariants bounds the responses for one URL, which a Vary on Cookie would otherwise multiply.
	maxVariants = 16
	// unstorableTime is for how long the requests for a URL do not wait for each other after a response that could not be stored.
	unstorableTime = time.Minute
)

// store has the responses, and the fetches that are under way. When it is full, the principal with the most bytes loses its least recently
// used URL. It is safe for concurrent use.
type store struct {
	maxStored, maxBody int
	// inTransit also counts an entry while it has readers, because they keep it in memory after it has been dropped.
	inTransit fair.Quota

	mu        sync.Mutex
	resources fair.LRU[key, resource]
	fetches   map[key]chan struct{}
}

// resource is what is known about one URL.
type resource struct {
	// variants has the newest response first.
	variants        []*entry
	unstorableUntil time.Time
}

func newStore(size int, shared func() bool) *store {
	return &store{
		maxStored: size - size/transitParts, maxBody: size / bodyParts,
		inTransit: fair.Quota{Limit: size / transitParts, Shared: shared}, fetches: map[key]chan struct{}{},
	}
}

// lookup is the result of find. At most one of its fields is set, and without any the request is fetched by itself.
type lookup struct {
	// hit must be released.
	hit *entry
	// awaited is closed when the fetch of another request has ended.
	awaited <-chan struct{}
	// led must be closed after endFetch. Other requests wait for it.
	led chan struct{}
}

func (s *store) find(k key, req *message.Head, now time.Time) lookup {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.resources.Get(k)
	if i := slices.IndexFunc(known.variants, func(e *entry) bool { return e.allow(req, now) }); i >= 0 {
		s.resources.Use(k)
		return lookup{hit: s.acquireLocked(known.variants[i])}
	}
	if now.Before(known.unstorableUntil) {
		return lookup{}
	}
	if running := s.fetches[k]; running != nil {
		return lookup{awaited: running}
	}
	s.fetches[k] = make(chan struct{})
	return lookup{led: s.fetches[k]}
}

// acquireLocked returns e, or nil if its principal has too much in transit.
func (s *store) acquireLocked(e *entry) *entry {
	if e.readers == 0 && !s.inTransit.Of(e.principal).Take(len(e.content)) {
		return nil
	}
	e.readers++
	return e
}

func (s *store) release(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.readers--
	if e.readers == 0 {
		s.inTransit.Of(e.principal).Release(len(e.content))
	}
}

func (s *store) endFetch(k key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.fetches, k)
}

// put replaces the response for the same variant, and those that vary by other fields.
func (s *store) put(k key, e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	variants := []*entry{e}
	for _, old := range s.resources.Get(k).variants {
		if len(variants) < maxVariants && old.variant != e.variant && slices.Equal(old.vary, e.vary) {
			variants = append(variants, old)
		}
	}
	s.setLocked(k, resource{variants: variants})
}

func (s *store) markUnstorable(k key, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(k, resource{variants: s.resources.Get(k).variants, unstorableUntil: now.Add(unstorableTime)})
}

func (s *store) setLocked(k key, r resource) {
	size := entryOverhead
	for _, e := range r.variants {
		size += e.size()
	}
	s.resources.Put(k.principal, k, r, size)
	s.resources.TrimLargest(k.principal, s.maxStored)
}

func (s *store) forget(k key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resources.Delete(k)
}

func (s *store) used() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resources.Size() + s.inTransit.Used()
}
