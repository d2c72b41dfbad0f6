package proxy_test

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// The changed password stands for a cached Secret that differs from what another leader has applied.
func TestStaleSecretsNeitherReplaceAnInstanceNorChangeItsCredentials(t *testing.T) {
	t.Parallel()
	for _, rotates := range []bool{false, true} {
		x, key := withCredentials(t, rotates)
		x.untilRunning(key)
		stale := true
		x.r.SecretsAreStale = func() bool { return stale }
		x.changePassword()
		changes := func() int { return x.backend.Calls(providertest.OpUpdate) + x.backend.Calls(providertest.OpDelete) }

		for range 5 {
			res := x.pass(key)
			if p := x.get(key); changes() > 0 || p.Status.DrainingSince != nil || res.RequeueAfter <= 0 {
				t.Fatalf("rotates=%t: there were %d changes, the next try is in %s, and the status is %+v",
					rotates, changes(), res.RequeueAfter, p.Status)
			}
			x.step(res.RequeueAfter)
		}

		stale = false
		x.until(key, "the password is applied", func(*v1alpha1.Proxy) bool { return changes() > 0 })
	}
}

func TestWithStaleSecretsAnInstanceIsCreatedUnlessItsSecretIsUnknown(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, false)
	x.r.SecretsAreStale = func() bool { return true }
	x.untilRunning(key)

	unknown := x.managed("b", func(p *v1alpha1.Proxy) {
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "new"}}
	})
	res := x.pass(unknown)
	if said := provisioned(x.get(unknown)).Message; !strings.Contains(said, "cannot read Secrets") ||
		res.RequeueAfter <= 0 {
		t.Errorf("the Proxy says %q, and the next try is in %s", said, res.RequeueAfter)
	}
}

func TestAStaleFleetStartsNoReconcile(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	x.untilRunning(key)
	x.delete(key)

	x.r.FleetIsStale = func() bool { return true }
	if res := x.pass(key); res.RequeueAfter <= 0 || x.backend.Calls(providertest.OpDelete) > 0 {
		t.Errorf("there were %d deletions, and the next try is in %s",
			x.backend.Calls(providertest.OpDelete), res.RequeueAfter)
	}
}
