package blocks

import (
	"cmp"
	"slices"
	"time"
)

const (
	// evictedShare is the part of a principal's bytes that one eviction frees. Ranking takes time
	// in proportion to the sites, so it must not happen for each new one.
	evictedShare = 16
	// protectedShare is the part of a principal's bytes, the most recently used, that is evicted
	// after all others. Without it, old trouble would leave no room to learn about any other site.
	protectedShare = 8
)

// importance says how much harm it does to forget a site.
type importance uint8

const (
	// untroubled is for a site that holds no exit back, and has no findings.
	untroubled importance = iota
	// inTrouble is for a site with findings, or with exits that are held back.
	inTrouble
	// hasStatedEnd is for a site that has asked an exit or a login to wait.
	hasStatedEnd
	// inUse is for the most recently used sites, up to the share of memory in protectedShare. They
	// are evicted last.
	inUse
)

// Evictions counts the sites that a full Table has forgotten, by what was known about them.
type Evictions struct {
	Untroubled int64
	Troubled   int64
	StatedEnd  int64
}

func (e *Evictions) count(i importance) {
	switch i {
	case untroubled:
		e.Untroubled++
	case inTrouble:
		e.Troubled++
	default:
		e.StatedEnd++
	}
}

// Evictions returns the counts since the start.
func (t *Table) Evictions() Evictions { return t.evictions }

// evict forgets some sites of principal: the least important first, and among equally important
// ones the least recently used.
func (t *Table) evict(principal string, now time.Time) {
	type candidate struct {
		site *Site
		rank importance
	}

	var candidates []candidate
	held := t.sites.Held(principal)
	remaining := held
	for s, size := range t.sites.OldestFirst(principal) {
		rank := inUse
		if remaining > held/protectedShare {
			rank = s.importance(now)
		}
		candidates = append(candidates, candidate{s, rank})
		remaining -= size
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })

	for _, c := range candidates {
		t.evictions.count(c.site.importance(now))
		t.remove(c.site)
		if held-t.sites.Held(principal) >= held/evictedShare {
			return
		}
	}
}

// importance includes the scopes of s, because their records are found only through s.
func (s *Site) importance(now time.Time) importance {
	most := s.ownImportance(now)
	for key := range s.Scopes.SeparateKeys() {
		if part := s.table.Get(Key{Namespace: s.key.Namespace, Site: key}); part != nil {
			most = max(most, part.ownImportance(now))
		}
	}
	return most
}

func (s *Site) ownImportance(now time.Time) importance {
	found := untroubled
	if _, isTroubled := s.table.troubled[s]; isTroubled {
		found = inTrouble
	}

	for _, x := range s.exits {
		if (moment{s, now}).hasStatedEnd(x) {
			return hasStatedEnd
		}
		if x.phase > suspected {
			found = inTrouble
		}
	}
	if s.logins.HasStatedEnd(now) {
		return hasStatedEnd
	}
	return found
}
