package proxy

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func overlapObject(p *v1alpha1.Proxy) overlap.Object { return overlap.ObjectOf("Proxy", p, &p.Status) }

// waitForOwner returns how long to leave a Managed Proxy alone, because this installation cannot manage
// it and another may. Ask after resolving the provider, and again after observing the instance.
func (ps *pass) waitForOwner() time.Duration {
	status := &ps.base.Status
	// A provider that no longer allows the namespace still deletes the instance that it has created.
	lacksProvider := !ps.configured || !ps.handle.Allowed(ps.key.Namespace) && status.Instance == nil
	if !lacksProvider && !ps.instanceWasForeign() {
		return 0
	}

	provisioned := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionProvisioned)
	return ps.r.Overlap.WaitForOwner(overlapObject(ps.base), overlap.Signs{
		Provider: ps.p.Spec.Provider,
		Managed: status.Instance != nil ||
			provisioned != nil && provisioned.Reason != v1alpha1.ReasonProviderNotConfigured,
		SpecObserved: status.ObservedGeneration == ps.base.Generation,
	})
}

// instanceWasForeign reports whether the instance had another installation's ID when it was last seen.
// Its owner must still get the time to replace it or to remove the finalizer once it is gone.
func (ps *pass) instanceWasForeign() (foreign bool) {
	if ps.observed == "" {
		return false
	}

	ps.r.memory.with(ps.key, func(e *proxyMemory) {
		switch {
		case provider.OtherInstallation(ps.err) != "":
			e.foreignInstance = true
		case ps.err == nil && ps.inst != nil && ps.inst.Identity != "":
			e.foreignInstance = false
		}
		foreign = e.foreignInstance
	})
	return foreign
}
