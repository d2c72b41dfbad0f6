package proxy

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// createNext opens the next attempt: the one before is proven absent.
func (ps *pass) createNext(ctx context.Context) outcome {
	attempt := int64(1)
	if rec := ps.p.Status.Instance; rec != nil {
		attempt = rec.Attempt + 1
	}
	ps.clearAddress()
	ps.noteGone()
	if ps.blocked != nil {
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
		return report(ps.steady)
	}
	if until, waiting := ps.creationBackoffLeft(); waiting {
		ps.clearRemovalFailure()
		return report(func() ctrl.Result { return requeueAfter(until) })
	}
	ps.noteVanished()
	if left := ps.earlyDeathWait(); left > 0 {
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing, earlyDeathMessage)
		return report(func() ctrl.Result { return ps.requeueJittered(left) })
	}
	return ps.create(ctx, attempt, "")
}

// repeatCreate repeats a creation whose answer this process never got, once.
func (ps *pass) repeatCreate(ctx context.Context) outcome {
	if s, ok := instrument.As[provider.SingleSender](ps.handle.Provider); ok && s.SendsOnce() {
		return ps.wait() // The first call may have been accepted, and the backend would not recognize the second.
	}
	rec := ps.p.Status.Instance
	if ps.blocked != nil || ps.r.memory.createReturned(ps.key, rec.Attempt, rec.RequestedAt.Time) {
		return ps.wait()
	}
	return ps.create(ctx, rec.Attempt, ps.p.Status.ProviderID)
}

// create plans, puts {ID, attempt, requestedAt} on record and then asks the backend. With a recordedID it goes on only
// if the plan still leads there.
func (ps *pass) create(ctx context.Context, attempt int64, recordedID string) outcome {
	if full := ps.checkMaxInstances(ctx); full != nil {
		return ps.failCreation(full)
	}
	if !controllerutil.ContainsFinalizer(ps.base, v1alpha1.FinalizerInstance) {
		err := ps.patchMeta(ctx, func(p *v1alpha1.Proxy) { controllerutil.AddFinalizer(p, v1alpha1.FinalizerInstance) })
		if err != nil {
			return abort(err)
		}
	}
	req := ps.request()
	id, err := ps.plan(ctx)
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}
	if instrument.IsShut(err) {
		return ps.unavailable(err)
	}
	if err != nil {
		return ps.failCreation(err)
	}
	if recordedID != "" && id != recordedID {
		return ps.wait()
	}
	if err := ps.reserve(ctx, id, attempt); busy(err) {
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing, "the instance no longer exists; creation of a new one is queued")
		return ps.requeueBusy()
	} else if err != nil {
		return ps.unavailable(err)
	}
	st := &ps.p.Status
	st.ProviderID = id
	st.Instance = &v1alpha1.InstanceRecord{Attempt: attempt, RequestedAt: ps.now(), Certificate: ps.want.input.Certificate}
	if st.Latch != nil {
		st.Latch.NextRetryTime = nil
	}
	if recordedID == "" {
		st.Replaced = ps.replaceValue()
		st.DrainingSince = nil
	}
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning, fmt.Sprintf("requested a new instance from the provider (attempt %d)", attempt))
	return confirmThen(func(ctx context.Context) outcome { return ps.send(ctx, req, recordedID != "") })
}

// send asks the backend for the attempt that the status now records.
func (ps *pass) send(ctx context.Context, req provider.CreateRequest, repeated bool) outcome {
	ref, _ := ps.ref()
	left := ps.r.CallTimeout - ps.r.Clock.Since(ref.RequestedAt)
	cctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	err := ps.handle.Provider.Create(cctx, req, ref)
	ps.r.memory.setCreateReturned(ps.key, ref.Attempt, ref.RequestedAt)
	if err != nil {
		return ps.failCreation(err)
	}
	if ps.creds != nil && !repeated { // a creation that is repeated may have found an instance with older ones
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, ps.creds.Revision)
	}
	ps.observed = observedProvisioning
	return finish(ps.pollAfterCall(ps.r.Intervals.ProvisioningPoll))
}

// retryLater waits out an asynchronous failure that left nothing behind.
func (ps *pass) retryLater(ctx context.Context) outcome {
	if ps.noFailureRecorded() {
		ps.failedAsync = true
		return ps.failCreation(ps.inst.Err)
	}
	return ps.createNext(ctx)
}

// failCreation puts a failed creation on record and waits as its class asks.
func (ps *pass) failCreation(err error) outcome {
	wait := ps.recordFailure(err)
	ps.clearAddress()
	return report(func() ctrl.Result { return requeueAfter(wait) })
}

func (ps *pass) plan(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()
	return ps.handle.Provider.Plan(ctx, ps.request())
}

// checkMaxInstances returns an error when the entry's maxInstances are all on record. An attempt on record keeps its place.
func (ps *pass) checkMaxInstances(ctx context.Context) error {
	limit := int(ps.handle.MaxInstances)
	if limit == 0 || ps.p.Status.Instance != nil {
		return nil
	}
	var list v1alpha1.ProxyList
	if err := ps.r.Client.List(ctx, &list, client.MatchingFields{IndexProvider: ps.handle.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	var recorded []types.NamespacedName
	for i := range list.Items {
		if list.Items[i].Status.Instance != nil {
			recorded = append(recorded, client.ObjectKeyFromObject(&list.Items[i]))
		}
	}
	if ps.r.memory.reserve(ps.key, ps.handle.Name, limit, recorded) {
		return nil
	}
	return quotaError(ps.handle.Name, fmt.Errorf("the provider has reached its limit of %d instances; raise maxInstances or delete another Proxy", limit))
}

// now is the present in the precision that the API stores.
func (ps *pass) now() metav1.MicroTime {
	return metav1.NewMicroTime(ps.r.Clock.Now().Truncate(time.Microsecond))
}
