package proxy_test

import (
	"errors"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

func inPool(p *v1alpha1.Proxy) {
	pool := &metav1.ObjectMeta{Name: "de", UID: "pool-uid"}
	p.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(pool, v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool)),
	}
}

// reinstall restarts the reconciler with another installation ID.
func (x *rig) reinstall(installation string) {
	x.installation = installation
	x.configure(registry.Handle{Revision: "1"})
	x.restart()
}

// expectInstallations reconciles the Proxy once, and checks the installation IDs in its status.
func (x *rig) expectInstallations(key types.NamespacedName, observedBy, other string) {
	x.t.Helper()
	x.pass(key)
	if rec := x.get(key).Status.Instance; rec.ObservedBy != observedBy || rec.OtherInstallation != other {
		x.t.Fatalf("observedBy is %q and otherInstallation %q, want %q and %q",
			rec.ObservedBy, rec.OtherInstallation, observedBy, other)
	}
}

func TestAMemberSaysWhichInstallationItsInstanceBelongsTo(t *testing.T) {
	t.Parallel()
	everyKind(t, func(t *testing.T, kind providertest.Kind) {
		x := newRig(t, kind, providertest.BackendOptions{})
		key := x.managed("a", inPool)
		x.expectInstallations(key, "mine", "")
		x.markHealthy(x.untilRunning(key))

		x.reinstall("second")
		restore := x.failWith(errors.New("the backend is down"))
		x.expectInstallations(key, "mine", "")
		restore()
		x.expectInstallations(key, "second", "mine")

		x.step(time.Hour)
		x.health = &verdicts{}
		x.reinstall("mine")
		x.expectInstallations(key, "mine", "")
		ready := meta.FindStatusCondition(x.get(key).Status.Conditions, v1alpha1.ConditionReady)
		if ready.Status != metav1.ConditionFalse || !ready.LastTransitionTime.Time.Equal(x.clock.Now()) {
			t.Errorf("Ready is %+v, want the wait for the first probe to begin at %s", ready, x.clock.Now())
		}
	})
}

func TestAMemberThatLostItsStatusFindsTheOtherInstallationAtCreation(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindName, providertest.BackendOptions{})
	key := x.managed("a", inPool)
	p := x.untilRunning(key)
	p.Status = v1alpha1.ProxyStatus{}
	must(t, x.client.Status().Update(t.Context(), p))
	x.reinstall("second")
	x.expectInstallations(key, "second", "mine")
}

func TestARepeatedCreationDoesNotClaimTheRequestOfAnotherInstallation(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindName, providertest.BackendOptions{})
	key := x.managed("a", inPool)
	x.failWith(errors.New("no response"), providertest.OpCreate)
	x.pass(key)
	first := x.get(key).Status.Instance.RequestedAt
	x.step(time.Second)
	x.reinstall("second")
	x.expectInstallations(key, "mine", "")
	if x.get(key).Status.Instance.RequestedAt.Equal(&first) {
		t.Error("the creation was not repeated")
	}
}

func TestOnlyAnInstanceWithTheMembersUIDNamesAnotherInstallation(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*provider.Marks){
		"another UID":   func(m *provider.Marks) { m.UID = "another" },
		"an invalid ID": func(m *provider.Marks) { m.Installation = "Not an ID" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindName, providertest.BackendOptions{})
			key := x.managed("a", inPool)
			id := x.untilRunning(key).Status.ProviderID
			marks := x.backend.Instances()[0].Marks
			marks.Installation = "theirs"
			change(&marks)
			x.backend.Vanish(id)
			x.backend.Place(id, marks.ToMap(), 3128)
			x.expectInstallations(key, "mine", "")
			if got := reason(x.get(key)); got != v1alpha1.ReasonConflict {
				t.Errorf("the reason is %s, want Conflict", got)
			}
		})
	}
}
