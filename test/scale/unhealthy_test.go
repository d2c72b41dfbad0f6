package scale

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// replaceAfter is the Proxies' spec.replaceUnhealthyAfter. minReplaceAfter is the lowest value
// allowed for that field.
const replaceAfter, minReplaceAfter = 5 * time.Minute, time.Minute

func withReplaceAfter(p *v1alpha1.Proxy) {
	p.Spec.ReplaceUnhealthyAfter = v1alpha1.NewDuration(replaceAfter)
}

// withMixedReplaceAfter gives every tenth Proxy minReplaceAfter, and the others replaceAfter.
func withMixedReplaceAfter(p *v1alpha1.Proxy) {
	if withReplaceAfter(p); strings.HasSuffix(p.Name, "0") {
		p.Spec.ReplaceUnhealthyAfter = v1alpha1.NewDuration(minReplaceAfter)
	}
}

// isHeld reports whether the status says that the proxy's health is unknown because of a suspected
// shared cause.
func isHeld(p *v1alpha1.Proxy) bool {
	c := healthy(p)
	return c.Status == metav1.ConditionUnknown && c.Reason == v1alpha1.ReasonSharedCauseSuspected
}

func isUnhealthy(p *v1alpha1.Proxy) bool { return healthy(p).Status == metav1.ConditionFalse }

// TestTargetOutageReplacesNothing silences both the probe URL and the control URL for ten minutes.
func TestTargetOutageReplacesNothing(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		judge, restart bool
		n              int
	}{
		"with a judge url": {judge: true, n: fleetSize},
		"with a judge url, and the operator restarts": {judge: true, restart: true, n: batchSize},
		"without": {n: fleetSize},
		// These are so few that the first probe results after a start arrive one by one.
		"without, and the operator restarts": {restart: true, n: 60},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, setting{judge: tc.judge}, func(_ *testing.T, w *world) { targetOutage(w, tc.n, tc.restart) })
		})
	}
}

func targetOutage(w *world, n int, restart bool) {
	w.grow(n, withMixedReplaceAfter)
	gone, before, offer, start := w.gauge(outOfService), w.identities(), w.trackAvailability(nil), time.Now()

	w.prober.silence(true)
	// A verdict that a new process takes over expires unless it is confirmed within three probe
	// intervals, and again within three more. The restart is timed so that this happens soon after
	// the outage.
	w.pass(outage + 20*time.Second - 6*v1alpha1.DefaultProbeInterval)
	// A Proxy is written when it is held or Unhealthy, when the status explains why it is not
	// replaced, and when it is healthy again.
	writes := 3
	if restart {
		w.restart(time.Second)
		w.pass(time.Second)
		offer.follow(w)
		// The explanation is removed until the health engine has reached a new verdict.
		writes += 2
	}
	w.pass(time.Until(start.Add(outage)))
	held, unhealthy := w.count(isHeld), w.count(isUnhealthy)

	w.prober.silence(false)
	back := w.until(10*time.Minute, "all are offered and Ready by themselves", func() bool { return w.offered() == n && w.count(ready) == n })
	w.pass(2 * replaceAfter) // a replacement that was only delayed would happen now

	least, left := offer.fewest()
	most := 0
	for _, mine := range byProxy(w.link.since(start)) {
		most = max(most, len(mine))
	}
	w.t.Logf("at the end: %d held, %d Unhealthy of %d; all back %s later; at least %d offered all the time, left %v; at most %d writes for one Proxy, %d reads of single instances",
		held, unhealthy, n, back, least, left, most, len(w.cloud.since(start, opGet)))

	switch {
	case w.setting.judge && (held != n || least != n):
		w.t.Errorf("%d of %d verdicts are held, and at least %d were on offer: it is known that the fault is another's", held, n, least)
	case !w.setting.judge && (unhealthy != n || least != 0):
		w.t.Errorf("%d of %d are Unhealthy, and at least %d were on offer: nobody knows that the fault is another's", unhealthy, n, least)
	}

	w.sameAs(before)
	if acts := len(w.cloud.since(start, opCreate, opDelete)); acts != 0 || gone.max() != 0 {
		w.t.Errorf("%d creations and deletions, and %d were away, for somebody else's outage", acts, gone.max())
	}
	if most > writes {
		w.t.Errorf("%d writes for one Proxy, want at most %d", most, writes)
	}
}

