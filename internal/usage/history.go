package usage

import (
	"maps"
	"slices"
	"time"
)

// recentStep is the resolution of the last hour of each principal's history.
const recentStep = 10 * time.Second

// addRecent records t in the history of principal. s.mu is held.
func (s *Store) addRecent(principal string, now time.Time, t Totals) {
	start := now.Truncate(recentStep)
	s.recent[principal] = merge(s.recent[principal], bucket{start.Unix(), start.Add(recentStep).Unix(), t})
}

// compactRecent drops what is older than an hour. s.mu is held.
func (s *Store) compactRecent(now time.Time) {
	for principal, buckets := range s.recent {
		s.recent[principal] = slices.DeleteFunc(buckets, func(b bucket) bool { return b.end <= now.Add(-time.Hour).Unix() })
	}
	maps.DeleteFunc(s.recent, func(_ string, buckets []bucket) bool { return len(buckets) == 0 })
}

// History returns the totals of the last window by the start of their step, in RFC 3339. Empty values of principal and proxy select
// all. Steps last ten seconds if the window is at most an hour and no proxy is named, and are otherwise those of Sum.
func (s *Store) History(principal, proxy string, window time.Duration) map[string]Totals {
	s.mu.Lock()
	defer s.mu.Unlock()
	since, sums := s.clock.Now().Add(-window).Unix(), map[int64]Totals{}
	add := func(buckets []bucket) {
		for _, b := range buckets {
			if b.end > since {
				sum := sums[b.start]
				sum.add(b.Totals)
				sums[b.start] = sum
			}
		}
	}
	for owner, targets := range s.targets.series {
		switch {
		case principal != "" && owner != principal:
		case proxy != "":
			add(s.proxies.series[owner][proxy])
		case window <= time.Hour:
			add(s.recent[owner])
		default:
			for _, buckets := range targets {
				add(buckets)
			}
		}
	}
	history := make(map[string]Totals, len(sums))
	for start, sum := range sums {
		history[time.Unix(start, 0).UTC().Format(time.RFC3339)] = sum
	}
	return history
}
