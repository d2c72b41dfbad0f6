package proxy

import (
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// maxMessage is the maximum length of a condition's message in bytes.
const maxMessage = 1024

// setProvisioned sets the Provisioned condition in memory. The status is written later, by commit.
func (ps *pass) setProvisioned(status metav1.ConditionStatus, reason, message string) {
	ps.setCondition(v1alpha1.ConditionProvisioned, status, reason, message)
}

// keepProvisioned reports an error in the Provisioned condition without changing the condition's
// last known status. If the condition is True, its reason is kept too.
func (ps *pass) keepProvisioned(reason, message string) {
	last := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if last == nil {
		ps.setProvisioned(metav1.ConditionUnknown, v1alpha1.ReasonUnobserved, message)
		return
	}
	if last.Status == metav1.ConditionTrue {
		ps.setProvisioned(last.Status, last.Reason, message)
		return
	}

	if reason == v1alpha1.ReasonProvisioning {
		reason = last.Reason // the previous reason is more informative than the generic reason of a transient error
	}
	ps.setProvisioned(last.Status, reason, message)
}

func (ps *pass) setCondition(kind string, status metav1.ConditionStatus, reason, message string) {
	meta.SetStatusCondition(&ps.p.Status.Conditions, metav1.Condition{
		Type: kind, Status: status, Reason: reason, Message: truncateMessage(ps.hideSecrets(message), maxMessage),
		ObservedGeneration: ps.p.Generation,
		// Without an explicit time, SetStatusCondition would use the wall clock instead of the
		// injected clock.
		LastTransitionTime: metav1.NewTime(ps.r.Clock.Now()),
	})
}

// summarize derives Ready, Reconciling, Stalled and status.phase from the Provisioned and Healthy
// conditions.
func (ps *pass) summarize() {
	conds := ps.p.Status.Conditions
	prov, health := meta.FindStatusCondition(conds,
		v1alpha1.ConditionProvisioned), meta.FindStatusCondition(conds, v1alpha1.ConditionHealthy)
	switch {
	case prov == nil || prov.Status != metav1.ConditionTrue:
		ps.setNotReady(prov, v1alpha1.ReasonUnobserved)
	case health == nil || health.Status != metav1.ConditionTrue:
		ps.setNotReady(health, v1alpha1.ReasonNotProbed)
	default:
		ps.setCondition(v1alpha1.ConditionReady, metav1.ConditionTrue, v1alpha1.ReasonReady, "provisioned and healthy")
		if st := &ps.p.Status; st.FirstReadyTime == nil && ps.p.PoolRef() != nil {
			st.FirstReadyTime = new(ps.now())
		}
	}

	ps.p.Status.Phase = phase(ps.p)
	ps.p.Status.ObservedGeneration = ps.p.Generation
	awaitsProbe := ps.awaitsProbe()
	state := progressOf(ps.base, ps.p, awaitsProbe)
	if toleratesOutage(ps.base, ps.p, awaitsProbe) {
		meta.RemoveStatusCondition(&ps.p.Status.Conditions, v1alpha1.ConditionReady)
		state = progress.Done()
	}
	state.Set(&ps.p.Status.Conditions, ps.p.Generation, ps.r.Clock.Now())
}

func (ps *pass) setNotReady(because *metav1.Condition, otherwise string) {
	reason, message := otherwise, ""
	if because != nil {
		reason, message = because.Reason, because.Message
	}
	ps.setCondition(v1alpha1.ConditionReady, metav1.ConditionFalse, reason, ps.withPreviousFailure(message))
}

// phase computes status.phase, a one-word summary of the Proxy's conditions for human readers.
func phase(p *v1alpha1.Proxy) v1alpha1.Phase {
	if !p.DeletionTimestamp.IsZero() {
		return v1alpha1.PhaseDeleting
	}

	prov := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if prov == nil || prov.Status != metav1.ConditionTrue {
		if prov != nil {
			switch prov.Reason {
			case v1alpha1.ReasonPermanentError, v1alpha1.ReasonConflict,
				v1alpha1.ReasonScopeMismatch, v1alpha1.ReasonOpenProxyRefused:
				return v1alpha1.PhaseFailed
			}
		}

		if p.Status.Instance == nil {
			return v1alpha1.PhasePending
		}
		return v1alpha1.PhaseProvisioning
	}

	health := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	switch {
	case health == nil || health.Status == metav1.ConditionUnknown:
		return v1alpha1.PhaseProvisioning
	case health.Status == metav1.ConditionTrue:
		return v1alpha1.PhaseReady
	}
	return v1alpha1.PhaseUnhealthy
}

// truncateMessage returns s as valid UTF-8 without control characters, shortened at a rune boundary
// to at most limit bytes.
func truncateMessage(s string, limit int) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s)
	if len(s) <= limit {
		return s
	}

	const ellipsis = "…"
	end := limit - len(ellipsis)
	for !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + ellipsis
}
