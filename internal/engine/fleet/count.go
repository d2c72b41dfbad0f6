package fleet

import "slices"

// Scope identifies the Proxies of one provider in one namespace. The limits on how many instances
// are replaced at a time apply to each scope.
type Scope struct{ Provider, Namespace string }

// Count summarizes the Proxies of one Scope. The slices are sorted and must not be changed.
type Count struct {
	// Recorded is how many Proxies have an instance in their status.
	Recorded int
	// Replacing names the Proxies that count against the limit on concurrent replacements in a rollout.
	Replacing []string
	// Recovering names the Proxies that count against the limit on concurrent replacements of dead
	// instances.
	Recovering []string
}

// Count returns the count of a scope. Its cost does not depend on the size of the fleet.
func (s *Store) Count(scope Scope) Count {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.counts[scope]
}

// counted is what a Proxy contributes to a Count.
type counted struct {
	scope      Scope
	name       string
	recorded   bool
	replacing  bool
	recovering bool
}

func countedOf(p *Proxy) counted {
	if p == nil || p.Provider == "" {
		return counted{}
	}
	return counted{Scope{p.Provider, p.Key.Namespace}, p.Key.Name, p.Attempt > 0, p.Replacing, p.Recovering}
}

// count updates the counts when next replaces old; either may be nil. s.mu is held.
func (s *Store) count(old, next *Proxy) {
	if before, after := countedOf(old), countedOf(next); before != after {
		s.add(before, -1)
		s.add(after, 1)
	}
}

func (s *Store) add(p counted, n int) {
	c := s.counts[p.scope]
	if p.recorded {
		c.Recorded += n
	}
	if p.replacing {
		c.Replacing = toggle(c.Replacing, p.name)
	}
	if p.recovering {
		c.Recovering = toggle(c.Recovering, p.name)
	}
	if s.counts[p.scope] = c; c.Recorded+len(c.Replacing)+len(c.Recovering) == 0 {
		delete(s.counts, p.scope)
	}
}

// toggle returns a copy of sorted with name removed if it was there and added if not. It makes a
// copy because readers may still hold the original.
func toggle(sorted []string, name string) []string {
	i, found := slices.BinarySearch(sorted, name)
	if found {
		return slices.Concat(sorted[:i], sorted[i+1:])
	}
	return slices.Concat(sorted[:i], []string{name}, sorted[i:])
}
