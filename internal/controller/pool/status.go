package pool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// quotaAdvice covers limits and stock-outs, because both have the reason QuotaExceeded.
const quotaAdvice = "; if that is a limit, raise the cloud's quota or the provider's maxInstances, or make the pool smaller with epx scale pool; " +
	"if the type is sold out, change machineType, region or zone in the pool's placement with epx apply, or delete the pool and create it " +
	"with another --machine-type, --region or --zone"

// addressAdvice is for a provider that takes its exits from a list of the host's addresses, where
// no cloud is involved.
const addressAdvice = "; each member needs an exit address of its own, so give the host more addresses and add them to the provider's pool " +
	"in the providers file, or make the pool smaller with epx scale pool"

// lacksAddress reports whether p is at a quota because its provider has used all its addresses.
func (p *placement) lacksAddress() bool {
	return p.atQuota() && strings.Contains(p.failure.Message, provider.NoFreeAddress)
}

// explanation is the reason and message of a condition. The zero value says that there is nothing
// to explain.
type explanation struct{ reason, message string }

func (d *decision) blockRotation(reason, message string) {
	d.rotationBlock = cmp.Or(d.rotationBlock, explanation{reason, message})
}

// whyClosed explains why no placement accepts a new member.
func (d *decision) whyClosed() explanation {
	if i := slices.IndexFunc(d.placements, d.backlogged); i >= 0 {
		return explanation{
			v1alpha1.PoolReasonDeletionBacklog,
			fmt.Sprintf("placement %s gets no new members until more of its deleted members are gone",
				d.placements[i].name),
		}
	}

	if d.noRoom() && len(d.members)+len(d.creations) >= d.desired {
		p := d.placements[slices.IndexFunc(d.placements, (*placement).atQuota)]
		moreRoom := "raise the provider's maxInstances or the cloud's quota"
		if p.lacksAddress() {
			moreRoom = "add addresses to the provider's pool"
		}
		return explanation{v1alpha1.PoolReasonNoRoomToSurge,
			fmt.Sprintf("no member can be replaced, because there is no room for an extra one; "+
				"%s, make the pool smaller, or set strategy.maxUnavailable "+
				"to delete members before their replacements are Ready (placement %s: %s)", moreRoom,
				p.name, p.failure.Message)}
	}

	p := d.placements[0]
	message := fmt.Sprintf("every placement is skipped after a failure (placement %s: %s: %s)",
		p.name, p.failure.Reason, p.failure.Message)
	switch {
	case p.lacksAddress():
		message += addressAdvice
	case p.atQuota():
		message += quotaAdvice
	}
	return explanation{v1alpha1.PoolReasonNoPlacement, message}
}

// brokenSecret explains that a running member could not be replaced, because a Secret that the
// template names is missing or invalid.
func (d *decision) brokenSecret() explanation {
	for _, m := range d.members {
		reason, _, _ := strings.Cut(m.provisioned.Message, ": ")
		if m.current() && m.provisioned.Reason == v1alpha1.ReasonUpdateBlocked && aboutSecret(reason) {
			return explanation{
				v1alpha1.PoolReasonMembersFailing,
				fmt.Sprintf("no member can be added or replaced until a Secret is corrected; member %s reports %s",
					m.Name, m.provisioned.Message),
			}
		}
	}
	return explanation{}
}

// trouble explains what keeps members that match the template from becoming Ready, if anything but
// time does.
func (d *decision) trouble() explanation {
	if other := d.otherInstallation(); other.reason != "" {
		return other
	}
	if d.Rejected.reason != "" {
		return d.Rejected
	}

	faulty := func(m *member) bool { return m.failing() || m.creationFailed() }
	if i := slices.IndexFunc(d.members, func(m *member) bool {
		return m.current() && faulty(m)
	}); i >= 0 && d.creationBlock.reason == "" {
		m := d.members[i]
		return explanation{
			v1alpha1.PoolReasonMembersFailing,
			fmt.Sprintf("member %s is not Ready: %s: %s", m.Name, m.readiness.Reason, m.readiness.Message),
		}
	}
	return d.creationBlock
}

// earlierFailure returns a suffix that says why the predecessor of a starting member failed, or "".
// The new one is likely to fail in the same way, but takes minutes to show it. That does not hold
// for a quota, which has let the new member through.
func (d *decision) earlierFailure() string {
	for _, m := range d.members {
		if p := m.placement; p != nil && !m.everReady() && p.failure != nil &&
			p.failure.Reason != v1alpha1.ReasonQuotaExceeded {
			return fmt.Sprintf("; an earlier member of placement %s failed: %s: %s",
				p.name, p.failure.Reason, p.failure.Message)
		}
	}
	return ""
}

