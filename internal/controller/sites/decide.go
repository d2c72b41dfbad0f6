package sites

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/progress"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// statusOf returns the status that the Site of r should have. The index must contain it. ignored are its fields that a gateway ignores.
func statusOf(r *record, index *site.Index, paced pacings, ignored []string, now time.Time) v1alpha1.SiteStatus {
	status := v1alpha1.SiteStatus{ObservedGeneration: r.generation, Pacing: paced.statusOf(r), Conditions: slices.Clone(r.status.Conditions)}
	hosts := slices.Compact(slices.Sorted(slices.Values(r.spec.Hosts)))
	for _, host := range hosts {
		if winner := index.Find(r.spec.Namespace, host).Spec; winner != nil && winner.Name != r.spec.Name {
			status.Shadowed = append(status.Shadowed, v1alpha1.ShadowedHost{Host: host, By: winner.Name})
		}
	}
	ready := metav1.Condition{
		Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue, ObservedGeneration: r.generation, LastTransitionTime: metav1.NewTime(now),
		Reason: v1alpha1.SiteReasonInUse, Message: "the Site governs all of its hosts",
	}
	if len(status.Shadowed) > 0 {
		ready.Reason = v1alpha1.SiteReasonPartlyShadowed
		ready.Message = shadowMessage(status.Shadowed)
	}
	state := progress.Done()
	if len(status.Shadowed) == len(hosts) {
		ready.Status = metav1.ConditionFalse
		ready.Reason = v1alpha1.SiteReasonShadowed
		state = progress.Stalled(&ready)
	}
	meta.SetStatusCondition(&status.Conditions, ready)
	if omissions := slices.Concat(r.omissions, ignoredByGateways(ignored)); len(omissions) > 0 {
		applied := notApplied(omissions)
		applied.ObservedGeneration = r.generation
		applied.LastTransitionTime = metav1.NewTime(now)
		meta.SetStatusCondition(&status.Conditions, applied)
	} else {
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionApplied)
	}
	state.Set(&status.Conditions, r.generation, now)
	return status
}

func shadowMessage(shadowed []v1alpha1.ShadowedHost) string {
	message := fmt.Sprintf("the Site %s governs %s, because its name sorts first; remove the host from one of them", shadowed[0].By, shadowed[0].Host)
	if len(shadowed) > 1 {
		message += fmt.Sprintf(" (status.shadowed lists all %d such hosts)", len(shadowed))
	}
	return message
}
