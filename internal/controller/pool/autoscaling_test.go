package pool

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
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

func TestAutoscaling_ARequestThatMovesUpWakesACheaperPool(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		vendorTier policy.Tier
		blocked    []lease.Block
		want       int
	}{
		"beside a dearer vendor":           {vendorTier: 2, want: 1},
		"beside a vendor of the same tier": {vendorTier: 1},
		"blocked by the site": {
			vendorTier: 2,
			blocked:    []lease.Block{{Group: fleet.GroupWithID("crawl", "pool/de"), Host: "shop.example"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := started(t, `{autoscaling: {maxReplicas: 5}, template: {spec: {tier: 1}}}`)
			vendor := &fleet.Proxy{
				Key: types.NamespacedName{Namespace: "crawl", Name: "vendor"},
				UID: "vendor", Mode: v1alpha1.ModeExternal, Tier: c.vendorTier,
				Endpoint:    fleet.Endpoint{Scheme: "http", Host: "vendor.test", Port: 8080},
				Provisioned: true, Phase: v1alpha1.PhaseReady,
			}
			w.store.Apply(vendor)
			w.store.SetVerdict(vendor.Key, fleet.Verdict{Subject: vendor.Subject(), Health: fleet.Healthy})

			var last lease.Lease
			for range 8 {
				w.clock.Step(time.Second)
				_, err := w.ledger.ReportGateway(t.Context(), lease.GatewayReport{Gateway: "g", Blocked: c.blocked})
				want(t, "error", err, nil)
				last, err = w.ledger.Acquire(t.Context(), lease.Request{
					Target: "shop.example", TTL: time.Hour,
				})
				want(t, "error", err, nil)
				w.step(10 * time.Second) // less than the time after which a gateway's blocks lapse
			}

			want(t, "members created", len(w.created), c.want)
			want(t, "the last lease is on the pool", last.Proxy.Key != vendor.Key, c.want > 0)
		})
	}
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
