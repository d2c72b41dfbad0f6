package pool

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (w *world) wantReason(kind, reason, inMessage string) {
	w.t.Helper()
	if c := w.condition(kind); c.Reason != reason || !strings.Contains(c.Message, inMessage) {
		w.t.Fatalf("%s is %s: %s; want %s with %q", kind, c.Reason, c.Message, reason, inMessage)
	}
}

func hasImage(image string) func(*v1alpha1.Proxy) bool {
	return func(p *v1alpha1.Proxy) bool { return isReady(p) && placeOf(p).Image == image }
}

const twoZones = `placements: [{name: a, weight: 3, placement: {zone: a}}, {name: b, placement: {zone: b}, attributes: {city: b}}]`

func TestPlacements_FollowTheWeightsAndBackOff(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 8, `+twoZones+`}`)
	want(t, "members by zone", []int{w.count(inZone("a")), w.count(inZone("b"))}, []int{6, 2})

	w.quota["a"] = 6
	for i, skip := range []string{"3m0s", "6m0s", "12m0s"} {
		w.events = nil
		w.edit(fmt.Sprint("replicas: ", 9+i))
		w.run(15 * time.Minute)
		if !slices.Contains(w.events,
			"PlacementSkipped: placement a is skipped for "+skip+": QuotaExceeded: simulated") {
			t.Fatalf("no Event says that a is skipped for %s: %q", skip, w.events)
		}
	}
	clear(w.quota)
	w.edit(`replicas: 12`)
	w.settle()
	want(t, "members by zone afterwards", []int{w.count(inZone("a")), w.count(inZone("b"))}, []int{7, 5})
	want(t, "failure", w.pool.Status.Placements[0].Failure, nil)
}

func TestPlacements_WeightZeroIsAFallback(t *testing.T) {
	t.Parallel()
	w := started(t,
		`{replicas: 3, placements: [{name: spare, weight: 0, placement: {zone: b}}, {name: main, placement: {zone: a}}]}`)
	want(t, "members in the main placement", w.count(inZone("a")), 3)
	w.edit(`placements: [{name: spare, weight: 0, placement: {zone: b}}, {name: main, provider: missing}]`)
	w.settle()
	want(t, "members in the fallback", w.count(inZone("b")), 3)
}

func TestPlacements_ABackendThatCannotDeleteGetsABoundedNumberOfInstances(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 4, rotation: {maxAge: 2m, maxPerHour: 1000}}`)
	w.cannotDelete = true
	w.run(2 * time.Hour)
	want(t, "instances", len(w.instances), 4+minBacklog)
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonDeletionBacklog, "")
}

func TestCreate_ARejectedMemberIsReportedAndSpendsNoBudget(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 2, rotation: {afterBans: 1, maxPerHour: 1}}`)
	w.fault = func(verb string, _ func() error) error {
		if verb == "create" {
			return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("exceeded quota"))
		}
		return nil
	}

	w.report(w.names(isReady)[0], lease.ResultBanned)
	for range 3 {
		_ = w.reconcile()
	}
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonMemberRejected, "exceeded quota")
	w.writes = 0
	want(t, "error and writes before the retry is due", fmt.Sprint(w.reconcile(), w.writes), "<nil> 0")
	w.run(2 * time.Minute)
	w.fault = nil
	w.run(2 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"banned": 1})
}

func TestCreate_PassesOverTheNameOfAnotherProxy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 2`)
	other := &v1alpha1.Proxy{
		Name: namePrefix(w.pool) + "1", UID: "other", Labels: map[string]string{v1alpha1.LabelPool: "de"}}
	w.put(other)
	w.run(2 * time.Minute)
	want(t, "Ready members", w.count(isReady), 2)
	w.deletePool()
	w.run(time.Minute)
	want(t, "Proxies", sorted(w.proxies), []string{other.Name})
}

func TestDelete_OrphansAreKept(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	w.deletePool(metav1.FinalizerOrphanDependents)
	w.run(time.Minute)
	want(t, "finalizers", w.pool.Finalizers, []string{metav1.FinalizerOrphanDependents})

	// The garbage collector does its part, and the operator's cache sees the pool go before it sees
	// the members change.
	w.cachedProxies = w.snapshot()
	for name := range w.proxies {
		w.change(name, func(p *v1alpha1.Proxy) { p.OwnerReferences = nil })
	}
	w.changePool(func(p *v1alpha1.ProxyPool) { p.Finalizers = nil })
	w.run(time.Minute)
	want(t, "instances", len(w.instances), 2)
}

func TestReconcile_AStaleCacheCreatesAndDeletesNothing(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 3`)
	three := w.snapshot()
	w.deleteProxy(w.names(isReady)[2])
	w.edit(`replicas: 2`)
	two := w.snapshot()
	w.cachedProxies = three
	want(t, "error", w.reconcile(), nil)
	want(t, "Ready members", w.count(isReady), 2)

	w.cachedProxies = nil
	w.edit(`replicas: 3`)
	w.settle()
	w.cachedProxies = two
	want(t, "error", w.reconcile(), nil)
	want(t, "members", w.count(isLive), 3)
}

func TestReconcile_AFormerLeaderWritesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 2`)
	w.r.Leading = func() bool { return false }
	w.run(time.Minute)
	want(t, "writes", w.writes, 0)
}
