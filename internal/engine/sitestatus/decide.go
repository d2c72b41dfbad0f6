// Package sitestatus converts Site objects for the site.Index, and decides their status. It does no I/O.
package sitestatus

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// Site holds the parts of a Site object on which its status depends.
type Site struct {
	Spec       *site.Spec
	Generation int64
	// Conditions are the conditions in the Site's stored status.
	Conditions []metav1.Condition
	// Omissions are the parts of the object's spec that the operator has left out of Spec.
	Omissions []Omission
}

// Decide returns the status that s should have. index must contain s.
func Decide(s Site, index *site.Index, paced map[types.NamespacedName]usage.Pacing, now time.Time) v1alpha1.SiteStatus {
	status := v1alpha1.SiteStatus{ObservedGeneration: s.Generation, Conditions: slices.Clone(s.Conditions)}
	if p, found := paced[types.NamespacedName{Namespace: s.Spec.Namespace, Name: s.Spec.Name}]; found {
		status.Pacing = pacingOf(s.Spec.RateLimit, p)
	}

	hosts := slices.Compact(slices.Sorted(slices.Values(s.Spec.Hosts)))
	for _, host := range hosts {
		if winner := index.Find(s.Spec.Namespace, host).Spec; winner != nil && winner.Name != s.Spec.Name {
			status.Shadowed = append(status.Shadowed, v1alpha1.ShadowedHost{Host: host, By: winner.Name})
		}
	}

	ready := metav1.Condition{
		Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue,
		ObservedGeneration: s.Generation, LastTransitionTime: metav1.NewTime(now),
		Reason: v1alpha1.SiteReasonInUse, Message: "the Site governs all of its hosts",
	}
	if s.Spec.HostsWithHeader != nil {
		ready.Message = "the hosts with this header field are a platform"
	}

	if len(status.Shadowed) > 0 {
		ready.Reason = v1alpha1.SiteReasonPartlyShadowed
		ready.Message = shadowMessage(status.Shadowed)
	}

	state := progress.Done()
	if len(hosts) > 0 && len(status.Shadowed) == len(hosts) {
		ready.Status = metav1.ConditionFalse
		ready.Reason = v1alpha1.SiteReasonShadowed
		state = progress.StalledUnlessCured(&ready, s.Conditions, s.Generation, now)
	}

	meta.SetStatusCondition(&status.Conditions, ready)
	if len(s.Omissions) > 0 {
		applied := notApplied(s.Omissions)
		applied.ObservedGeneration = s.Generation
		applied.LastTransitionTime = metav1.NewTime(now)
		meta.SetStatusCondition(&status.Conditions, applied)
	} else {
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionApplied)
	}

	state.Set(&status.Conditions, s.Generation, now)
	return status
}

func shadowMessage(shadowed []v1alpha1.ShadowedHost) string {
	message := fmt.Sprintf("the Site %s governs %s, because its name sorts first; remove the host from one of them",
		shadowed[0].By, shadowed[0].Host)
	if len(shadowed) > 1 {
		message += fmt.Sprintf(" (status.shadowed lists all %d such hosts)", len(shadowed))
	}
	return message
}

func pacingOf(stated site.RateLimit, p usage.Pacing) *v1alpha1.SitePacing {
	text := func(rate site.Rate) v1alpha1.Rate { return v1alpha1.Rate(rate.String()) }
	return &v1alpha1.SitePacing{
		Total: text(stated.Total), PerExit: text(stated.PerExit),
		LearnedPerExit: text(site.RateOf(p.Learned)),
		Waiting:        int64(p.Waiting), WaitSeconds: int64(p.Wait.Round(time.Second) / time.Second),
	}
}
