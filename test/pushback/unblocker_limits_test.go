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
	const pageTime = time.Second
	for name, c := range map[string]struct {
		preset  string
		limit   *rejection
		clients int
	}{
		"Bright Data":               {"brightdata", brightDataLimit, 8},
		"Bright Data, many clients": {"brightdata", brightDataLimit, 100},
		"Zyte's account":            {"zyte", zyteAccountLimit, 8},
	} {
		for seed := range seedCount() {
			t.Run(fmt.Sprint(name, ", seed ", seed), func(t *testing.T) {
				s, u := newSetup(seed), newUnblocker(t, c.preset)
				s.pageTime = pageTime
				s.jitter = 0.5
				s.clients = c.clients
				u.pages = 800
				u.affordable = 1000
				u.billsErrors = !u.spec.FreeErrors
				free := u.crawl(t, s).took
				s, u = newSetup(seed), newUnblocker(t, c.preset)
				s.pageTime = pageTime
				s.jitter = 0.5
				s.clients = c.clients
				u.pages = 800
				u.affordable = 1000
				u.billsErrors = !u.spec.FreeErrors
				u.ownError = oneIn(20, seed, c.limit)
				r := u.crawl(t, s)
				t.Logf("SPEED %s %.2f %v %d", name, float64(free)/float64(r.took), free, r.delivered)
			})
		}
	}
}

func TestUnblocker_ASteadyLimitThatIsBilledCostsLittleMoney(t *testing.T) {
	for _, burst := range []float64{2, 20} {
	for _, rate := range []float64{2, 6} {
	for _, jitter := range []float64{0, 0.5} {
		s, u := newSetup(0), newUnblocker(t, "brightdata")
		s.pageTime = time.Second
		s.jitter = jitter
		u.pages = 300
		u.affordable = 3000
		u.billsErrors = true
		var mu sync.Mutex
		tokens, last := burst, time.Duration(0)
		u.ownError = func(_ string, at time.Duration) *rejection {
			mu.Lock()
			defer mu.Unlock()
			tokens, last = min(burst, tokens+rate*(at-last).Seconds()), at
			if tokens < 1 {
				return brightDataLimit
			}
			tokens--
			return nil
		}
		r := u.crawl(t, s)
		t.Log("SPEED", burst, rate, jitter, r.delivered, u.billed.Load(), r.took)
	}}}
}
