// Package progress writes the conditions Reconciling and Stalled, from which Helm, Flux and other users of kstatus tell whether a
// deployment has succeeded. Such a tool may give up as soon as it sees Stalled, so a fault that usually ends by itself is Reconciling.
package progress

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// State says whether an object has reached its spec.
type State struct{ condition, reason, message string }

// Done is the state of an object that has neither condition.
func Done() State { return State{} }

// Reconciling is the state of an object that may only need time. It takes the reason and message of cause.
func Reconciling(cause *metav1.Condition) State {
	return State{v1alpha1.ConditionReconciling, cause.Reason, cause.Message}
}

// Stalled is the state of an object that needs a person. It takes the reason and message of cause.
func Stalled(cause *metav1.Condition) State {
	return State{v1alpha1.ConditionStalled, cause.Reason, cause.Message}
}

// Set puts s into conditions. A condition that does not apply is removed, so that a healthy object needs no write and no memory for it.
func (s State) Set(conditions *[]metav1.Condition, generation int64, now time.Time) {
	for _, kind := range []string{v1alpha1.ConditionReconciling, v1alpha1.ConditionStalled} {
		if kind == s.condition {
			meta.SetStatusCondition(conditions, metav1.Condition{
				Type: kind, Status: metav1.ConditionTrue, Reason: s.reason, Message: s.message,
				ObservedGeneration: generation, LastTransitionTime: metav1.NewTime(now).Rfc3339Copy(),
			})
		} else if meta.FindStatusCondition(*conditions, kind) != nil { // RemoveStatusCondition always allocates
			meta.RemoveStatusCondition(conditions, kind)
		}
	}
}
