package proxy

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
)

// ensureFinalizer adds the finalizer if the Proxy lacks it.
func (ps *pass) ensureFinalizer(ctx context.Context) error {
	if controllerutil.ContainsFinalizer(ps.base, v1alpha1.FinalizerInstance) {
		return nil
	}
	return ps.patchMeta(ctx, "adding the finalizer", func(p *v1alpha1.Proxy) {
		controllerutil.AddFinalizer(p, v1alpha1.FinalizerInstance)
	})
}

// removeFinalizer lets the API server remove the deleted Proxy.
func (ps *pass) removeFinalizer(ctx context.Context) outcome {
	err := ps.patchMeta(ctx, "removing the finalizer", func(p *v1alpha1.Proxy) {
		controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerInstance)
	})
	if err != nil {
		return ps.finalizerFailed(err)
	}
	ps.r.forget(ps.key)
	return finish(ctrl.Result{})
}

// finalizerFailed ends the reconcile with err, so that the queue retries it with a backoff. If the API
// server has rejected the write, the status says so first. That usually works, because admission rules
// and permissions treat the status as a separate resource.
func (ps *pass) finalizerFailed(err error) outcome {
	why := rejection.Message(err)
	if why == "" {
		return abort(err)
	}
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonWriteRejected, why)
	return reportThen(func(context.Context) outcome { return abort(err) })
}

// showsRejection reports whether p's status says that its finalizer could not be written.
func showsRejection(p *v1alpha1.Proxy) bool {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	return c != nil && c.Reason == v1alpha1.ReasonWriteRejected
}