// summarize fills in the status as it will be once the deletions are done. New members are counted
// when they are seen.
func (d *decision) summarize() {
	upToDate := func(m *member) bool { return m.current() && !m.staleCheck }
	st := &d.status
	st.ObservedGeneration, st.Selector = d.Pool.Generation, v1alpha1.LabelPool+"="+d.Pool.Name
	st.DesiredReplicas, st.Replicas = int32Of(d.desired), int32Of(len(d.members))
	st.ReadyReplicas, st.UpdatedReplicas = int32Of(count(d.members,
		(*member).ready)), int32Of(count(d.members, upToDate))
	st.Placements = nil
	for _, p := range d.placements {
		own := filter(d.members, func(m *member) bool { return m.Labels[v1alpha1.LabelPoolPlacement] == p.name })
		st.Placements = append(st.Placements, v1alpha1.PlacementStatus{
			Name: p.name, Replicas: int32Of(len(own)),
			ReadyReplicas: int32Of(count(own, (*member).ready)), Failure: p.failure,
		})
	}

	trouble := d.trouble()
	switch {
	case !d.Pool.DeletionTimestamp.IsZero():
		d.condition(v1alpha1.ConditionReady, false, cmp.Or(d.Rejected, explanation{
			v1alpha1.ReasonDeleting, "the pool is being deleted",
		}))
		return
	case trouble.reason == v1alpha1.PoolReasonOtherInstallation:
		d.condition(v1alpha1.ConditionReady, false, trouble)
	case d.desired == 0:
		d.condition(v1alpha1.ConditionReady, true, explanation{
			v1alpha1.PoolReasonScaledToZero, "the pool needs no members",
		})
	case st.ReadyReplicas >= st.DesiredReplicas:
		d.condition(v1alpha1.ConditionReady, true, explanation{
			v1alpha1.ReasonReady, "the desired number of members is Ready",
		})
	default:
		d.condition(v1alpha1.ConditionReady, false, cmp.Or(trouble, explanation{
			v1alpha1.PoolReasonStarting, "waiting for members to become Ready" + d.earlierFailure(),
		}))
	}

	if slices.ContainsFunc(d.members, budgeted) &&
		(trouble.reason != v1alpha1.PoolReasonMembersFailing || slices.ContainsFunc(d.members, stuckReplacement)) {
		d.rotationBlock = cmp.Or(d.rotationBlock, trouble)
	}
	d.rotationBlock = cmp.Or(d.brokenSecret(), d.rotationBlock)

	// UpToDate reports a rejection that no other condition does, such as that of deleting a surplus member.
	unreported := d.Rejected.reason != "" && st.ReadyReplicas >= st.DesiredReplicas && d.rotationBlock != d.Rejected
	if st.UpdatedReplicas == st.Replicas && len(d.updates) == 0 && !unreported {
		d.condition(v1alpha1.ConditionUpToDate, true, explanation{
			v1alpha1.PoolReasonUpToDate, "every member matches the template",
		})
	} else {
		d.condition(v1alpha1.ConditionUpToDate, false, cmp.Or(trouble, explanation{
			v1alpha1.PoolReasonRollingOut, "members are being updated or replaced" + d.earlierFailure(),
		}))
	}

	d.condition(v1alpha1.ConditionRotationBlocked, d.rotationBlock.reason != "",
		cmp.Or(d.rotationBlock, explanation{v1alpha1.PoolReasonNotBlocked, "no replacement is held back"}))
}

func stuckReplacement(m *member) bool { return kept(m) && m.failing() && !m.everReady() }

func (d *decision) condition(kind string, is bool, why explanation) {
	status := metav1.ConditionFalse
	if is {
		status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&d.status.Conditions, metav1.Condition{
		Type: kind, Status: status, Reason: why.reason, Message: why.message,
		ObservedGeneration: d.Pool.Generation, LastTransitionTime: metav1.NewTime(d.Now).Rfc3339Copy(),
	})
}

// troubled reports whether a condition has a reason that may need a person.
func troubled(c metav1.Condition) bool {
	switch c.Reason {
	case v1alpha1.ReasonReady, v1alpha1.ReasonDeleting, v1alpha1.PoolReasonScaledToZero,
		v1alpha1.PoolReasonStarting, v1alpha1.PoolReasonUpToDate,
		v1alpha1.PoolReasonRollingOut, v1alpha1.PoolReasonNotBlocked:
		return false
	}
	return true
}
