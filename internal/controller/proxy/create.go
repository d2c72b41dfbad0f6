package proxy

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// createNext starts the next attempt to create an instance. The caller must have confirmed that no
// previous attempt left an instance.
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

// repeatCreate sends the recorded attempt's Create call again if this process has no result for it,
// for example after a restart. The call is repeated only once.
func (ps *pass) repeatCreate(ctx context.Context) outcome {
	if s, ok := instrument.As[provider.SingleSender](ps.handle.Provider); ok && s.SendsOnce() {
		// The first Create may have been accepted, and this backend would not recognize a second
		// Create as a duplicate.
		return ps.wait()
	}

	rec := ps.p.Status.Instance
	if ps.blocked != nil || ps.r.memory.createReturned(ps.key, rec.Attempt, rec.RequestedAt.Time) {
		return ps.wait()
	}
	if ps.r.Clock.Since(rec.RequestedAt.Time) > ps.repeatableFor() {
		return ps.wait()
	}
	return ps.create(ctx, rec.Attempt, ps.p.Status.ProviderID)
}

// repeatableFor returns for how long after its request a Create may be repeated. After a restart, even
// a very old attempt counts as not visible yet.
func (ps *pass) repeatableFor() time.Duration {
	if ps.noFailureRecorded() {
		return ps.r.Intervals.Provisioning
	}
	// A call that has just timed out may have been lost. Later, a repetition would bypass the backoff.
	return 2 * ps.r.CallTimeout
}

// create asks the provider to plan the instance's ID, writes {ID, attempt, requestedAt} to the
// status, and only then calls Create. recordedID is set when a Create is repeated. In that case
// create continues only if the planned ID is still recordedID.
func (ps *pass) create(ctx context.Context, attempt int64, recordedID string) outcome {
	if full := ps.checkMaxInstances(ctx); full != nil {
		return ps.failCreation(full)
	}
	if err := ps.ensureFinalizer(ctx); err != nil {
		return ps.finalizerFailed(err)
	}
	if showsRejection(ps.p) {
		// The rejection is over, and must not stay in the status while a busy backend delays the creation.
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning, "creation of the instance is queued")
		return reportThen(func(ctx context.Context) outcome { return ps.create(ctx, attempt, recordedID) })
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
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing,
			"the instance no longer exists; creation of a new one is queued")
		return ps.requeueBusy()
	} else if err != nil {
		return ps.unavailable(err)
	}

	st := &ps.p.Status
	st.ProviderID = id
	earlier := st.Instance
	st.Instance = &v1alpha1.InstanceRecord{
		Attempt:     attempt,
		RequestedAt: ps.now(),
		Certificate: ps.want.input.Certificate,
	}

	if recordedID == "" {
		ps.recordInstallation(nil)
	} else {
		// The first request may have come from another installation, and its instance may still appear.
		st.Instance.ObservedBy, st.Instance.OtherInstallation = earlier.ObservedBy, earlier.OtherInstallation
	}

	if st.Latch != nil {
		st.Latch.NextRetryTime = nil
	}
	if recordedID == "" {
		st.Replaced = ps.replaceValue()
		st.DrainingSince = nil
	}

	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning,
		fmt.Sprintf("requested a new instance from the provider (attempt %d)", attempt))
	return confirmThen(func(ctx context.Context) outcome { return ps.send(ctx, req, recordedID != "") })
}

// send calls the provider's Create for the attempt that has just been written to the status.
func (ps *pass) send(ctx context.Context, req provider.CreateRequest, repeated bool) outcome {
	ref, _ := ps.ref()
	ps.r.memory.requestFirstSeen(ps.key, ref, ps.r.Clock.Now()) // The window begins now, not at the first poll.
	left := ps.r.CallTimeout - ps.r.Clock.Since(ref.RequestedAt)
	cctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()

	err := ps.handle.Provider.Create(cctx, req, ref)
	ps.r.memory.setCreateReturned(ps.key, ref.Attempt, ref.RequestedAt)
	if provider.OtherInstallation(err) != "" {
		ps.recordInstallation(err)
	}
	if err != nil {
		return ps.failCreation(err)
	}

	// A repeated Create may have found an existing instance with older credentials, so only a first
	// Create counts as delivering them.
	if ps.creds != nil && !repeated {
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, ps.creds.Revision)
	}
	ps.observed = observedProvisioning
	return finish(ps.pollAfterCall(ps.r.Intervals.ProvisioningPoll))
}

// retryLater handles a creation that failed asynchronously and left no resources. It records the
// failure, and starts the next attempt after the backoff.
func (ps *pass) retryLater(ctx context.Context) outcome {
	if ps.noFailureRecorded() {
		ps.failedAsync = true
		return ps.failCreation(ps.inst.Err)
	}
	return ps.createNext(ctx)
}

// failCreation records a failed creation in the status, and requeues the Proxy after the backoff
// for the error's class.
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

// checkMaxInstances reserves a slot under the provider's maxInstances limit, or returns a quota
// error if all slots are taken. A Proxy that already has an attempt in its status keeps its slot.
func (ps *pass) checkMaxInstances(ctx context.Context) error {
	limit := int(ps.handle.MaxInstances)
	if limit == 0 || ps.p.Status.Instance != nil {
		return nil
	}

	var list v1alpha1.ProxyList
	if err := ps.r.Client.List(ctx, &list, client.MatchingFields{IndexProvider: ps.handle.Name},
		client.UnsafeDisableDeepCopy); err != nil {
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

	return quotaError(ps.handle.Name,
		fmt.Errorf("the provider has reached its limit of %d instances; raise maxInstances or delete another Proxy",
			limit))
}

// now returns the current time, truncated to the microseconds that the API server stores.
func (ps *pass) now() metav1.MicroTime {
	return metav1.NewMicroTime(ps.r.Clock.Now().Truncate(time.Microsecond))
}
