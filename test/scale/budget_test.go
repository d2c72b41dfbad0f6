package scale

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestDeletions_ShareProviderLists(t *testing.T) {
	t.Parallel()
	n := max(fleetSize/2, 60)
	simulate(t, setting{}, func(t *testing.T, w *world) {
		w.grow(n)

		start := time.Now()
		for i := range n {
			w.delete(nth(i))
		}
		took := w.until(10*time.Minute, "all are gone", func() bool { return len(w.all()) == 0 })

		lists := len(w.cloud.since(start, opList))
		t.Logf("%d deletions took %s and %d lists", n, took, lists)
		if lists > 20 || w.liveInstances() > 0 {
			t.Errorf("%d lists, and %d instances are left", lists, w.liveInstances())
		}
	})
}

func TestBudget_HoldsWhileTheFleetSyncsAfterARestart(t *testing.T) {
	t.Parallel()
	simulate(t, setting{}, func(t *testing.T, w *world) {
		w.grow(20, machineType(rightType))
		w.refuseType(opCreate)
		gone := w.gauge(outOfService)

		w.editAll(machineType(wrongType))
		w.pass(5 * time.Minute)

		w.setting.syncDelay = time.Minute
		w.restart(time.Second)
		w.pass(30 * time.Second)
		if n := w.store.Len(); n > 0 {
			t.Fatalf("the fleet already has %d Proxies, so its sync was not delayed", n)
		}

		w.pass(5 * time.Minute)
		if gone.max() != 2 {
			t.Errorf("%d Proxies lost their instance, and the budget is 2", gone.max())
		}
	})
}

func TestBudget_IsPerNamespace(t *testing.T) {
	t.Parallel()
	simulate(t, setting{}, func(t *testing.T, w *world) {
		w.grow(5, machineType(rightType))
		w.refuseType(opCreate)
		w.editAll(machineType(wrongType))
		w.pass(5 * time.Minute)

		other := w.add(5, machineType(rightType), func(p *v1alpha1.Proxy) { p.Namespace = "other-tenant" })
		w.until(5*time.Minute, "the other tenant's Proxy is Ready", func() bool { return ready(w.get(other)) })
		w.edit(other, machineType("another-type"))
		w.until(5*time.Minute, "its rollout ends", func() bool { return ready(w.get(other)) && w.get(other).Status.Instance.Attempt == 2 })
	})
}
