package pool

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// reinstall restarts the operator with another installation ID.
func (w *world) reinstall(installation string) {
	w.installation = installation
	w.restart()
}

// forgetInstallation gives the members the status that a release without observedBy has written.
func (w *world) forgetInstallation() {
	for name := range w.proxies {
		w.change(name, func(p *v1alpha1.Proxy) { p.Status.Instance.ObservedBy = "" })
	}
}

func TestInstallation_APoolKeepsItsMembersUntilTheIDIsRightAgain(t *testing.T) {
	t.Parallel()
	edit := func(spec string) func(*world) { return func(w *world) { w.edit(spec) } }
	for name, pressure := range map[string]func(*world){
		"not Ready for too long": func(*world) {},
		"changed image":          edit(`template: {spec: {placement: {image: new}}}`),
		"changed health check":   edit(`template: {spec: {healthCheck: {url: "http://good/"}}}`),
		"maxAge":                 edit(`rotation: {maxAge: 1m}`),
		"scale-down":             edit(`replicas: 1`),
		"scale to zero":          edit(`replicas: 0`),
		"bans": func(w *world) {
			w.edit(`rotation: {afterBans: 1}`)
			w.reportAll(lease.ResultBanned)
		},
		"autoscaling": func(w *world) {
			w.edit(`{replicas: null, autoscaling: {minReplicas: 3, maxReplicas: 9, loadPerProxy: 1}}`)
		},
	} {
		for _, earlierRelease := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/earlier release: ", earlierRelease), func(t *testing.T) {
				t.Parallel()
				w := started(t, `{replicas: 3, strategy: {maxUnavailable: 1}}`)
				old := sorted(w.proxies)
				if earlierRelease {
					w.forgetInstallation()
				}
				w.reinstall("second")
				w.unreachable = true
				pressure(w)
				w.run(time.Hour)
				want(t, "members before their instances are looked up", w.names(isLive), old)

				w.unreachable = false
				w.step(resync)
				w.wait(t, lease.Query{})
				for range 4 {
					w.wait(t, lease.Query{})
					w.run(15 * time.Minute)
				}
				want(t, "members", w.names(isLive), old)
				w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonOtherInstallation, "--installation-id=first")
				want(t, "condition", w.progress(), v1alpha1.ConditionStalled)

				w.reinstall("first")
				want(t, "error", w.reconcile(), nil)
				want(t, "members before their instances are looked up again", w.names(isLive), old)
				w.edit(`rotation: null`)
				w.settle()
				w.deletePool()
				w.run(time.Minute)
				want(t, "instances that are left", len(w.instances), 0)
			})
		}
	}
}

func TestInstallation_APoolIsNotReadyEvenBeforeItsMembersAreLookedUp(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	w.reinstall("second")
	want(t, "error", w.reconcile(), nil)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonOtherInstallation, "de-2d6f-1, de-2d6f-2")
}

func TestInstallation_AStartingMemberIsNoFailureOfItsPlacement(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 2, `+twoZones+`}`)
	w.step(resync)
	w.step(resync)
	old := sorted(w.proxies)
	w.reinstall("second")
	w.run(time.Hour)
	want(t, "members", w.names(isLive), old)
	want(t, "failure", w.pool.Status.Placements[0].Failure, nil)
}

func TestInstallation_ACloneReplacesTheMembersThatAUserDeletes(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	old := sorted(w.proxies)
	w.reinstall("clone")
	w.deleteProxy(old[0])
	w.run(2 * time.Minute)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonOtherInstallation, ": "+old[1]+";")

	w.edit(`replicas: 1`)
	w.run(time.Minute)
	want(t, "Ready members after a scale-down", w.count(isReady), 1)

	w.deleteProxy(old[1])
	w.settle()
	w.deletePool()
	w.run(time.Minute)
	want(t, "instances, which are those of the original", len(w.instances), 2)
}

func TestInstallation_AfterAnUpgradeARolloutWaitsUntilTheInstancesAreLookedUp(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	w.forgetInstallation()
	w.unreachable = true
	w.edit(`template: {spec: {placement: {image: new}}}`)
	w.run(time.Minute)
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.ReasonReady, "")
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonOwnerUnconfirmed, "de-2d6f-1")
	w.unreachable = false
	w.settle()
	want(t, "members with the new image", w.count(hasImage("new")), 2)
}

// The cloud reports the provider "missing" as not configured, as an installation without it would.
func TestInstallation_AnotherInstallationsReportIsNoFailureOfAPlacement(t *testing.T) {
	for _, hasProvider := range []bool{false, true} {
		w := newWorld(t, `{replicas: 2, template: {spec: {provider: missing}}}`)
		w.r.HasProvider = func(string, string) bool { return hasProvider }
		w.run(time.Minute)
		if failure := w.pool.Status.Placements[0].Failure; (failure == nil) != hasProvider {
			t.Errorf("hasProvider=%t: the placement has the failure %+v", hasProvider, failure)
		}
	}
}
