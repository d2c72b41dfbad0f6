package proxy_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

func TestAFailingGetDoesNotEndTheDrainOfADeletedProxy(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	x.untilRunning(key)
	address := x.get(key).Status.IP
	x.leases.hold(1)
	x.clock.SetTime(time.Now()) // The API server sets deletionTimestamp from the real clock.
	x.backend.SetUnread("zone-a", true)
	x.delete(key)
	x.pass(key)
	if p := x.get(key); reason(p) != v1alpha1.ReasonDraining || p.Status.IP != address {
		t.Fatalf("with an active lease, the address is %q and the condition %+v", p.Status.IP, provisioned(p))
	}

	x.run(key, 5*time.Minute)
	if p := x.get(key); reason(p) != v1alpha1.ReasonDeleting || p.Status.IP != "" {
		t.Fatalf("after the drain timeout, the address is %q and the condition %+v", p.Status.IP, provisioned(p))
	}
	x.backend.SetUnread("zone-a", false)
	x.until(key, "gone", gone)
}

func TestAnUnknownStateDoesNotEndTheDrainOfADeletedProxy(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	x.untilRunning(key)
	running := x.get(key).Status
	x.leases.hold(1)
	x.clock.SetTime(time.Now()) // The API server sets deletionTimestamp from the real clock.
	if !x.backend.Confuse(running.ProviderID) {
		t.Fatal("the instance does not exist")
	}

	x.delete(key)
	x.pass(key)
	if p := x.get(key); reason(p) != v1alpha1.ReasonDraining || p.Status.IP != running.IP {
		t.Fatalf("with an active lease, the address is %q and the condition %+v", p.Status.IP, provisioned(p))
	}
	x.leases.hold(0)
	x.until(key, "gone", gone)
}
