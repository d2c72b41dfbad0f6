package pushback_test

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// oneIn returns limit for one request in n, at any rate. The seed chooses those requests.
func oneIn(n, seed int, limit *rejection) func(string, time.Duration) *rejection {
	var mu sync.Mutex
	random := newSetup(seed).random
	return func(string, time.Duration) *rejection {
		mu.Lock()
		defer mu.Unlock()
		if random.IntN(n) > 0 {
			return nil
		}
		return limit
	}
}

func TestUnblocker_OneLimitInTwentyCostsLittleSpeed(t *testing.T) {
	for name, limit := range map[string]*rejection{"brightdata": brightDataLimit, "zyte": zyteAccountLimit} {
		for seed := range seedCount() {
			t.Run(fmt.Sprint(name, ", seed ", seed), func(t *testing.T) {
				without := crawlBusily(t, newUnblocker(t, name), seed)
				u := newUnblocker(t, name)
				u.ownError = oneIn(20, seed, limit)
				r := crawlBusily(t, u, seed)

				// The usual result is above 90%, but a series of limits can also come by chance.
				speed := float64(without.took) / float64(r.took)
				t.Logf("it has kept %.0f%% of its speed", 100*speed)
				if speed < 0.55 || r.delivered != u.pages {
					t.Error("the crawl is too slow, or has lost pages")
				}
			})
		}
	}
}

// Some pages pass between the rejections of a vendor that allows a rate, so each rejection can look
// like an isolated one.
func TestUnblocker_ASteadyLimitThatIsBilledCostsLittleMoney(t *testing.T) {
	const perSecond, burst = 2.0, 20.0
	var mu sync.Mutex
	tokens, last := burst, time.Duration(0)
	u := newUnblocker(t, "brightdata")
	u.ownError = func(_ string, at time.Duration) *rejection {
		mu.Lock()
		defer mu.Unlock()
		tokens = min(burst, tokens+perSecond*(at-last).Seconds())
		last = at
		if tokens < 1 {
			return brightDataLimit
		}
		tokens--
		return nil
	}

	if r := crawlBusily(t, u, 0); r.delivered != u.pages || u.billed.Load() > int64(u.pages)*14/10 {
		t.Error("pages were lost, or too many rejections were billed")
	}
}

// crawlBusily fetches 500 pages of about a second each, so that the clients are not in step.
func crawlBusily(t *testing.T, u *unblocker, seed int) *result {
	s := newSetup(seed)
	s.pageTime = time.Second
	s.jitter = 0.5
	u.pages = 500
	u.affordable = 1000
	u.billsErrors = !u.spec.FreeErrors
	return u.crawl(t, s)
}