// sameAs checks that the instances in before still exist, except those of the Proxies in but.
func (w *world) sameAs(before map[string]string, but ...types.NamespacedName) {
	w.t.Helper()
	for _, key := range but {
		delete(before, w.get(key).Status.ProviderID)
	}
	after, lost := w.identities(), 0
	for id, identity := range before {
		if after[id] != identity {
			lost++
		}
	}
	if lost > 0 {
		w.t.Errorf("%d instances are gone or others than before", lost)
	}
}

// TestDeadProxiesAreReplacedOnce makes some instances stop forwarding, permanently and at the same
// moment.
func TestDeadProxiesAreReplacedOnce(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		dead, of int
		down     time.Duration // how long the operator is stopped halfway through the wait
	}{
		"seven, and the operator restarts":                    {7, batchSize, time.Second},
		"seven, and the operator is away when the time is up": {7, batchSize, replaceAfter},
		"nearly a third": {fleetSize * 3 / 10, fleetSize, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, setting{judge: true}, func(_ *testing.T, w *world) { deadProxies(w, tc.dead, tc.of, tc.down) })
		})
	}
}

func deadProxies(w *world, n, of int, down time.Duration) {
	w.grow(of, withReplaceAfter)
	before, offer, start := w.identities(), w.trackAvailability(nil), time.Now()
	replacing := w.gauge(func(p *v1alpha1.Proxy) bool { return p.Status.ReplacingSince != nil })
	w.neverTwo()

	var dead []types.NamespacedName
	for i := range n {
		dead = append(dead, nth(i*(of/n)))
		w.prober.breakInstance(dead[i])
	}
	w.until(2*time.Minute, "the dead ones are known", func() bool { return w.count(isUnhealthy) == n })

	limit, up := tenth(of), start
	if down > 0 {
		w.pass(replaceAfter / 2)
		w.restart(down)
		up = time.Now()
		w.pass(time.Second)
		offer.follow(w)
	}
	w.until(30*time.Minute, "all are Ready", func() bool { return w.count(ready) == of && w.offered() == of })
	took := time.Since(start)
	w.pass(2 * replaceAfter)

	earliest, late := w.replacedOnce(dead, start, up)
	least, left := offer.fewest()
	w.t.Logf("%d of %d dead: replaced %s after their condition at the earliest, and at most %s after both that wait and the operator's start, all Ready after %s; at most %d being replaced; at least %d offered, left %v",
		n, of, earliest, late, took, replacing.max(), least, left)

	w.sameAs(before, dead...)
	if acts := len(w.cloud.since(start, opCreate, opDelete)); acts != 2*n {
		w.t.Errorf("%d creations and deletions for %d dead ones", acts, n)
	}
	if replacing.max() > min(limit, n) {
		w.t.Errorf("%d were replaced at one time, at most %d may be", replacing.max(), limit)
	}
	if least != of-n {
		w.t.Errorf("at least %d were offered of %d that forward", least, of-n)
	}
	// A condition's time has only whole seconds. A new process needs to see a full series of failed
	// probes, and a reconcile may be queued.
	if slack := 3*33*time.Second + 30*time.Second; earliest < replaceAfter-time.Second || n <= limit && late > slack {
		w.t.Errorf("replaced %s after they became Unhealthy and %s after they might be, want %s and at most %s", earliest, late, replaceAfter, slack)
	}
}

// replacedOnce checks that each dead Proxy has had one deletion and one creation. earliest is the
// shortest time from a Proxy becoming Unhealthy to the deletion of its instance. late is the
// longest delay of a deletion after replaceAfter had passed and the operator was running.
func (w *world) replacedOnce(dead []types.NamespacedName, since, up time.Time) (earliest, late time.Duration) {
	w.t.Helper()
	deletes, creates, writes := byUID(w.cloud.since(since, opDelete)), byUID(w.cloud.since(since, opCreate)), byProxy(w.link.since(since))
	earliest = time.Hour
	for _, key := range dead {
		p := w.get(key)
		uid := string(p.UID)
		if p.Status.Instance.Attempt != 2 || len(deletes[uid]) != 1 || len(creates[uid]) != 1 {
			w.t.Errorf("%s has attempt %d after %d deletions and %d creations", key, p.Status.Instance.Attempt, len(deletes[uid]), len(creates[uid]))
			continue
		}
		for _, one := range writes[key] {
			if isUnhealthy(one.after) {
				began, due := deletes[uid][0].began, one.at.Add(replaceAfter)
				if due.Before(up) {
					due = up
				}
				earliest, late = min(earliest, began.Sub(one.at)), max(late, began.Sub(due))
				break
			}
		}
	}
	return earliest, late
}
