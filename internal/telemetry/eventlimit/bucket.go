package eventlimit

import "time"

// Rate configures a token bucket: it allows Burst events at once, and one more event per interval
// Every.
type Rate struct {
	Burst int
	Every time.Duration
}

// buckets is a set of token buckets with the same rate. It stores for each bucket only the time at
// which the bucket will be full again, which is exact in integers. A full bucket needs no entry.
// Only buckets that were used within the time of one refill are stored, so the global rate limit
// bounds their number. Times are durations since a common start.
type buckets[K comparable] struct {
	rate    Rate
	fullAt  map[K]time.Duration
	sweepAt int
}

// leastSweep is the number of stored token buckets below which it is not worth searching for
// refilled buckets to delete.
const leastSweep = 256

func newBuckets[K comparable](rate Rate) *buckets[K] {
	return &buckets[K]{rate: rate, fullAt: map[K]time.Duration{}, sweepAt: leastSweep}
}

// have reports whether the bucket of key holds at least n tokens.
func (b *buckets[K]) have(key K, n int, now time.Duration) bool {
	return b.fullAt[key]-now <= time.Duration(b.rate.Burst-n)*b.rate.Every
}

// take removes one token from the bucket of key. The caller must have checked that the bucket has
// one.
func (b *buckets[K]) take(key K, now time.Duration) {
	b.fullAt[key] = max(now, b.fullAt[key]) + b.rate.Every
	if len(b.fullAt) < b.sweepAt {
		return
	}

	for k, at := range b.fullAt {
		if at <= now {
			delete(b.fullAt, k)
		}
	}
	// Search for full buckets to delete again only when the map has doubled, so that the searches
	// add little to the cost of taking a token.
	b.sweepAt = max(leastSweep, 2*len(b.fullAt))
}

// stopwatch measures elapsed time with a clock that may be set back. A step backwards counts as no
// time.
type stopwatch struct {
	last    time.Time
	elapsed time.Duration
}

func (s *stopwatch) at(now time.Time) time.Duration {
	if !s.last.IsZero() {
		s.elapsed += max(0, now.Sub(s.last))
	}
	s.last = now
	return s.elapsed
}
