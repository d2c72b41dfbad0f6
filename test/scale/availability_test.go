package scale

import (
	"maps"
	"math"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// availability tracks which Proxies are available to clients, at every change of the read model.
type availability struct {
	mu      sync.Mutex
	offered map[types.NamespacedName]bool
	least   int
	left    map[fleet.Withheld]int // how often Proxies became unavailable, by reason
	see     func(*fleet.Proxy)     // may be nil
}

// trackAvailability starts with the Proxies that are available now. If see is not nil, it is called
// with each changed snapshot, one at a time.
func (w *world) trackAvailability(see func(*fleet.Proxy)) *availability {
	s := &availability{left: map[fleet.Withheld]int{}, least: math.MaxInt, see: see}
	s.follow(w)
	return s
}

// follow tracks the current operator's read model, from its present state until that operator stops.
func (s *availability) follow(w *world) {
	ctx, store, changes := w.up, w.store, w.store.Watch()
	s.offered = map[types.NamespacedName]bool{}
	for _, p := range store.OfProvider(entry) {
		if p.Withheld() == fleet.WithheldNot {
			s.offered[p.Key] = true
		}
	}
	s.least = min(s.least, len(s.offered))

	w.running.Go(func() {
		defer store.Stop(changes)
		for {
			select {
			case <-ctx.Done():
				return
			case <-changes.Ready():
			}
			for _, key := range changes.Take() {
				if p := store.Get(key); p != nil {
					s.put(p)
				}
			}
		}
	})
}

func (s *availability) put(p *fleet.Proxy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch why := p.Withheld(); {
	case why == fleet.WithheldNot:
		s.offered[p.Key] = true
	case s.offered[p.Key]:
		delete(s.offered, p.Key)
		s.left[why]++
	}
	s.least = min(s.least, len(s.offered))
	if s.see != nil {
		s.see(p)
	}
}

// fewest returns the lowest number of available Proxies, and how often each reason made a Proxy
// unavailable.
func (s *availability) fewest() (least int, left map[fleet.Withheld]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.least, maps.Clone(s.left)
}
