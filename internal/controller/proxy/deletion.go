package proxy

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const removingMessage = "the instance is being removed"

// deletion reconciles a Proxy that is being deleted: it removes the instance and then the finalizer.
func (ps *pass) deletion(ctx context.Context) (ctrl.Result, error) {
	if !controllerutil.ContainsFinalizer(ps.p, v1alpha1.FinalizerInstance) {
		return ctrl.Result{}, nil
	}
	if ps.p.Annotations[v1alpha1.AnnotationSkipCleanup] == v1alpha1.LabelValueTrue {
		return ps.commit(ctx, ps.skipCleanup(ctx))
	}

	if ps.p.Status.Instance == nil {
		if err := ps.refresh(ctx); err != nil {
			return ctrl.Result{}, err
		}
	}

	if ps.resolveProvider(); ps.configured {
		ctx = ps.resolveAndRedactSecrets(ctx)
	}
	return ps.commit(ctx, ps.tearDown(ctx))
}

// tearDown chooses the next step in draining and deleting the instance of a Proxy that is being deleted.
func (ps *pass) tearDown(ctx context.Context) outcome {
	if wait := ps.waitForOwner(); wait > 0 {
		return finish(requeueAfter(wait))
	}

	ps.p.Status.ReplacingSince = nil // a deleted Proxy no longer counts against the limit on concurrent replacements
	if !ps.configured {
		if ps.p.Status.Instance == nil {
			return ps.removeFinalizer(ctx)
		}
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason,
			ps.blocked.message+". The Proxy cannot be deleted until then, because its instance may still exist")
		return report(func() ctrl.Result { return ps.requeueJittered(deletionRetryLimit) })
	}

	if o, ok := ps.stillDraining(); ok {
		return o
	}
	if ps.observe(ctx); busy(ps.err) {
		ps.stageQueuedDeletion()
		return ps.requeueBusy()
	}
	if wait := ps.waitForOwner(); wait > 0 {
		return finish(requeueAfter(wait))
	}

	if mayServe(ps.observed, ps.p.Status.IP) {
		since := ps.r.ServerClock.Local(string(ps.p.UID), ps.p.DeletionTimestamp.Time, ps.r.Clock.Now())
		if left := ps.drainLeft(since); left > 0 {
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDraining,
				"the Proxy is being deleted and accepts no new leases; waiting up to --drain-timeout for active leases to end")
			return ps.awaitLeases(since, left)
		}
	}

	ps.clearAddress()
	todo := decide(ps.observed, true)
	if todo == stepReportOnly {
		if !ps.leftToKubernetes(ctx, ps.err) {
			return ps.lookupFailed(ps.err)
		}
		todo = stepRemoveFinalizer
	}

	// An instance that was requested but is not yet visible at the backend has no identity, so it
	// cannot be deleted yet.
	removable := todo == stepDelete && ps.inst.Identity != ""
	switch {
	case removable:
		ps.stageRemoving(v1alpha1.ReasonDeleting, removingMessage)
	case todo == stepRemoveFinalizer && showsRejection(ps.p):
		// The status keeps the rejection while the retry waits for a list, or each retry would write it twice.
	default:
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDeleting, removingMessage)
	}

	if todo == stepRemoveFinalizer {
		return outcome{effect: ps.finalize}
	}

	return reportThen(func(ctx context.Context) outcome {
		if removable {
			if left := ps.removalBackoffLeft(); left > 0 {
				return finish(ps.requeueWithin(left))
			}
			if err := ps.delete(ctx, *ps.inst); err != nil {
				return ps.deleteFailed(v1alpha1.ReasonDeleting, err)
			}
			ps.noteDeleteAccepted()
		}
		return finish(ps.poll(ps.r.Intervals.DeletionPoll))
	})
}

// mayServe reports whether an instance with that address in its status may still carry traffic. A
// failed lookup or an unknown state is no evidence that the instance has stopped.
func mayServe(observed observedState, address string) bool {
	if observed == observedError || observed == observedUnknown {
		return address != ""
	}
	return observed == observedRunning || observed == observedDrifted
}

// stageQueuedDeletion stops new leases and sets the reason Deleting immediately, even though the
// backend is busy and the instance cannot be deleted yet.
func (ps *pass) stageQueuedDeletion() {
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c != nil && (c.Reason == v1alpha1.ReasonDeleting || c.Reason == v1alpha1.ReasonDraining) ||
		showsRejection(ps.base) {
		return
	}
	ps.r.Leases.Withdraw(ps.leaseKey())
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDeleting,
		"the Proxy is being deleted; removal of its instance is queued")
}

// finalize removes the finalizer once a fresh list from the provider shows no instance of this
// Proxy. It first deletes any instances that the list does show. Zones or hosts that could not be
// listed do not block the finalizer, because the garbage collector covers them. A clone that a user
// made of the instance does not block it either.
func (ps *pass) finalize(ctx context.Context) outcome {
	listed, wait, err := ps.remaining(ctx)
	if ps.leftToKubernetes(ctx, err) {
		return ps.removeFinalizer(ctx) // no namespace can be listed, and unread scopes do not block the finalizer
	}
	if err != nil {
		return ps.lookupFailed(err)
	}
	if wait > 0 {
		return report(func() ctrl.Result { return requeueAfter(wait) })
	}

	left := 0
	for _, inst := range listed {
		if !ps.created(inst) {
			continue
		}

		left++
		if inst.State == provider.StateDeleting {
			continue
		}
		if wait := ps.removalBackoffLeft(); wait > 0 {
			ps.stageRemoving(v1alpha1.ReasonDeleting, removingMessage)
			return report(func() ctrl.Result { return ps.requeueWithin(wait) })
		}
		if err := ps.delete(ctx, inst); err != nil {
			return ps.deleteFailed(v1alpha1.ReasonDeleting, err)
		}
		ps.noteDeleteAccepted()
	}

	if left == 0 {
		return ps.removeFinalizer(ctx)
	}
	return report(func() ctrl.Result { return ps.poll(ps.r.Intervals.DeletionPoll) })
}

// skipCleanup removes the finalizer without deleting the instance, as the skip-cleanup annotation
// requests. It emits an Event that names the instance left behind.
func (ps *pass) skipCleanup(ctx context.Context) outcome {
	left := "cleanup was skipped because of the skip-cleanup annotation; the Proxy had no instance"
	if ps.p.Status.Instance != nil {
		left = fmt.Sprintf("cleanup was skipped because of the skip-cleanup annotation; instance %s (attempt %d) was not deleted and may still exist",
			ps.p.Status.ProviderID, ps.p.Status.Instance.Attempt)
	}

	o := ps.removeFinalizer(ctx)
	if removed := o.err == nil && o.effect == nil; removed {
		ps.event(ctx, corev1.EventTypeWarning, "CleanupSkipped", "Delete", left)
	}
	return o
}
