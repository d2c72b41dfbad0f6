// Package usage adds up the traffic that gateways report. A Store has the last 24 hours in fine steps, in memory. An Archive has 35
// days with their cost, and survives a restart.
package usage

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Retention is how long totals are kept.
const Retention = 24 * time.Hour

const (
	// The last hour is kept in steps of fine, and older totals in steps of an hour.
	fine = 5 * time.Minute
	// Beyond these numbers of series, new proxies and targets count as gatewayapi.Other. A series takes at most 4 KiB.
	maxProxies, maxTargets = 10_000, 4_000
	// maxTargetsPerPrincipal keeps one broad crawl from using up the series of all principals.
	maxTargetsPerPrincipal = 1_000
)

// Totals are sums over a time.
type Totals struct {
	Connections int64   `json:"connections"`
	BytesUp     int64   `json:"bytesUp"`
	BytesDown   int64   `json:"bytesDown"`
	Failures    int64   `json:"failures"`
	Bans        int64   `json:"bans"`
	Results     Results `json:"results,omitzero"`
}

// Results is gatewayapi.Results in the API's form, which includes the counts that are zero.
type Results struct {
	OK           int64 `json:"ok"`
	Banned       int64 `json:"banned"`
	RateLimited  int64 `json:"rateLimited"`
	Tries        int64 `json:"tries"`
	BlockedTries int64 `json:"blockedTries"`
}

func (t *Totals) add(more Totals) {
	t.Connections += more.Connections
	t.BytesUp += more.BytesUp
	t.BytesDown += more.BytesDown
	t.Failures += more.Failures
	t.Bans += more.Bans
	(*gatewayapi.Results)(&t.Results).Add(gatewayapi.Results(more.Results))
}

// By is what totals are grouped by.
type By string

// The groupings.
const (
	ByProxy     By = "proxy"
	ByPrincipal By = "principal"
	ByTarget    By = "target"
)

// Store is safe for concurrent use.
type Store struct {
	clock clock.PassiveClock

	mu               sync.Mutex
	proxies, targets table
	// recent is the last hour of each principal, for History.
	recent map[string][]bucket
	// latest is the last quarter of an hour of each series in targets, for TargetHistory.
	latest    map[ownedTarget][]bucket
	compacted time.Time
}

type table struct {
	// series are by principal, then by proxy or target.
	series                  map[string]map[string][]bucket
	count, most, mostPerOne int
}

type bucket struct {
	// start and end are Unix times.
	start, end int64
	Totals
}

// New returns an empty store.
func New(c clock.PassiveClock) *Store {
	return &Store{
		clock:   c,
		recent:  map[string][]bucket{},
		latest:  map[ownedTarget][]bucket{},
		proxies: table{series: map[string]map[string][]bucket{}, most: maxProxies, mostPerOne: maxProxies},
		targets: table{series: map[string]map[string][]bucket{}, most: maxTargets, mostPerOne: maxTargetsPerPrincipal},
	}
}

// Add records t at the current time.
func (s *Store) Add(principal, proxy, target string, t Totals) {
	s.AddTraffic(principal, proxy, target, t, t)
}

// AddTraffic records requests for the principal and the target, and tries for the proxy. They differ because one request can take several
// tries, and because not every failed request is the proxy's fault. proxy is empty for requests that got none.
func (s *Store) AddTraffic(principal, proxy, target string, requests, tries Totals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	if now.Sub(s.compacted) >= fine {
		s.compacted = now
		s.proxies.compact(now)
		s.targets.compact(now)
		dropUntil(s.recent, now.Add(-time.Hour))
		dropUntil(s.latest, now.Add(-latestSpan))
	}
	s.addRecent(principal, now, requests)
	start := now.Truncate(fine)
	if proxy != "" {
		s.proxies.add(principal, proxy, bucket{start.Unix(), start.Add(fine).Unix(), tries})
	}
	s.targets.add(principal, target, bucket{start.Unix(), start.Add(fine).Unix(), requests})
	s.addLatest(ownedTarget{principal, target}, now, requests)
}

func (t *table) add(principal, key string, b bucket) {
	series := t.series[principal]
	if series == nil {
		series = map[string][]bucket{}
		t.series[principal] = series
	}
	if series[key] == nil && (len(series) >= t.mostPerOne || t.count >= t.most && !t.makeRoom(principal)) {
		key = gatewayapi.Other
	}
	if series[key] == nil {
		t.count++
	}
	series[key] = merge(series[key], b)
}

// makeRoom folds a series of the principal that has the most into its gatewayapi.Other, unless that would leave it with fewer than asking.
func (t *table) makeRoom(asking string) bool {
	series := t.series[fair.Largest(t.series, func(own map[string][]bucket) int { return len(own) }, asking)]
	if len(series) <= len(t.series[asking])+2 {
		return false
	}
	for key, buckets := range series {
		if key == gatewayapi.Other {
			continue
		}
		if series[gatewayapi.Other] != nil {
			t.count--
		}
		buckets = append(buckets, series[gatewayapi.Other]...)
		slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.start, b.start) })
		var merged []bucket
		for _, b := range buckets {
			merged = merge(merged, b)
		}
		delete(series, key)
		series[gatewayapi.Other] = merged
		break
	}
	return true
}

// merge adds b to the last bucket if that starts at the same time, and otherwise appends it.
func merge(buckets []bucket, b bucket) []bucket {
	if n := len(buckets); n > 0 && buckets[n-1].start >= b.start {
		buckets[n-1].add(b.Totals)
		buckets[n-1].end = max(buckets[n-1].end, b.end)
		return buckets
	}
	return append(buckets, b)
}

// compact drops what is past the retention, and merges what is older than an hour into one bucket per hour.
func (t *table) compact(now time.Time) {
	const hour = int64(time.Hour / time.Second)
	for principal, series := range t.series {
		for key, buckets := range series {
			kept := buckets[:0]
			for _, b := range buckets {
				if b.end <= now.Unix()-hour {
					b.start -= b.start % hour
				}
				if b.end > now.Add(-Retention).Unix() {
					kept = merge(kept, b)
				}
			}
			if series[key] = kept; len(kept) == 0 {
				delete(series, key)
				t.count--
			}
		}
		if len(series) == 0 {
			delete(t.series, principal)
		}
	}
}

// Sum returns the totals of the last window for one principal, or for all if principal is empty. The window starts at the beginning
// of a bucket, so it can be up to five minutes longer, or up to an hour if it exceeds one.
func (s *Store) Sum(by By, principal string, window time.Duration) map[string]Totals {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, since := &s.targets, s.clock.Now().Add(-window).Unix()
	if by == ByProxy {
		t = &s.proxies
	}
	sums := map[string]Totals{}
	for owner, series := range t.series {
		if principal != "" && owner != principal {
			continue
		}
		for key, buckets := range series {
			if by == ByPrincipal {
				key = owner
			}
			for _, b := range slices.Backward(buckets) {
				if b.end <= since {
					break
				}
				sum := sums[key]
				sum.add(b.Totals)
				sums[key] = sum
			}
		}
	}
	return sums
}
