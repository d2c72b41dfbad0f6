package election

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStandbyTakesOverOnlyWithCachesThatItHasReadAfterItsOutage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// relistTime is how long the standby's list takes. The leader stops after leaderLasts.
		relistTime, leaderLasts time.Duration
		// wantDelay is the time without a leader, to within two seconds.
		wantDelay time.Duration
	}{
		"a list that has ended delays nothing":         {30 * time.Second, time.Minute, 0},
		"a running list delays the takeover":           {30 * time.Second, 10 * time.Second, 20 * time.Second},
		"a list that hangs delays it by only a minute": {time.Hour, 10 * time.Second, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			first, second := newCluster(t).pair()
			second.relistTime.Store(int64(c.relistTime))
			second.set(refuses)
			pass(20 * time.Second)
			second.set(works)
			pass(c.leaderLasts)
			if relists := second.relists.Load(); relists != 1 {
				t.Errorf("%s: the standby has listed %d times, want 1", name, relists)
			}
			first.stop()
			stopped := time.Now()
			<-second.Elected()
			if delay := time.Since(stopped); (delay - c.wantDelay).Abs() > 2*time.Second {
				t.Errorf("%s: the standby has followed after %s, want %s", name, delay, c.wantDelay)
			}
		})
	}
}

func TestAStandbyListsAtMostOnceInATerm_AndAgainAfterTheLastFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first, second := newCluster(t).pair()
		for range 5 {
			second.set(refuses)
			pass(time.Second)
			second.set(works)
			pass(time.Second)
		}
		if relists := second.relists.Load(); relists != 1 {
			t.Errorf("the standby has listed %d times in ten seconds, want 1", relists)
		}
		first.stop()
		if pass(time.Second); second.State() != Standby {
			t.Error("the standby leads although its watches may have died after its list")
		}
		if pass(5 * time.Second); !second.MayAct() {
			t.Errorf("after a term, the standby is %s", second.State())
		}
	})
}

func TestDeniedWritesDoNotMakeAStandbyList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first, second := newCluster(t).pair()
		first.set(deniesWrites)
		second.set(deniesWrites)
		if pass(time.Minute); second.relists.Load() != 0 {
			t.Errorf("the standby has listed %d times", second.relists.Load())
		}
	})
}
