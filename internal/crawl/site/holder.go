package site

import (
	"sync"
	"sync/atomic"
)

// Holder keeps the operator's current Index. It is safe for concurrent use. The zero value has no
// Index yet, and a nil *Holder never gets one.
type Holder struct {
	current atomic.Pointer[Index]

	mu      sync.Mutex
	changed chan struct{}
}

// Index returns the current Index without blocking. It is nil until the Sites are known.
func (h *Holder) Index() *Index {
	if h == nil {
		return nil
	}
	return h.current.Load()
}

// Watch returns the current Index, and a channel that is closed when Set replaces it.
func (h *Holder) Watch() (*Index, <-chan struct{}) {
	if h == nil {
		return nil, nil
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if h.changed == nil {
		h.changed = make(chan struct{})
	}
	return h.current.Load(), h.changed
}

// Set replaces the Index.
func (h *Holder) Set(x *Index) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.current.Store(x)
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}
