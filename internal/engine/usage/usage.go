// Package usage adds up the traffic that gateways report. A Store has the last 24 hours in fine
// steps, in memory. An Archive has 35 days with their cost, and survives a restart.
package usage

import (
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// Retention is how long totals are kept.
const Retention = 24 * time.Hour

const (
	// fine is the length of the buckets in which a Store keeps the last hour. Older totals are kept
	// in buckets of an hour.
	fine = 5 * time.Minute
	// maxProxies limits the series by proxy. Beyond it, the least busy proxies count as
	// gatewayapi.Other. A series takes at most 4 KiB.
	maxProxies = 10_000
	// maxTargets limits the series by target. Beyond it, the least busy targets count as
	// gatewayapi.Other. A series takes at most 4 KiB.
	maxTargets = 4_000
	// maxTargetsPerPrincipal keeps one broad crawl from using up the series of all principals.
	maxTargetsPerPrincipal = 1_000
)

// Totals are the sums of the traffic counters over a period of time.
type Totals struct {
	Connections int64   `json:"connections"`
	BytesUp     int64   `json:"bytesUp"`
	BytesDown   int64   `json:"bytesDown"`
	Failures    int64   `json:"failures"`
	Bans        int64   `json:"bans"`
	Results     Results `json:"results,omitzero"`
	// Refused counts the requests that a Site or a token does not allow, as in gatewayapi.Usage.
	Refused int64 `json:"refused,omitzero"`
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
	t.Refused += more.Refused
	(*gatewayapi.Results)(&t.Results).Add(gatewayapi.Results(more.Results))
}

// By is what totals are grouped by.
type By string

// The groupings that Store.Sum accepts.
const (
	ByProxy     By = "proxy"
	ByPrincipal By = "principal"
	ByTarget    By = "target"
)

// Store keeps the traffic totals of the last 24 hours in memory. It is safe for concurrent use.
type Store struct {
	clock clock.PassiveClock

	mu      sync.Mutex
	proxies table
	targets table
	// recent holds the last hour of each principal's traffic, for History.
	recent map[string][]bucket
	// latest holds the last 15 minutes of each series in targets, for TargetHistory.
	latest    map[ownedKey][]bucket
	compacted time.Time
}

// New returns an empty store.
func New(c clock.PassiveClock) *Store {
	return &Store{
		clock:   c,
		recent:  map[string][]bucket{},
		latest:  map[ownedKey][]bucket{},
		proxies: table{series: map[string]map[string][]bucket{}, most: maxProxies, mostPerOne: maxProxies},
		targets: table{series: map[string]map[string][]bucket{}, most: maxTargets, mostPerOne: maxTargetsPerPrincipal},
	}
}

// Add records t at the current time.
func (s *Store) Add(principal, proxy, target string, t Totals) {
	s.AddTraffic(principal, proxy, target, t, t)
}

// AddTraffic records requests for the principal and the target, and tries for the proxy. The two
// totals differ because one request can take several tries, and because not every failed request is
// the proxy's fault. proxy is empty for requests that got no proxy.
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
		s.proxies.makeRoom(principal, proxy, now)
		s.proxies.add(principal, proxy, bucket{start.Unix(), start.Add(fine).Unix(), tries})
	}

	for _, folded := range s.targets.makeRoom(principal, target, now) {
		delete(s.latest, folded)
	}
	s.targets.add(principal, target, bucket{start.Unix(), start.Add(fine).Unix(), requests})
	s.addLatest(ownedKey{principal, target}, now, requests)
}

// Sum returns the totals of the last window for one principal, or for all principals if principal
// is empty. The window starts at the beginning of a bucket, so it can be up to five minutes longer
// than requested, or up to an hour longer if window exceeds an hour.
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
