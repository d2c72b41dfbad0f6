// Package progress writes the conditions Reconciling and Stalled, from which Helm, Flux and other
// users of kstatus tell whether a deployment has succeeded. Such a tool may give up as soon as it
// sees Stalled, so a fault that usually ends by itself is reported as Reconciling.
package progress

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// State says whether an object has reached its spec.
type State struct {
	condition string
	reason    string
	message   string
	// resetsTime says that the condition gets a new transition time, even if the object already has it.
	resetsTime bool
}

// Done returns the state of an object that is neither Reconciling nor Stalled, such as an object
// that has reached its spec or is being deleted.
func Done() State { return State{} }

// Reconciling returns the state of an object that may only need more time to reach its spec. It
// takes the reason and message of cause.
func Reconciling(cause *metav1.Condition) State {
	return State{condition: v1alpha1.ConditionReconciling, reason: cause.Reason, message: cause.Message}
}

// Stalled returns the state of an object that cannot reach its spec until a person acts. It takes
// the reason and message of cause.
func Stalled(cause *metav1.Condition) State {
	return State{condition: v1alpha1.ConditionStalled, reason: cause.Reason, message: cause.Message}
}

// Patience is how long the other objects of a release have to fix an object's fault, before
// StalledUnlessCured reports that object as Stalled.
const Patience = 30 * time.Second

// StalledUnlessCured returns the state of an object with a fault that a change of another object
// can fix. A deployment tool applies the objects of a release one by one, so the state is
// Reconciling until the fault has lasted for Patience under this generation, and Stalled after
// that. stored has the object's current conditions. An object without a generation is Stalled at
// once: it is not stored in Kubernetes, so no deployment waits for it.
func StalledUnlessCured(cause *metav1.Condition, stored []metav1.Condition, generation int64, now time.Time) State {
	if generation == 0 {
		return Stalled(cause)
	}

	for _, c := range stored {
		switch {
		case c.ObservedGeneration != generation, c.Reason != cause.Reason:
		case c.Type == v1alpha1.ConditionStalled:
			return Stalled(cause)
		case c.LastTransitionTime.After(now): // The clock has been set back, so the time counts from now.
		case c.Type == v1alpha1.ConditionReconciling && now.Sub(c.LastTransitionTime.Time) >= Patience:
			return Stalled(cause)
		case c.Type == v1alpha1.ConditionReconciling:
			return Reconciling(cause)
		}
	}

	state := Reconciling(cause)
	state.resetsTime = true
	return state
}

// Set writes s into conditions as Reconciling or Stalled. A condition that does not apply is
// removed rather than set to False, so that a healthy object needs no write and no memory for it.
func (s State) Set(conditions *[]metav1.Condition, generation int64, now time.Time) {
	if s.resetsTime {
		meta.RemoveStatusCondition(conditions, s.condition)
	}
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

// Readiness returns the condition that says why p is Ready or not, or nil if there is none. It returns
// the Healthy condition while p has no Ready condition because of v1alpha1.AnnotationTolerateOutage.
func Readiness(p *v1alpha1.Proxy) *metav1.Condition {
	ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
	if ready == nil && p.Status.Phase == v1alpha1.PhaseUnhealthy {
		return meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	}
	return ready
}
