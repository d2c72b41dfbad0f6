package objects

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// WhyNotReady returns the reason and message of a Proxy's Ready condition.
func WhyNotReady(p *v1alpha1.Proxy) string {
	c := progress.Readiness(p)
	if c == nil {
		return "the operator has not seen it yet"
	}
	return c.Reason + ": " + c.Message
}

// RejectedDeletion says why the finalizer of a deleted Proxy cannot be removed, or returns "".
func RejectedDeletion(p *v1alpha1.Proxy) string {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if p.DeletionTimestamp == nil || c == nil || c.Reason != v1alpha1.ReasonWriteRejected {
		return ""
	}
	return c.Reason + ": " + c.Message
}

// HasInstance reports whether p has an instance, or has requested one that may still appear.
func HasInstance(p *v1alpha1.Proxy) bool {
	// The operator tries to remove the finalizer only when the instance is gone, or is to be left behind.
	gone := RejectedDeletion(p) != "" && p.Annotations[v1alpha1.AnnotationSkipCleanup] != v1alpha1.LabelValueTrue
	return p.Status.Instance != nil && !refused(p.Status.Latch) && !gone
}

// refused reports whether the provider has rejected the latest request for an instance. After a
// transient error, one may still appear.
func refused(l *v1alpha1.Latch) bool {
	return l != nil && l.NextRetryTime != nil && l.Reason != v1alpha1.ReasonProvisioning
}
