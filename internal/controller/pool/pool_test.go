package pool

import (
	"context"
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
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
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

// Members store the hash. A different one for the same template would replace them all at an upgrade.
func TestTemplate_HashAndNamesNeverChange(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1, template: {spec: {port: 8080, placement: {region: r, zone: z, machineType: m, image: i},
	  cloudInit: {secretRef: {name: init}}, auth: {secretRef: {name: login}}}}}`)
	name := w.names(isReady)[0]
	want(t, "name", name, "de-2d6f-1")
	want(t, "hash", w.proxies[name].Labels[v1alpha1.LabelPoolTemplateHash], "f2c38479780213b6")
}

func TestRollout_ABadTemplateKeepsEveryReadyMember(t *testing.T) {
	t.Parallel()
	for edit, reason := range map[string]string{
		`placement: {image: bad}`: v1alpha1.ReasonDialFailed, `healthCheck: {url: "http://bad/"}`: v1alpha1.ReasonDialFailed, `provider: missing`: v1alpha1.ReasonProviderNotConfigured,
	} {
		for _, strategy := range []string{`{}`, `{maxSurge: 2, maxUnavailable: 50%}`} {
			t.Run(edit+strategy, func(t *testing.T) {
				t.Parallel()
				w := started(t, `{replicas: 8, rotation: {maxAge: 1h}, strategy: `+strategy+`}`)
				old := w.names(isReady)
				w.edit(`template: {spec: {` + edit + `}}`)
				w.run(2 * time.Minute)
				w.wantReason(v1alpha1.ConditionUpToDate, v1alpha1.PoolReasonMembersFailing, reason)
				w.run(4 * time.Hour)
				want(t, "Ready members", w.names(isReady), old)
				want(t, "fewest Ready members", w.lowestReady, 8)
				if n := len(w.created); n > 20 {
					t.Errorf("%d members were created from the bad template", n)
				}

				w.edit(`{rotation: null, template: {spec: {provider: cloud, placement: null, healthCheck: null}}}`)
				w.run(time.Minute)
				want(t, "members after the edit was undone", sorted(w.proxies), old)
			})
		}
	}
}

func TestRollout_ChangesInPlaceNeedNoNewMember(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 3, template: {metadata: {labels: {team: shop}, annotations: {a: b}}, spec: {attributes: {country: de}}}}`)
	name := w.names(isReady)[0]
	w.change(name, func(p *v1alpha1.Proxy) { p.Labels["own"], p.Spec.Cordoned = "kept", true })
	w.edit(`template: {metadata: {labels: null, annotations: null}, spec: {attributes: null}}`)
	w.edit(`{placements: [{name: renamed}], template: {spec: {port: 3128, maxConcurrentLeases: 2, attributes: {tier: gold}}}}`)
	w.settle()
	p := w.proxies[name]
	want(t, "members created", len(w.created), 0)
	want(t, "attributes", p.Spec.AttributeMap(), map[string]string{"pool": "de", "tier": "gold"})
	want(t, "cap, cordon, labels and annotation", fmt.Sprint(p.Spec.LeaseCap(), p.Spec.Cordoned, []string{p.Labels["own"], p.Labels["team"], p.Labels[v1alpha1.LabelPoolPlacement], p.Annotations["a"]}),
		"2 true [kept  renamed ]")
}

func TestRollout_AHealthCheckIsTriedOnOneNewMember(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 8`)
	w.edit(`template: {spec: {healthCheck: {url: "http://good/"}}}`)
	w.settle()
	want(t, "members created", len(w.created), 1)
	want(t, "members with the new check", w.count(func(p *v1alpha1.Proxy) bool { return p.Spec.Probe().URL == "http://good/" }), 8)
}

func TestRollout_CorrectingAHealthCheckRepairsTheMembersInPlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 3, template: {spec: {healthCheck: {url: "http://bad/"}}}}`)
	w.run(time.Hour)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonMembersFailing, v1alpha1.ReasonDialFailed)
	w.edit(`template: {spec: {healthCheck: null}}`)
	w.run(time.Minute)
	want(t, "members created and Ready", []int{len(w.created), w.count(isReady)}, []int{3, 3})
}

