package objects

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// PoolFault returns the condition that says why a pool is not Ready or not up to date, unless it
// only needs time.
func PoolFault(pool *v1alpha1.ProxyPool) *metav1.Condition {
	for _, kind := range []string{v1alpha1.ConditionReady, v1alpha1.ConditionUpToDate} {
		c := meta.FindStatusCondition(pool.Status.Conditions, kind)
		if c != nil && c.Status == metav1.ConditionFalse && c.Reason != v1alpha1.PoolReasonStarting &&
			c.Reason != v1alpha1.PoolReasonRollingOut &&
			c.Reason != v1alpha1.PoolReasonScaledToZero {
			return c
		}
	}
	return nil
}

// PoolProblem returns what holds a pool back, or "".
func PoolProblem(pool *v1alpha1.ProxyPool) string {
	if c := PoolFault(pool); c != nil {
		return c.Message
	}
	if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionRotationBlocked); c != nil &&
		c.Status == metav1.ConditionTrue {
		return c.Message
	}

	// While the pool tries a placement again, its conditions only say that members are starting.
	for _, p := range pool.Status.Placements {
		if p.Failure != nil && pool.Status.ReadyReplicas < pool.Status.DesiredReplicas {
			return "an earlier member failed: " + p.Failure.Reason + ": " + p.Failure.Message
		}
	}
	return ""
}

// ProvidersOf returns the provider of each placement of pool.
func ProvidersOf(pool *v1alpha1.ProxyPool) []string {
	if len(pool.Spec.Placements) == 0 {
		return []string{pool.Spec.Template.Spec.Provider}
	}
	var names []string
	for _, p := range pool.Spec.Placements {
		names = append(names, cmp.Or(p.Provider, pool.Spec.Template.Spec.Provider))
	}
	return names
}
