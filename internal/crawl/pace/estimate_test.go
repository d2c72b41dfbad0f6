package pace_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
)

// everySite runs test for each way to count, per address and in total, with and without Retry-After.
func everySite(t *testing.T, test func(*testing.T, *world)) {
	for name, newLimiter := range limiters {
		for variant := range uint64(4) {
			w := newWorld(variant)
			w.newLimiter = newLimiter
			w.shared = variant&1 > 0
			w.announces = variant&2 > 0
			w.limit, w.window = 6, time.Second
			if w.shared {
				w.limit = 20
			}

			t.Run(fmt.Sprintf("%s/total=%t/Retry-After=%t", name, w.shared, w.announces), func(t *testing.T) {
				test(t, w)
			})
		}
	}
}

func TestLearning_FindsTheLimitAndFollowsItDownAndUp(t *testing.T) {
	everySite(t, func(t *testing.T, w *world) {
		w.addGateway(map[string]int{"team": 8})
		w.check(t, "the first 30 seconds", 30*time.Second, 0.7, 0.1)
		w.check(t, "the next minute", time.Minute, 0.8, 0.03)
		w.limit /= 2
		w.check(t, "the minute after the limit has halved", time.Minute, 0.7, 0.1)
		w.limit *= 2
		w.run(70 * time.Second)
		w.check(t, "the second minute after it has doubled", time.Minute, 0.8, 0.03)
	})
}

func TestLearning_WorksAcrossGateways(t *testing.T) {
	everySite(t, func(t *testing.T, w *world) {
		w.addGateway(map[string]int{"team": 4})
		w.addGateway(map[string]int{"team": 4})
		w.check(t, "the first minute", time.Minute, 0.7, 0.1)
	})
}

func TestLearning_CopesWithALimitPerMinute(t *testing.T) {
	everySite(t, func(t *testing.T, w *world) {
		w.limit, w.window = 10*w.limit, time.Minute
		w.addGateway(map[string]int{"team": 8})
		// A bucket that starts full looks like fifty times its rate.
		w.check(t, "the first five minutes", 5*time.Minute, 0.7, 0.15)
		w.check(t, "the next five", 5*time.Minute, 0.7, 0.05)
	})
}

func TestLearning_AsksForMoreExitsOnlyIfTheyHelp(t *testing.T) {
	everySite(t, func(t *testing.T, w *world) {
		w.addGateway(map[string]int{"team": 32})
		w.run(30 * time.Second)
		if !w.last.ExitBound {
			t.Error("at first, more exits are not said to help")
		}

		w.exits *= 2
		w.run(30 * time.Second)
		if w.last.ExitBound == w.shared {
			t.Errorf("with twice as many, more exits are said to help: %t", w.last.ExitBound)
		}
	})
}

func TestLearning_ForgetsARateAfterAQuietTimeOrOnRequest(t *testing.T) {
	for name, forget := range map[string]func(*world){
		"quiet": func(w *world) { w.now += 11 * time.Minute },
		"unban": func(w *world) { w.scheduler.Forget(func(pace.Key, string) bool { return true }) },
	} {
		w := newWorld(0)
		w.newLimiter, w.limit, w.window = limiters["fixed window"], 5, time.Second
		w.addGateway(map[string]int{"team": 8})
		w.run(10 * time.Second)
		if all := w.scheduler.Statuses(w.time()); len(all) != 1 || all[0].Learned == 0 {
			t.Fatalf("no rate is learned: %v", all)
		}

		forget(w)
		if all := w.scheduler.Statuses(w.time()); len(all) > 0 && all[0].Learned > 0 {
			t.Errorf("%s: the rate is still there", name)
		}
	}
}
