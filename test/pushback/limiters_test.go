package pushback_test

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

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

// newLimiter returns a limiter of one of the usual kinds, which allows about that rate.
func newLimiter(random *rand.Rand, rate float64, pageTime time.Duration) limiter.Limiter {
	switch random.IntN(6) {
	case 0, 1:
		return limiter.TokenBucket(rate, pick(random, 0.0, 2, 5, 20))
	case 2, 3:
		return limiter.FixedWindow(rate, pick(random, 1.0, 5, 10, 30), pick(random, 0.0, 0, 10))
	case 4:
		length := pick(random, 3.0, 10)
		l := limiter.StrictWindow(max(2, int(math.Round(rate*length))), seconds(length))
		// The size of a world follows from the rate that was drawn, and not from the rounded one.
		l.Rate = rate
		return l
	}
	return limiter.Concurrency(max(1, int(math.Round(rate*pageTime.Seconds()))), pageTime)
}
