package health

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// A fleet whose first probes were slowed by the rush of a start, on a machine that stalls one probe
// in a hundred: latencies are corrected once, within four probes of when that falls due.
func TestLatencyReportsStopSoonAfterSlowFirstProbes(t *testing.T) {
	by := rules{successThreshold: 1, failureThreshold: 3, minReport: time.Minute}
	random, start := rand.New(rand.NewPCG(1, 2)), time.Unix(1_800_000_000, 0)
	about := func(d time.Duration) time.Duration { return time.Duration(random.ExpFloat64() * float64(d)) }
	late := map[time.Duration]int{}
	for range 10_000 {
		j := newJudge(fleet.Subject{})
		j.observe(Result{OK: true, Latency: about(30 * time.Millisecond)}, start, by)
		for age := 30 * time.Second; age < time.Hour; age += 30 * time.Second {
			r := Result{OK: true, Latency: time.Millisecond + about(3*time.Millisecond)}
			if random.IntN(100) == 0 {
				r.Latency += about(60 * time.Millisecond)
			}
			if j.observe(r, start.Add(age), by) && age >= 12*time.Minute {
				late[age]++
			}
		}
	}

	if len(late) > 0 {
		t.Errorf("later reports, by their time: %v", late)
	}
}
