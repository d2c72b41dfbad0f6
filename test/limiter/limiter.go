// Package limiter has the rate limits and bans of the mock sites in the simulation, the benchmarks
// and make try. Each counts by a key, such as the client's address. The caller passes the time, and
// must serialize its calls.
package limiter

import (
	"fmt"
	"math"
	"time"
)

// Limiter accepts or rejects requests.
type Limiter struct {
	// Kind is the algorithm, such as "token bucket".
	Kind string
	// Name describes the limit.
	Name string
	// Rate is how many pages a second it accepts for one key.
	Rate float64
	// Period is roughly the longest time for which it keeps rejecting a key that stops sending.
	Period time.Duration
	// Take returns 0 to accept a request, or else the time until it would accept one. busy counts
	// the key's pages that are being served.
	Take func(key string, busy int, now time.Time) time.Duration
}

// Allows reports whether Take accepts a request. It is for a site that neither counts the pages
// being served nor announces a retry time.
func (l Limiter) Allows(key string, now time.Time) bool { return l.Take(key, 0, now) == 0 }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// TokenBucket is nginx's limit_req with nodelay. It accepts burst+1 requests at once.
func TokenBucket(rate, burst float64) Limiter {
	type level struct {
		excess float64
		at     time.Time
	}
	levels := map[string]level{}

	take := func(key string, _ int, now time.Time) time.Duration {
		excess := max(levels[key].excess-rate*now.Sub(levels[key].at).Seconds()+1, 0)
		if excess > burst {
			return seconds((excess-burst)/rate) + 1
		}
		levels[key] = level{excess, now}
		return 0
	}
	return Limiter{"token bucket", fmt.Sprintf("bucket of %.2g/s with a burst of %g", rate, burst), rate, seconds(1 / rate), take}
}

// FixedWindow limits a key within a window that lasts length seconds from its first request. With a
// penalty, one request too many blocks the key for that many seconds.
func FixedWindow(rate, length, penalty float64) Limiter {
	type period struct {
		count int
		ends  time.Time
	}
	most := max(1, int(math.Round(rate*length)))
	periods := map[string]*period{}

	take := func(key string, _ int, now time.Time) time.Duration {
		p := periods[key]
		if p == nil || !now.Before(p.ends) {
			p = &period{ends: now.Add(seconds(length))}
			periods[key] = p
		}

		if p.count == most && p.ends.Sub(now) < seconds(penalty) {
			p.ends = now.Add(seconds(penalty))
		}
		p.count++
		if p.count > most {
			return p.ends.Sub(now)
		}
		return 0
	}

	name := fmt.Sprintf("window of %d in %g s with a penalty of %g s", most, length, penalty)
	return Limiter{"fixed window", name, rate, seconds(max(length, penalty)), take}
}

// SlidingWindow accepts up to most requests in any period. With the period Forever, it is a quota,
// after which the key is banned permanently.
func SlidingWindow(most int, period time.Duration) Limiter {
	accepted := NewBan(most, period)
	take := func(key string, _ int, now time.Time) time.Duration {
		left := accepted.Left(key, now)
		if left == 0 {
			accepted.Strike(key, now)
		}
		return left
	}
	name := fmt.Sprintf("sliding window of %d in %g s", most, period.Seconds())
	return Limiter{"sliding window", name, float64(most) / period.Seconds(), period, take}
}

// StrictWindow is a SlidingWindow that counts rejected requests too, as HAProxy does.
func StrictWindow(most int, period time.Duration) Limiter {
	l := SlidingWindow(most, period)
	seen := NewBan(most, period)
	l.Take = func(key string, _ int, now time.Time) time.Duration {
		full := seen.Left(key, now) > 0
		seen.Strike(key, now)
		if full {
			return seen.Left(key, now)
		}
		return 0
	}
	return l
}

// Penalty blocks a key for the time block after more than most requests in a second. Each further
// request prolongs the block, as in mod_evasive.
func Penalty(most int, block time.Duration) Limiter {
	window := SlidingWindow(most, time.Second)
	blocked := NewBan(1, block)
	take := func(key string, _ int, now time.Time) time.Duration {
		if blocked.Left(key, now) == 0 && window.Allows(key, now) {
			return 0
		}
		blocked.Strike(key, now)
		return block
	}
	return Limiter{window.Kind, fmt.Sprintf("%s with a block of %v", window.Name, block), window.Rate, block, take}
}

// Concurrency serves up to most pages at a time, each of which takes about pageTime.
func Concurrency(most int, pageTime time.Duration) Limiter {
	take := func(_ string, busy int, _ time.Time) time.Duration {
		if busy >= most {
			return time.Second
		}
		return 0
	}
	return Limiter{"limit on connections", fmt.Sprintf("%d at a time", most), float64(most) / pageTime.Seconds(), pageTime, take}
}
