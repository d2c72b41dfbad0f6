package fleet

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

// Watcher collects the keys whose snapshot has changed. Several changes of one key between two calls of
// Take are reported once. No change is ever lost, and a slow reader never blocks the store.
type Watcher struct {
	mu      sync.Mutex
	changed map[types.NamespacedName]struct{}
	ready   chan struct{}
}

// Watch returns a watcher that starts with every key of the store as changed.
func (s *Store) Watch() *Watcher {
	w := &Watcher{changed: map[types.NamespacedName]struct{}{}, ready: make(chan struct{}, 1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.proxies {
		w.add(key)
	}
	s.watchers = append(s.watchers, w)
	return w
}

// Stop makes the store forget w.
func (s *Store) Stop(w *Watcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, other := range s.watchers {
		if other == w {
			s.watchers = append(s.watchers[:i:i], s.watchers[i+1:]...)
			return
		}
	}
}

// Ready receives a value when there may be something to Take.
func (w *Watcher) Ready() <-chan struct{} { return w.ready }

// Take returns the keys changed since the last call, in no particular order. It does not block.
func (w *Watcher) Take() []types.NamespacedName {
	w.mu.Lock()
	defer w.mu.Unlock()

	out := make([]types.NamespacedName, 0, len(w.changed))
	for key := range w.changed {
		out = append(out, key)
	}

	if clear(w.changed); len(out) > 256 {
		// Replace a large map, because it never shrinks, and iterating over it stays as slow as
		// when it was full.
		w.changed = map[types.NamespacedName]struct{}{}
	}
	return out
}

// Change is a key and its snapshot, which is nil if the key was removed.
type Change struct {
	Key   types.NamespacedName
	Proxy *Proxy
}

// Changes calls w.Take, and returns each key with its snapshot. All snapshots are from the same
// instant, whereas separate calls of Get could combine states that never existed together.
func (s *Store) Changes(w *Watcher) []Change {
	s.mu.RLock()
	defer s.mu.RUnlock()
	keys := w.Take()
	changes := make([]Change, len(keys))
	for i, key := range keys {
		changes[i] = Change{key, s.proxies[key]}
	}
	return changes
}

func (w *Watcher) add(key types.NamespacedName) {
	w.mu.Lock()
	w.changed[key] = struct{}{}
	w.mu.Unlock()
	select {
	case w.ready <- struct{}{}:
	default:
	}
}

func (s *Store) notify(key types.NamespacedName) {
	for _, w := range s.watchers {
		w.add(key)
	}
}
