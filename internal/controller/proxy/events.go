package proxy

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// maxNote is the maximum length of an Event's note in bytes. It is one byte below the API server's
// limit.
const maxNote = 1023

// emitEvents emits Events and log lines after a successful status write. It reports notable changes
// of the Provisioned reason, and transitions of the Ready condition. Each change yields one Event,
// so a Proxy that starts without trouble gets two.
func (ps *pass) emitEvents(ctx context.Context, before, after *v1alpha1.Proxy) {
	old := meta.FindStatusCondition(before.Status.Conditions, v1alpha1.ConditionProvisioned)
	now := meta.FindStatusCondition(after.Status.Conditions, v1alpha1.ConditionProvisioned)
	emitted := ps.emitInstanceGone(ctx, before, now)
	switch {
	case emitted && now.Reason == v1alpha1.ReasonReplacing: // the InstanceGone Event already mentions the replacement
	case isRemovalFailing(now) && !isRemovalFailing(old):
		ps.event(ctx, corev1.EventTypeWarning, "RemovalFailed", "Delete", now.Message)
		emitted = true
	case now != nil && (old == nil || old.Reason != now.Reason):
		switch now.Reason {
		case v1alpha1.ReasonProvisioning, v1alpha1.ReasonDeleting,
			v1alpha1.ReasonExternalEndpoint, v1alpha1.ReasonUnobserved:
			ctrl.LoggerFrom(ctx).V(1).Info("provisioned changed", "reason", now.Reason, "message", now.Message)
		case v1alpha1.ReasonWriteRejected: // the rejected write has emitted the Event
			emitted = true
		case v1alpha1.ReasonCreated, v1alpha1.ReasonDraining, v1alpha1.ReasonReplacing, v1alpha1.ReasonOutdated:
			ps.event(ctx, corev1.EventTypeNormal, now.Reason, "Reconcile", now.Message+ps.waitingFor())
			emitted = true
		default:
			ps.event(ctx, corev1.EventTypeWarning, now.Reason, "Reconcile", now.Message+ps.waitingFor())
			emitted = true
		}
	}

	ps.emitProbeFailures(ctx, before, after)
	ready := progress.Readiness(after)
	was := progress.Readiness(before)
	switch {
	case ready == nil || emitted || !after.DeletionTimestamp.IsZero():
	case ready.Status == metav1.ConditionTrue:
		if was == nil || was.Status != metav1.ConditionTrue {
			ps.event(ctx, corev1.EventTypeNormal, v1alpha1.ReasonReady, "Probe", ready.Message)
		}
	case was == nil || was.Reason == ready.Reason || ready.Reason == v1alpha1.ReasonNotProbed:
	case ready.Reason == v1alpha1.ReasonSharedCauseSuspected:
		ps.event(ctx, corev1.EventTypeWarning, ready.Reason, "Probe", ready.Message)
	case meta.IsStatusConditionFalse(after.Status.Conditions, v1alpha1.ConditionHealthy):
		// Emit the Event even if the Proxy was already not Ready, because the first failure reason
		// may not be the lasting reason.
		ps.event(ctx, corev1.EventTypeWarning, "NotReady", "Probe", ready.Reason+": "+ready.Message)
	}
}

// emitProbeFailures emits a warning when a proxy's probes fail and it stays available only because
// real traffic succeeds. The Ready condition does not change in that case, so no other Event would
// show the problem.
func (ps *pass) emitProbeFailures(ctx context.Context, before, after *v1alpha1.Proxy) {
	old := meta.FindStatusCondition(before.Status.Conditions, v1alpha1.ConditionHealthy)
	now := meta.FindStatusCondition(after.Status.Conditions, v1alpha1.ConditionHealthy)
	if now != nil && now.Reason == v1alpha1.ReasonTrafficSucceeded && (old == nil || old.Reason != now.Reason) {
		ps.event(ctx, corev1.EventTypeWarning, now.Reason, "Probe", now.Message)
	}
}

// emitInstanceGone emits the InstanceGone Event if noteGone has prepared it, and reports whether it did.
func (ps *pass) emitInstanceGone(ctx context.Context, before *v1alpha1.Proxy, now *metav1.Condition) bool {
	if ps.goneNote == "" || now == nil {
		return false
	}

	note := ps.goneNote
	if now.Reason == v1alpha1.ReasonReplacing {
		note += "; " + now.Message
	}
	ps.metrics().InstanceLost(ps.handle.Name)
	ps.event(ctx, corev1.EventTypeWarning, "InstanceGone", "Reconcile", note)
	ps.goneNote = ""
	ps.r.memory.with(ps.key, func(e *proxyMemory) { e.goneReportedAttempt = before.Status.Instance.Attempt })
	return true
}

func (ps *pass) event(ctx context.Context, kind, reason, action, note string) {
	// The reference omits the resourceVersion. Otherwise the recorder would treat every Event as
	// new and never aggregate repeats.
	about := &v1alpha1.Proxy{Namespace: ps.p.Namespace, Name: ps.p.Name, UID: ps.p.UID}
	about.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
	ctrl.LoggerFrom(ctx).Info(note, "reason", reason)
	ps.r.Events.Eventf(about, nil, kind, reason, action, "%s", truncateMessage(note, maxNote))
}
