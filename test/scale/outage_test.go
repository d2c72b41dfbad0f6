package scale

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// inProgress is how many Proxies are being created when an outage begins. Equally many are
	// being deleted.
	inProgress = 20
	// outage is the duration of an outage.
	outage = 10 * time.Minute
)

// busyFleet is a fleet with creations and deletions in progress when a fault begins.
type busyFleet struct {
	steady   map[string]string // the identities of the instances that must stay
	dying    []types.NamespacedName
	creating []types.NamespacedName
	deleting []types.NamespacedName
	start    time.Time
}

// startBusyFleet creates a fleet in which most Proxies are Ready, some are being created and some
// are being deleted. It calls breakDown when the first of their calls are in flight.
func (w *world) startBusyFleet(breakDown func()) *busyFleet {
	w.t.Helper()
	w.grow(fleetSize + inProgress)
	w.neverTwo()
	u := &busyFleet{steady: w.identities(), start: time.Now()}

	for i := range inProgress {
		toDelete := nth(fleetSize + i)
		delete(u.steady, w.get(toDelete).Status.ProviderID)
		w.delete(toDelete)
		u.deleting = append(u.deleting, toDelete)
		u.creating = append(u.creating, w.add(fleetSize+inProgress+i))
	}

	// The workers limit the concurrent calls, so after this time some calls are done, some are in
	// flight and some have not begun.
	<-time.After(150 * time.Millisecond)
	breakDown()
	for i := range 5 {
		u.dying = append(u.dying, nth(i*7))
	}
	return u
}

// converged reports whether the deleted Proxies are gone and all others are Ready.
func (u *busyFleet) converged(w *world) bool {
	for _, key := range u.deleting {
		if w.get(key) != nil {
			return false
		}
	}
	return w.count(ready) == fleetSize+inProgress
}

// untouched checks that the steady instances still exist, and that no instance was created twice.
func (u *busyFleet) untouched(w *world) {
	w.t.Helper()
	after := w.identities()
	for id, identity := range u.steady {
		if after[id] != identity {
			w.t.Errorf("%s is gone or another instance than before", id)
		}
	}

	if n := len(after); n != fleetSize+inProgress {
		w.t.Errorf("%d instances exist for %d Proxies", n, fleetSize+inProgress)
	}

	// The backend numbers its instances, so the highest identity is how many it has ever created.
	last := 0
	for _, identity := range after {
		n, err := strconv.Atoi(identity)
		w.must(err)
		last = max(last, n)
	}
	if last != fleetSize+2*inProgress {
		w.t.Errorf("%d instances were made for %d Proxies: some were created twice", last, fleetSize+2*inProgress)
	}
}

// TestBackendOutage makes a whole backend unavailable for ten minutes.
func TestBackendOutage(t *testing.T) {
	t.Parallel()
	unavailable := provider.Wrap(provider.ErrTransient, "call", entry, "", errors.New("503 service unavailable"))
	for name, down := range map[string]func(provider.Ref) fault{
		"calls fail after a second": func(provider.Ref) fault { return fault{err: unavailable, takes: time.Second} },
		"calls hang, and half of them have taken effect": func(ref provider.Ref) fault {
			even := ref.UID != "" && ref.UID[len(ref.UID)-1]%2 == 0
			return fault{hangs: true, lost: even}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, setting{}, func(_ *testing.T, w *world) { backendOutage(w, down) })
		})
	}
}

func backendOutage(w *world, down func(provider.Ref) fault) {
	u := w.startBusyFleet(func() {
		w.cloud.injectFaults(func(op string, ref provider.Ref, _ provider.CreateRequest) fault {
			if op == opPlan {
				return fault{}
			}
			return down(ref)
		})
	})

	w.pass(3 * time.Minute)
	for _, key := range u.dying {
		w.prober.cut(key, true)
	}
	cut := time.Now()
	reported := w.until(6*time.Minute, "the verdicts about dead traffic are in the status", func() bool { return w.allUnhealthy(u.dying) })
	withheld := time.Since(cut)
	w.pass(outage - time.Since(u.start))

	during := w.cloud.since(u.start)
	peakDown := w.cloud.resetPeak()
	for _, key := range u.dying {
		w.prober.cut(key, false)
	}

	w.cloud.injectFaults(nil)
	restored := time.Now()
	took := w.until(15*time.Minute, "everything is as wanted", func() bool { return u.converged(w) })
	w.pass(2 * time.Minute)

	after := w.cloud.since(restored)
	peakUp := w.cloud.resetPeak()
	w.t.Logf("during: %d calls (at most %d in one second, %d in flight), dead traffic in the status after %s; after: converged in %s, at most %d calls in one second, %d in flight; per op %v",
		len(during), busiest(during, time.Second), peakDown, reported, took, busiest(after, time.Second), peakUp, perOp(w.cloud.since(u.start)))

	u.untouched(w)
	// The bound allows for three failing probes, one interval apart with 10% jitter. The last of
	// them begins within the third interval after the cut. A reconcile then calls the backend
	// without success before it writes the status.
	if bound := 3*33*time.Second + 2*callTimeout; withheld > bound {
		w.t.Errorf("dead traffic was told after %s, want at most %s", withheld, bound)
	}
	if most := busiest(after, time.Second); most > maxCallsPerSecond {
		w.t.Errorf("%d calls in one second after the outage", most)
	}
	if peakDown > callSlots || peakUp > callSlots {
		w.t.Errorf("%d calls in flight during the outage and %d after it, at most %d may be", peakDown, peakUp, callSlots)
	}
}

const (
	// callSlots is how many calls may be in flight to one target.
	callSlots = 4
	// maxCallsPerSecond is the resulting limit for calls that take a tenth of a second each, plus
	// the lists.
	maxCallsPerSecond = callSlots*10 + callSlots + 2
)

// allUnhealthy reports whether each Proxy's status says that connections to it fail.
func (w *world) allUnhealthy(keys []types.NamespacedName) bool {
	for _, key := range keys {
		if c := healthy(w.get(key)); c.Status != metav1.ConditionFalse || c.Reason != v1alpha1.ReasonDialFailed {
			return false
		}
	}
	return true
}

func perOp(calls []call) map[string]string {
	counts, failures := map[string]int{}, map[string]int{}
	for _, c := range calls {
		counts[c.op]++
		if c.err != nil {
			failures[c.op]++
		}
	}
	text := map[string]string{}
	for op, n := range counts {
		text[op] = fmt.Sprintf("%d, %d failed", n, failures[op])
	}
	return text
}
