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

// deletion removes the instance and then the finalizer.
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
		if ps.p.DeletionTimestamp.IsZero() { // the Proxy is gone, and this is a new one of the same name
			return ctrl.Result{}, conflict(ps.key.Name, "the cache is behind")
		}
	}
	if ps.resolveProvider(); ps.configured {
		ctx = ps.discreetToo(ctx)
	}
	return ps.commit(ctx, ps.tearDown(ctx))
}

// tearDown decides the next step towards a Proxy without an instance.
func (ps *pass) tearDown(ctx context.Context) outcome {
	ps.p.Status.ReplacingSince = nil // what is deleted is not replaced any more
	if !ps.configured {
		if ps.p.Status.Instance == nil {
			return ps.removeFinalizer(ctx)
		}
		ps.provisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message+". The Proxy cannot be deleted until then, because its instance may still exist")
		return report(func() ctrl.Result { return ps.again(deletionRetryLimit) })
	}
	if o, ok := ps.stillDraining(); ok {
		return o
	}
	if ps.observe(ctx); busy(ps.err) {
		ps.announceDeletion()
		return ps.queue()
	}
	if since := ps.p.DeletionTimestamp.Time; ps.seen == sightRunning || ps.seen == sightDrifted {
		if left := ps.drainLeft(since); left > 0 {
			ps.provisioned(metav1.ConditionFalse, v1alpha1.ReasonDraining, "the Proxy is being deleted and accepts no new leases; waiting up to --drain-timeout for active leases to end")
			return ps.awaitLeases(since, left)
		}
	}
	ps.withdraw()
	todo := decide(ps.seen, true)
	if todo == stepHold {
		return ps.cannotRemove(ps.err)
	}
	// Something on its way that cannot be seen cannot be deleted either.
	removable := todo == stepDelete && ps.inst.Identity != ""
	if removable {
		ps.removing(v1alpha1.ReasonDeleting, removingMessage)
	} else {
		ps.provisioned(metav1.ConditionFalse, v1alpha1.ReasonDeleting, removingMessage)
	}
	if todo == stepRelease {
		return outcome{effect: ps.release}
	}
	return reportThen(func(ctx context.Context) outcome {
		if removable {
			if left := ps.putOff(); left > 0 {
				return finish(ps.within(left))
			}
			if err := ps.delete(ctx, *ps.inst); err != nil {
				return ps.notRemoved(v1alpha1.ReasonDeleting, err)
			}
			ps.accepted()
		}
		return finish(ps.poll(ps.r.Intervals.DeletionPoll))
	})
}

// announceDeletion takes the Proxy off the offer at once, however long its backend is not to be asked.
func (ps *pass) announceDeletion() {
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c != nil && (c.Reason == v1alpha1.ReasonDeleting || c.Reason == v1alpha1.ReasonDraining) {
		return
	}
	ps.r.Leases.Withdraw(ps.leaseKey())
	ps.provisioned(metav1.ConditionFalse, v1alpha1.ReasonDeleting, "the Proxy is being deleted; removal of its instance is queued")
}

// release removes the finalizer once a live list shows nothing of this Proxy either; what it shows is deleted first.
// Scopes that could not be read do not hold the release: the collector covers them. A clone does not either.
func (ps *pass) release(ctx context.Context) outcome {
	listed, wait, err := ps.remaining(ctx)
	if err != nil {
		return ps.cannotRemove(err)
	}
	if wait > 0 {
		return report(func() ctrl.Result { return after(wait) })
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
		if wait := ps.putOff(); wait > 0 {
			ps.removing(v1alpha1.ReasonDeleting, removingMessage)
			return report(func() ctrl.Result { return ps.within(wait) })
		}
		if err := ps.delete(ctx, inst); err != nil {
			return ps.notRemoved(v1alpha1.ReasonDeleting, err)
		}
		ps.accepted()
	}
	if left == 0 {
		return ps.removeFinalizer(ctx)
	}
	return report(func() ctrl.Result { return ps.poll(ps.r.Intervals.DeletionPoll) })
}

// skipCleanup releases the object on the user's word and says what is left behind.
func (ps *pass) skipCleanup(ctx context.Context) outcome {
	left := "cleanup was skipped because of the skip-cleanup annotation; the Proxy had no instance"
	if ps.p.Status.Instance != nil {
		left = fmt.Sprintf("cleanup was skipped because of the skip-cleanup annotation; instance %s (attempt %d) was not deleted and may still exist", ps.p.Status.ProviderID, ps.p.Status.Instance.Attempt)
	}
	o := ps.removeFinalizer(ctx)
	if o.err == nil {
		ps.event(ctx, corev1.EventTypeWarning, "CleanupSkipped", "Delete", left)
	}
	return o
}

func (ps *pass) removeFinalizer(ctx context.Context) outcome {
	err := ps.patchMeta(ctx, func(p *v1alpha1.Proxy) { controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerInstance) })
	if err != nil {
		return abort(err)
	}
	ps.r.forget(ps.key)
	return finish(ctrl.Result{})
}
