package proxy

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// progressOf says whether p has reached its spec. stored is p before this reconcile. Unless p awaits a
// probe, the result depends only on the other conditions, so it causes no status write of its own.
func progressOf(stored, p *v1alpha1.Proxy, awaitsProbe bool) progress.State {
	ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
	provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	switch {
	case !p.DeletionTimestamp.IsZero():
		return progress.Done()
	case provisioned == nil:
		return progress.Reconciling(ready)
	case provisioned.ObservedGeneration == p.Generation && specRefused(provisioned):
		return progress.Stalled(provisioned)
	case provisioned.Reason == v1alpha1.ReasonUpdateBlocked, provisioned.Reason == v1alpha1.ReasonOutdated:
		return progress.Reconciling(provisioned)
	case ready.Status == metav1.ConditionTrue && awaitsProbe:
		return progress.Reconciling(&metav1.Condition{
			Reason:  v1alpha1.ReasonNotProbed,
			Message: "the changed health check has not passed yet",
		})
	case ready.Status == metav1.ConditionTrue:
		return progress.Done()
	case endpointFails(stored, p):
		return progress.Stalled(ready)
	}
	return progress.Reconciling(ready)
}

// awaitsProbe reports whether the Proxy's verdict is from before a change of its health check. A
// pool tests such a change itself.
func (ps *pass) awaitsProbe() bool {
	return ps.r.AwaitsProbe != nil && ps.p.PoolRef() == nil && ps.r.AwaitsProbe(ps.key, ps.p.Spec.Probe())
}

// specRefused reports whether no instance can be created from the spec. A missing Secret does not
// count, because another controller may be about to create it.
func specRefused(provisioned *metav1.Condition) bool {
	switch provisioned.Reason {
	case v1alpha1.ReasonPermanentError, v1alpha1.ReasonConflict,
		v1alpha1.ReasonScopeMismatch, v1alpha1.ReasonOpenProxyRefused,
		v1alpha1.ReasonProviderNotConfigured, v1alpha1.ReasonQuotaExceeded, v1alpha1.ReasonWriteRejected:
		return true
	case v1alpha1.ReasonUpdateBlocked:
		return strings.HasPrefix(provisioned.Message, noReplacementMessage)
	}
	return false
}

// endpointFails reports whether an External Proxy has become Unhealthy under its current spec. An
// older verdict must not fail the deployment that corrects the spec. A Managed Proxy does not
// count, because a VM fails its probes while it boots.
func endpointFails(stored, p *v1alpha1.Proxy) bool {
	if p.Managed() || p.Status.Phase != v1alpha1.PhaseUnhealthy {
		return false
	}
	if stored.Status.Phase != v1alpha1.PhaseUnhealthy {
		return true
	}
	stalled := meta.FindStatusCondition(stored.Status.Conditions, v1alpha1.ConditionStalled)
	return stalled != nil && stalled.ObservedGeneration == p.Generation
}
