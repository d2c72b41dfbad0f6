package scale

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// TestAPIServerDown makes the API server unavailable for ten minutes. The caches serve their old
// content, the watches are silent, and writes and live reads fail.
func TestAPIServerDown(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]linkState{"connections are refused": linkRefused, "requests hang": linkHangs} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, setting{}, func(_ *testing.T, w *world) { apiServerDown(w, how) })
		})
	}
}

func apiServerDown(w *world, how linkState) {
	u := w.startBusyFleet(func() { w.link.set(how) })
	down := time.Now()
	w.pass(2 * time.Minute)

	for _, key := range u.dying {
		w.prober.cut(key, true)
	}
	probes := w.prober.count()
	w.pass(outage - 2*time.Minute)

	probed := w.prober.count() - probes
	withheld := 0
	for _, key := range u.dying {
		if p := w.store.Get(key); p.Withheld() != "" {
			withheld++
		}
	}
	acts := w.cloud.since(down, opCreate, opDelete)
	failedWrites := w.link.failures()

	w.link.set(linkUp)
	up := time.Now()
	reported := w.until(15*time.Minute, "the verdicts about dead traffic are in the status", func() bool { return w.allUnhealthy(u.dying) })
	for _, key := range u.dying {
		w.prober.cut(key, false)
	}
	took := reported + w.until(30*time.Minute, "everything is as wanted", func() bool { return u.converged(w) })
	w.pass(2 * time.Minute)

	writes := w.link.since(up)
	w.t.Logf("during: %d probes, %d of %d with dead traffic withheld, %d creations and deletions, %d writes failed; after: verdicts told in %s, converged in %s, %d writes, at most %d in one second",
		probed, withheld, len(u.dying), len(acts), failedWrites, reported, took, len(writes), busiestSecond(writes))

	u.untouched(w)
	w.checkIntentRecorded(u)
	if probed < fleetSize*12 { // 16 probe intervals, less a margin
		w.t.Errorf("%d probes in 8 min: the engine did not go on", probed)
	}
	if withheld != len(u.dying) {
		w.t.Errorf("%d of %d Proxies with dead traffic are withheld from crawlers", withheld, len(u.dying))
	}
	// controller-runtime doubles the wait after each error, so the next try comes at most the
	// length of the outage after its end.
	if reported > outage {
		w.t.Errorf("verdicts from the outage were told %s after it", reported)
	}
	if most := busiestSecond(writes); most > workers*int(time.Second/roundTrip) {
		w.t.Errorf("%d writes in one second", most)
	}
}

// checkIntentRecorded checks that every creation was in the status before it was sent. So must
// every deletion have been, unless the user deleted the Proxy.
func (w *world) checkIntentRecorded(u *busyFleet) {
	w.t.Helper()
	records := map[string][]write{}
	for _, one := range w.link.since(time.Time{}) {
		records[string(one.after.UID)] = append(records[string(one.after.UID)], one)
	}

	for _, c := range w.cloud.since(u.start, opCreate, opDelete) {
		found := false
		for _, r := range records[c.ref.UID] {
			if r.at.After(c.began) {
				break
			}
			found = found || w.permits(r.after, c)
		}
		// The user's own request records the deletion of a Proxy, and that cannot be undone.
		byUser := c.op == opDelete && w.wasDeleted(c.ref.UID)
		if !found && !byUser {
			w.t.Errorf("%s of attempt %d of %s was on no record", c.op, c.ref.Attempt, c.ref.UID)
		}
	}
}

// permits reports whether the stored Proxy p records the intent that the call c requires.
func (w *world) permits(p *v1alpha1.Proxy, c call) bool {
	rec := p.Status.Instance
	if rec == nil || rec.Attempt != c.ref.Attempt {
		return false
	}
	if c.op == opCreate {
		return p.Status.ProviderID == c.ref.ID && rec.RequestedAt.Time.Equal(c.ref.RequestedAt)
	}
	return p.Status.DrainingSince != nil || !p.DeletionTimestamp.IsZero()
}

func (w *world) wasDeleted(uid string) bool {
	w.server.mu.Lock()
	defer w.server.mu.Unlock()
	for _, last := range w.server.deleted[kindProxy] {
		if string(last.GetUID()) == uid {
			return true
		}
	}
	return false
}
