package proxy_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/admissionpolicy"
)

// retry reconciles the Proxy once a second for d, whatever the results, and returns how many of the
// reconciles have changed it.
func (x *rig) retry(key types.NamespacedName, d time.Duration) (writes int) {
	for range d / time.Second {
		before := x.get(key).ResourceVersion
		x.r.Reconcile(x.t.Context(), ctrl.Request{NamespacedName: key})
		if x.get(key).ResourceVersion != before {
			writes++
		}
		x.step(time.Second)
	}
	return writes
}

func TestARejectedFinalizerShowsInTheStatusUntilItIsAllowed(t *testing.T) {
	t.Parallel()
	running := func(p *v1alpha1.Proxy) bool {
		return reason(p) == v1alpha1.ReasonCreated &&
			meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionStalled) == nil
	}
	for name, c := range map[string]struct {
		prepare   func(*rig, types.NamespacedName)
		reason    string
		instances int
		recovered func(*v1alpha1.Proxy) bool
	}{
		"a new Proxy": {
			prepare: func(*rig, types.NamespacedName) {},
			reason:  v1alpha1.ReasonWriteRejected, recovered: running,
		},
		"a Proxy that has lost its finalizer": {
			prepare: func(x *rig, key types.NamespacedName) {
				x.untilRunning(key)
				x.edit(key, func(p *v1alpha1.Proxy) { p.Finalizers, p.Spec.Port = nil, new(int32(8080)) })
			},
			reason: v1alpha1.ReasonUpdateBlocked, instances: 1, recovered: running,
		},
		"a deleted Proxy": {
			prepare: func(x *rig, key types.NamespacedName) {
				x.untilRunning(key)
				x.delete(key)
			},
			reason: v1alpha1.ReasonWriteRejected, recovered: gone,
		},
		"a deleted Proxy that skips its cleanup": {
			prepare: func(x *rig, key types.NamespacedName) {
				x.untilRunning(key)
				x.edit(key, func(p *v1alpha1.Proxy) {
					p.Annotations = map[string]string{v1alpha1.AnnotationSkipCleanup: v1alpha1.LabelValueTrue}
				})
				x.delete(key)
			},
			reason: v1alpha1.ReasonWriteRejected, instances: 1, recovered: gone,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindName, providertest.BackendOptions{})
			key := x.managed("a")
			c.prepare(x, key)
			allow := admissionpolicy.Deny(t, x.client, x.ns, registrationv1.Update, "proxies")

			x.retry(key, window+15*time.Second)
			got := provisioned(x.get(key))
			if got.Reason != c.reason || !strings.Contains(got.Message, admissionpolicy.Message) {
				t.Errorf("the condition is %+v", got)
			}
			if writes := x.retry(key, time.Minute); writes > 1 || x.instances() != c.instances {
				t.Errorf("a minute of retries has caused %d writes and left %d instances", writes, x.instances())
			}
			if slices.ContainsFunc(x.events.all(), func(e string) bool { return strings.Contains(e, "CleanupSkipped") }) {
				t.Error("an Event reports a cleanup that has not been skipped yet")
			}

			allow()
			x.until(key, "recovered", c.recovered)
		})
	}
}

func TestAProxyWhoseFinalizerCannotBeRestoredStillReportsItsHealth(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindName, providertest.BackendOptions{})
	key := x.managed("a")
	p := x.untilRunning(key)
	x.edit(key, func(p *v1alpha1.Proxy) { p.Finalizers = nil })
	admissionpolicy.Deny(t, x.client, x.ns, registrationv1.Update, "proxies")

	x.health.report(p, fleet.Unhealthy, v1alpha1.ReasonDialFailed, 0)
	x.retry(key, time.Second)
	if phase := x.get(key).Status.Phase; phase != v1alpha1.PhaseUnhealthy {
		t.Errorf("the phase is %s", phase)
	}
}
