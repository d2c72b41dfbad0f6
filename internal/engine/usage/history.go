package usage

import (
	"maps"
	"slices"
	"time"
)

const (
	// recentStep is the resolution of the last hour of each principal's history.
	recentStep = 10 * time.Second
	// latestStep is the resolution of the most recent part of each target's history.
	latestStep = 30 * time.Second
	// latestSpan is how much of each target's history is kept in steps of latestStep. That part
	// takes at most 7 KiB.
	latestSpan = 15 * time.Minute
)

// addRecent records t in the history of principal. s.mu is held.
func (s *Store) addRecent(principal string, now time.Time, t Totals) {
	start := now.Truncate(recentStep)
	s.recent[principal] = merge(s.recent[principal], bucket{start.Unix(), start.Add(recentStep).Unix(), t})
}

// addLatest records t in the history of a target. s.mu is held.
func (s *Store) addLatest(key ownedKey, now time.Time, t Totals) {
	start := now.Truncate(latestStep)
	s.latest[key] = merge(s.latest[key], bucket{start.Unix(), start.Add(latestStep).Unix(), t})
}

// dropUntil drops the buckets that end at or before the time then, and the series that are left empty.
func dropUntil[K comparable](series map[K][]bucket, then time.Time) {
	for key, buckets := range series {
		series[key] = slices.DeleteFunc(buckets, func(b bucket) bool { return b.end <= then.Unix() })
	}
	maps.DeleteFunc(series, func(_ K, buckets []bucket) bool { return len(buckets) == 0 })
}

// History returns the totals of the last window as a time series, keyed by the start of each step in RFC
// 3339. An empty principal or proxy selects all principals or proxies. Steps last ten seconds if the
// window is at most an hour and no proxy is named. Otherwise they are the buckets that Sum uses.
func (s *Store) History(principal, proxy string, window time.Duration) map[string]Totals {
	return s.history(principal, window, func(owner string) [][]bucket {
		switch {
		case proxy != "":
			return [][]bucket{s.proxies.series[owner][proxy]}
		case window <= time.Hour:
			return [][]bucket{s.recent[owner]}
		}
		return slices.Collect(maps.Values(s.targets.series[owner]))
	})
}

// TargetHistory is like History, but for one target. Steps last 30 seconds if the window is at most
// 15 minutes. Otherwise they are the buckets that Sum uses.
func (s *Store) TargetHistory(principal, target string, window time.Duration) map[string]Totals {
	return s.history(principal, window, func(owner string) [][]bucket {
		if window <= latestSpan {
			return [][]bucket{s.latest[ownedKey{owner, target}]}
		}
		return [][]bucket{s.targets.series[owner][target]}
	})
}

// history adds up the series of one principal, or of all principals if principal is empty. It holds
// s.mu while it calls seriesOf.
func (s *Store) history(
	principal string, window time.Duration, seriesOf func(owner string) [][]bucket,
) map[string]Totals {
	s.mu.Lock()
	defer s.mu.Unlock()

	since, sums := s.clock.Now().Add(-window).Unix(), map[int64]Totals{}
	for owner := range s.targets.series {
		if principal != "" && owner != principal {
			continue
		}

		for _, buckets := range seriesOf(owner) {
			for _, b := range buckets {
				if b.end > since {
					sum := sums[b.start]
					sum.add(b.Totals)
					sums[b.start] = sum
				}
			}
		}
	}

	history := make(map[string]Totals, len(sums))
	for start, sum := range sums {
		history[time.Unix(start, 0).UTC().Format(time.RFC3339)] = sum
	}
	return history
}
