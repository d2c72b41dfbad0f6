package pushback_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// limiter counts requests by a key, such as the address.
type limiter struct {
	name string
	// rate is how many pages a second it accepts for one key.
	rate float64
	// period is about the longest time for which it rejects a key that waits.
	period time.Duration
	// take returns 0 to accept a request, or else the time until it would accept one. busy counts the key's pages that are being served.
	take func(key string, busy int, now time.Time) time.Duration
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// weighted picks one of the choices, each with the percentage at its position.
func weighted[T any](random *rand.Rand, percentages []int, choices ...T) T {
	n := random.IntN(100)
	for i, percentage := range percentages {
		if n < percentage {
			return choices[i]
		}
		n -= percentage
	}
	panic("the percentages do not add up")
}

func uniform(random *rand.Rand, low, high float64) float64 { return low + (high-low)*random.Float64() }

// newLimiter returns one of the usual kinds, for about that rate.
func newLimiter(random *rand.Rand, rate float64, pageTime time.Duration) limiter {
	switch random.IntN(6) {
	case 0, 1:
		return tokenBucket(rate, pick(random, 0.0, 2, 5, 20))
	case 2, 3:
		return fixedWindow(rate, pick(random, 1.0, 5, 10, 30), pick(random, 0.0, 0, 10))
	case 4:
		return slidingWindow(rate, pick(random, 3.0, 10))
	}
	return concurrency(max(1, int(math.Round(rate*pageTime.Seconds()))), pageTime)
}

func tokenBucket(rate, burst float64) limiter {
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
	return limiter{fmt.Sprintf("bucket of %.2g/s with a burst of %g", rate, burst), rate, seconds(1 / rate), take}
}

// fixedWindow begins with a key's first request. With a penalty, one request too many blocks the key for that many seconds.
func fixedWindow(rate, length, penalty float64) limiter {
	type period struct {
		count int
		ends  time.Time
	}
	most, periods := max(1, int(math.Round(rate*length))), map[string]*period{}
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
	return limiter{fmt.Sprintf("window of %d in %g s with a penalty of %g s", most, length, penalty), rate, seconds(max(length, penalty)), take}
}

// slidingWindow counts rejected requests too, as HAProxy does.
func slidingWindow(rate, length float64) limiter {
	most, seen := max(2, int(math.Round(rate*length))), map[string][]time.Time{}
	take := func(key string, _ int, now time.Time) time.Duration {
		times := slices.DeleteFunc(seen[key], func(at time.Time) bool { return now.Sub(at) >= seconds(length) })
		times = append(times, now)
		seen[key] = times
		if len(times) > most {
			return times[len(times)-most].Add(seconds(length)).Sub(now)
		}
		return 0
	}
	return limiter{fmt.Sprintf("sliding window of %d in %g s", most, length), rate, seconds(length), take}
}

func concurrency(most int, pageTime time.Duration) limiter {
	take := func(_ string, busy int, _ time.Time) time.Duration {
		if busy >= most {
			return time.Second
		}
		return 0
	}
	return limiter{fmt.Sprintf("%d at a time", most), float64(most) / pageTime.Seconds(), pageTime, take}
}
