package scale

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// TestBusyTargetServesEverybody measures how long new Proxies wait for their first call to a
// backend that has many slowly booting instances, each of which is polled every ten seconds.
func TestBusyTargetServesEverybody(t *testing.T) {
	t.Parallel()
	const (
		booting, newcomers = 50, 5
		watched            = 2 * time.Minute
	)
	slow := providertest.BackendOptions{CreateDelay: 2 * time.Second, BootDelay: 12 * time.Minute, DeleteDelay: 5 * time.Second}
	simulate(t, setting{backend: slow, latency: 400 * time.Millisecond}, func(t *testing.T, w *world) {
		for i := range booting {
			w.add(i)
		}
		w.pass(5 * time.Minute)

		start := time.Now()
		isNew := map[types.UID]bool{}
		for i := range newcomers {
			isNew[w.get(w.add(booting+i)).UID] = true
		}
		w.pass(watched)

		var waits []time.Duration
		for uid, mine := range byUID(w.cloud.since(start, opCreate)) {
			if isNew[types.UID(uid)] {
				waits = append(waits, mine[0].began.Sub(start))
			}
		}
		perSecond := float64(len(w.cloud.since(start))) / watched.Seconds()
		// A call takes 400 ms and there are four slots, so the backend could serve ten calls a second.
		t.Logf("%d booting: %.1f calls a second; newcomers waited %s (median) to %s for their first call",
			booting, perSecond, quantile(waits, 0.5), quantile(waits, 1))
		// A reconcile that finds the backend busy must not reset its count of polls. Otherwise its
		// next poll would be followed by others after 1, 2, 4 … s, and a backend that is crowded
		// once would get more and more calls and stay crowded.
		if most := float64(booting+newcomers) / 9; perSecond > most { // every ten seconds, with 10% jitter
			t.Errorf("%.1f calls a second, want at most %.1f", perSecond, most)
		}
		// The same fault would starve the new Proxies, because a free slot would go to any
		// reconcile that happens to run at that moment.
		if len(waits) != newcomers || quantile(waits, 1) > 10*time.Second {
			t.Errorf("%d of %d newcomers got through, the last after %s, want all within 10s", len(waits), newcomers, quantile(waits, 1))
		}
	})
}
