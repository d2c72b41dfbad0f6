package election

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStaleProxiesDelayATakeoverByAtMostAMinute(t *testing.T) {
	t.Parallel()
	for staleFor, wantDelay := range map[time.Duration]time.Duration{
		0: 0, 20 * time.Second: 20 * time.Second, time.Hour: time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			first, second := newCluster(t).pair()
			second.stale.Store(true)
			pass(5 * time.Minute)

			defer time.AfterFunc(staleFor, func() { second.stale.Store(false) }).Stop()
			first.stop()
			stopped := time.Now()
			<-second.Elected()
			if delay := time.Since(stopped); (delay - wantDelay).Abs() > 2*time.Second {
				t.Errorf("with Proxies that stay stale for %s, the standby has followed after %s, want %s",
					staleFor, delay, wantDelay)
			}
		})
	}
}
