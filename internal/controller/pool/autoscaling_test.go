package pool

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestScaleDown_RemovesUnreadyAndThenIdleMembers(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 4`)
	w.broken[w.names(isReady)[3]] = true
	w.step(resync)
	held, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: time.Hour})
	want(t, "error", err, nil)
	w.edit(`replicas: 3`)
	w.step(resync)
	want(t, "Ready members", w.count(isReady), 3)
	w.edit(`replicas: 1`)
	w.step(resync)
	want(t, "members", w.names(isLive), []string{held.Proxy.Key.Name})
}

// wait adds a request that waits until the test ends or it is served.
func (w *world) wait(t *testing.T, q lease.Query) {
	before, done := w.ledger.Waiting(), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = w.ledger.Acquire(t.Context(), lease.Request{Query: q, TTL: time.Minute, Wait: 24 * time.Hour})
	}()
	t.Cleanup(func() { <-done })
	eventually.True(t, "the request waits", func() bool { return w.ledger.Waiting() > before })
}

func TestAutoscaling_WakesFromZeroInThePlacementThatMatches(t *testing.T) {
	t.Parallel()
	w := started(t, `{autoscaling: {maxReplicas: 5}, `+twoZones+`}`)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonScaledToZero, "")
	w.wait(t, lease.Query{Selector: map[string]string{"city": "b"}})
	w.run(time.Minute)
	want(t, "requests that still wait", w.ledger.Waiting(), 0)
	want(t, "members in b, and in all", []int{w.count(inZone("b")), len(w.proxies)}, []int{1, 1})
	w.run(9 * time.Minute)
	want(t, "members within the delay", len(w.proxies), 1)
	w.run(3 * time.Minute)
	want(t, "members after the delay", len(w.proxies), 0)
}

func TestAutoscaling_ShortRequestsKeepThePoolAwake(t *testing.T) {
	t.Parallel()
	w := started(t, `autoscaling: {maxReplicas: 5, spare: 1}`)
	for range 30 {
		w.clock.Step(time.Second)
		if held, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: time.Minute}); err == nil {
			want(t, "error", w.ledger.Release(held.ID, ""), nil)
		}
		w.run(time.Minute)
	}
	want(t, "first Event", w.events[0], "Scaled: changed the desired number of members from 0 to 2 at a load of 1")
	want(t, "members created, and Ready", []int{len(w.created), w.count(isReady)}, []int{2, 2})
}

func TestAutoscaling_MembersInCooldownAreNoCapacityWithinTheBudget(t *testing.T) {
	t.Parallel()
	w := started(t, `{autoscaling: {minReplicas: 1, maxReplicas: 50}, rotation: {maxPerHour: 3}}`)
	for range 6 {
		for _, name := range w.names(isReady) {
			w.report(name, lease.ResultRateLimited)
		}
		w.wait(t, lease.Query{Target: "shop.example"})
		w.run(time.Minute)
	}
	want(t, "members created", len(w.created), 3)
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonBudgetExhausted, "maxPerHour")
}

func TestAutoscaling_ANewLeaderWatchesForAWholeDelay(t *testing.T) {
	t.Parallel()
	w := started(t, `autoscaling: {minReplicas: 1, maxReplicas: 5, loadPerProxy: 1}`)
	for range 4 {
		_, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: time.Minute})
		want(t, "error", err, nil)
	}
	w.run(8 * time.Minute)
	w.restart()
	w.run(9 * time.Minute)
	want(t, "members within the delay", w.count(isReady), 4)
	w.run(2 * time.Minute)
	want(t, "members after the delay", w.count(isReady), 1)
}
