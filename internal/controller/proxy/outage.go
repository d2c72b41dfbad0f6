package proxy

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// toleratesOutage reports whether p is Unhealthy, but must hold up no deployment. stored is p
// before this reconcile.
//
// kstatus waits for every object whose Ready condition is not True, so such a Proxy must have no Ready
// condition. That needs the user's annotation, because other programs may wait for Ready to be False.
func toleratesOutage(stored, p *v1alpha1.Proxy, awaitsProbe bool) bool {
	switch {
	case p.Annotations[v1alpha1.AnnotationTolerateOutage] != v1alpha1.LabelValueTrue,
		p.Status.Phase != v1alpha1.PhaseUnhealthy:
		return false
	case p.PoolRef() != nil:
		// No deployment waits for a member, and its pool reads the condition.
		return false
	case p.Spec.Cordoned:
		return true
	}

	// A new endpoint or health check puts the Proxy in progress, where it stays until it has worked.
	return wasDone(stored) && !awaitsProbe
}

// wasDone reports whether the status of p has let deployments pass.
func wasDone(p *v1alpha1.Proxy) bool {
	has := func(kind string) bool { return meta.FindStatusCondition(p.Status.Conditions, kind) != nil }
	return has(v1alpha1.ConditionHealthy) && !has(v1alpha1.ConditionReconciling) && !has(v1alpha1.ConditionStalled)
}