func TestRollout_ReplacesDriftedMembers(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 4, rotation: {maxPerHour: 1}}`)
	for name := range w.proxies {
		w.drifted[name] = true
	}
	w.run(10 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"outdated": 4})
	want(t, "fewest Ready members", w.lowestReady, 4)
}

func TestRollout_AQuotaWithoutRoomNamesMaxUnavailable(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 4`)
	w.quota[""] = 4
	w.edit(`template: {spec: {placement: {image: new}}}`)
	w.run(time.Minute)
	w.wantReason(v1alpha1.ConditionUpToDate, v1alpha1.PoolReasonNoRoomToSurge, "maxUnavailable")
	w.run(3 * time.Hour) // the retries become rare, which must not delay the rollout below
	want(t, "fewest Ready members", w.lowestReady, 4)

	w.edit(`strategy: {maxUnavailable: 1}`)
	w.run(10 * time.Minute)
	want(t, "members with the new image", w.count(hasImage("new")), 4)
}

func TestRotation_CountsBansOncePerLeaseWithinTheWindow(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1, rotation: {afterBans: 2}}`)
	name := w.names(isReady)[0]
	w.report(name, lease.ResultBanned)
	w.run(settings.CooldownWindow)
	held, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: time.Minute})
	for range 3 {
		err = errors.Join(err, w.ledger.Report(context.Background(), held.ID, lease.Report{Result: lease.ResultBanned}))
		w.report(name, lease.ResultRateLimited)
	}
	w.run(2 * time.Minute)
	want(t, "error", err, nil)
	want(t, "members created", len(w.created), 0)

	w.report(name, lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"banned": 1})
	want(t, "fewest Ready members", w.lowestReady, 1)
	want(t, "last Event", w.events[len(w.events)-1], "MemberDeleted: deleting member "+name+" (exit 10.0.0.1) because it reached rotation.afterBans")
}

func TestRotation_NeedsAKnownExit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 2, rotation: {afterBans: 1}}`)
	w.exit = func(int) string { return "" }
	w.settle()
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "members created", len(w.created), 2)
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonExitUnknown, "observeExit")
}

func TestRotation_PausesAfterThreeBannedExitsInARow(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 2, rotation: {afterBans: 1, maxPerHour: 100}}`)
	name, fresh := w.names(isReady)[0], w.exit
	banned := w.proxies[name].Status.ExitAddress
	w.exit = func(int) string { return banned }
	w.report(name, lease.ResultBanned)
	w.run(8 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"exit_repeated": 3})
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonExitsRepeat, "")

	w.exit = fresh
	w.run(settings.CooldownWindow)
	w.report(name, lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "deletions after the pause", w.deleted, map[string]int{"exit_repeated": 3, "banned": 1})
	want(t, "repeated exits", w.pool.Status.Rotation.RepeatedExits, nil)
}

func TestRotation_SpreadsMaxAge(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 40, rotation: {maxAge: 100m}}`)
	w.run(88 * time.Minute)
	want(t, "members created before 90% of the age", len(w.created), 0)
	if w.run(6 * time.Minute); len(w.created) < 5 || len(w.created) > 35 {
		t.Errorf("%d of 40 members were replaced at 95%% of the age", len(w.created))
	}
	w.run(8 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"expired": 40})
}

func TestHealth_ReplacesUnhealthyMembersUnlessMostAre(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ replicas, broken, replaced int }{{1, 1, 1}, {4, 2, 2}, {4, 3, 0}} {
		w := started(t, fmt.Sprint("replicas: ", c.replicas))
		for _, name := range w.names(isReady)[:c.broken] {
			w.broken[name] = true
		}
		w.run(4 * time.Minute)
		want(t, "members created before replaceUnhealthyAfter", len(w.created), 0)
		w.run(time.Hour)
		want(t, fmt.Sprintf("members created for %+v", c), len(w.created), c.replaced)
		if c.replaced == 0 {
			w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonMostUnhealthy, "")
		}
	}
}

func TestPlacements_FollowTheWeightsAndBackOff(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 8, `+twoZones+`}`)
	want(t, "members by zone", []int{w.count(inZone("a")), w.count(inZone("b"))}, []int{6, 2})

	w.quota["a"] = 6
	for i, skip := range []string{"3m0s", "6m0s", "12m0s"} {
		w.events = nil
		w.edit(fmt.Sprint("replicas: ", 9+i))
		w.run(15 * time.Minute)
		if !slices.Contains(w.events, "PlacementSkipped: placement a is skipped for "+skip+": QuotaExceeded: simulated") {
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
	w := started(t, `{replicas: 3, placements: [{name: spare, weight: 0, placement: {zone: b}}, {name: main, placement: {zone: a}}]}`)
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
	other := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Name: namePrefix(w.pool) + "1", UID: "other", Labels: map[string]string{v1alpha1.LabelPool: "de"}}}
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

	// The garbage collector does its part, and the operator's cache sees the pool go before it sees the members change.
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
