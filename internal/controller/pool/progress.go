package pool

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// progress says whether the pool has reached its spec. RotationBlocked plays no part, because
// rotation is not a deployment.
func (d *decision) progress() progress.State {
	if !d.Pool.DeletionTimestamp.IsZero() {
		return progress.Done()
	}

	for _, kind := range []string{v1alpha1.ConditionReady, v1alpha1.ConditionUpToDate} {
		c := meta.FindStatusCondition(d.status.Conditions, kind)
		if c.Status == metav1.ConditionTrue {
			continue
		}
		if troubled(*c) && !d.mayRecover() {
			return progress.Stalled(c)
		}
		return progress.Reconciling(c)
	}
	return progress.Done()
}

// mayRecover reports whether something is under way that can end the pool's trouble.
func (d *decision) mayRecover() bool {
	switch {
	case slices.ContainsFunc(d.members, (*member).foreign):
		return false
	case d.Rejected.reason != "":
		// A rejection says nothing about a spec that has not been tried.
		return d.RejectedGeneration != d.Pool.Generation
	case d.Hold, d.actions() > 0:
		return true
	case len(d.Members) > len(d.members):
		// A member that is being deleted can free a quota.
		return true
	}
	return slices.ContainsFunc(d.members, d.mayBecomeReady)
}

// mayBecomeReady reports whether time alone can make m Ready. A VM fails its probes while it boots,
// another controller may be about to create a Secret, and a backend can be down for a moment, so
// these faults have until the provisioning timeout.
func (d *decision) mayBecomeReady(m *member) bool {
	switch {
	case m.ready(), !m.current():
		return false
	case m.paused():
		// The Budget refills.
		return true
	case m.refused() && m.provisioned.Reason != v1alpha1.ReasonProviderUnavailable:
		return false
	}
	return d.Now.Sub(m.startingSince()) < d.ProvisioningTimeout
}
