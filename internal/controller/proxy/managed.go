package proxy

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

// managed is the pass over a living Managed Proxy.
func (ps *pass) managed(ctx context.Context) (ctrl.Result, error) {
	if ps.p.Status.Instance == nil && !ps.staleReadIsSafe() {
		// "No attempt" decides between creating and not, so it must not come from a cache.
		if err := ps.refresh(ctx); err != nil {
			return ctrl.Result{}, err
		}
		if !ps.p.DeletionTimestamp.IsZero() || ps.p.Status.Instance != nil {
			return ctrl.Result{}, conflict(ps.key.Name, "the cache is behind")
		}
	}
	if err := ps.resolve(ctx); err != nil {
		return ctrl.Result{}, err
	}
	ctx = ps.redactSecrets(ctx)
	return ps.commit(ctx, ps.observeAndAct(ctx))
}

// observeAndAct observes the instance, unless that is pointless, and decides.
func (ps *pass) observeAndAct(ctx context.Context) outcome {
	if !ps.configured {
		return ps.unmanaged()
	}
	if ps.stillStopped() {
		ps.queuedFor = &ps.r.recoveries
		return report(ps.nextSlotPoll)
	}
	if o, ok := ps.stillDraining(); ok {
		return o
	}
	ps.observe(ctx)
	return ps.act(ctx)
}

// staleReadIsSafe reports whether an old object from the cache can do no harm: the finalizer has to be written before any act, which
// goes through only for the newest object, and there is no place under maxInstances that the pass would give back.
func (ps *pass) staleReadIsSafe() (yes bool) {
	ps.r.memory.with(ps.key, func(e *proxyMemory) { yes = e.reservedProvider == "" })
	return yes && !controllerutil.ContainsFinalizer(ps.p, v1alpha1.FinalizerInstance)
}

// act does what the table says about what was seen.
func (ps *pass) act(ctx context.Context) outcome {
	if busy(ps.err) {
		return ps.requeueBusy()
	}
	switch decide(ps.observed, false) {
	case stepPublish:
		if ps.removingAsUnhealthy() {
			return ps.commitInSpan(spanReplace, ps.replace)
		}
		if ps.publishAddress(); ps.unhealthyTooLong() {
			return ps.commitInSpan(spanReplace, ps.replace)
		}
		if ps.sharedCauseSuspected && ps.p.Status.DrainingSince != nil {
			return ps.pauseReplacement()
		}
		return ps.publishRunning()
	case stepReplace:
		return ps.commitInSpan(spanReplace, ps.replace)
	case stepReplaceDead:
		return ps.replaceDead("stopped")
	case stepPoll:
		if ps.overdue() {
			return ps.giveUp("did not start within " + ps.r.Intervals.Provisioning.String())
		}
		return ps.wait()
	case stepAwait:
		return ps.wait()
	case stepRepeatCreate:
		return ps.repeatCreate(ctx)
	case stepCreateNext:
		return ps.createNext(ctx)
	case stepRetryLater:
		return ps.retryLater(ctx)
	case stepGiveUp:
		return ps.giveUp("failed")
	case stepDelete:
		return ps.discard("belongs to an earlier attempt")
	case stepAdopt:
		return ps.adopt(ctx)
	case stepReportOnly, stepRemoveFinalizer:
		// The table releases no living Proxy; to hold it is the safe reading of anything else.
	}
	return ps.reportOnly()
}

// unmanaged leaves everything as it is while the provider entry is missing.
func (ps *pass) unmanaged() outcome {
	ps.keepProvisioned(ps.blocked.reason, "the instance is unmanaged: "+ps.blocked.message)
	if ps.p.Status.Instance == nil {
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
	}
	return report(ps.steady)
}

// publishRunning takes a running instance over into the status.
func (ps *pass) publishRunning() outcome {
	ps.publishAddress()
	ps.cancelReplacement()
	if ps.blocked != nil {
		ps.setProvisioned(metav1.ConditionTrue, v1alpha1.ReasonUpdateBlocked, ps.blocked.reason+": "+ps.blocked.message)
	} else if !ps.handoverFailed() {
		// The provider's own words would change with every poll; what matters about a running instance is elsewhere.
		message := runningMessage
		if ps.sharedCauseSuspected {
			message += sharedCauseMessage
		}
		ps.setProvisioned(metav1.ConditionTrue, v1alpha1.ReasonCreated, message)
	}
	return reportThen(func(ctx context.Context) outcome {
		if left, limited := ps.unhealthyTimeLeft(ps.p); limited && left > 0 {
			ps.requeueNoLaterThan(left)
		}
		return ps.rotate(ctx, ps.removeStrays, func(f failure) ctrl.Result { return ps.retry(f, ps.countFailure()) })
	})
}

func (ps *pass) publishAddress() {
	st := &ps.p.Status
	st.IP, st.Port = ps.inst.IP, ps.inst.Port
	if ps.inst.ExitAddress != fleet.ProviderExit(st) {
		st.ExitAddress, st.ExitObserved = ps.inst.ExitAddress, false
	}
	st.Latch = nil
	st.Instance.Ran = true
	if ps.want.known && provider.SameSpec(ps.inst.Marks.Spec, ps.want.input) {
		// A status that was restored from a backup can hold the certificate of an earlier instance.
		st.Instance.Certificate = ps.want.input.Certificate
	}
	st.Scheme = ""
	if st.Instance.Certificate != "" {
		st.Scheme = proxyspec.HTTPS
	}
}

// overdue reports whether a visible instance has not come up within the provisioning time-out: since it was requested or,
// if it ran before, since it was last known to run.
func (ps *pass) overdue() bool {
	ref, ok := ps.ref()
	if !ok || ps.observed != observedProvisioning || ps.inst.Identity == "" {
		return false
	}
	since := ref.RequestedAt
	if ps.p.Status.Instance.Ran {
		c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
		if c == nil || c.Status == metav1.ConditionTrue {
			return false
		}
		since = c.LastTransitionTime.Time
	}
	return ps.r.Clock.Since(since) > ps.r.Intervals.Provisioning
}

// giveUp ends an instance that does not get on. One that never ran is discarded; one that did takes its turn like those
// that stopped, for a backend may reboot or evict everything at once.
func (ps *pass) giveUp(why string) outcome {
	if ps.p.Status.Instance.Ran {
		return ps.replaceDead(why)
	}
	return ps.discard(why)
}

// wait polls an instance that is on its way up or down.
func (ps *pass) wait() outcome {
	ps.clearAddress()
	reason := v1alpha1.ReasonProvisioning
	if ps.observed == observedDeleting || ps.p.Status.DrainingSince != nil {
		reason = v1alpha1.ReasonReplacing
	}
	switch {
	case ps.noFailureRecorded() || ps.observed != observedNotVisible && (ps.observed != observedDeleting || ps.p.Status.Instance.Ran):
		ps.setProvisioned(metav1.ConditionFalse, reason, ps.withProviderMessage(ps.observed.progressMessage()))
	case ps.observed == observedNotVisible && ps.blocked == nil && ps.inputsChanged():
		ps.endCreationBackoff()
	default: // the failure on record says more than that there is nothing to be seen, or that its rest is being removed
		ps.clearRemovalFailure()
	}
	return report(ps.nextPoll)
}

// nextPoll schedules the next poll of an instance that is being created or deleted.
func (ps *pass) nextPoll() ctrl.Result {
	limit := ps.r.Intervals.ProvisioningPoll
	if ps.observed == observedDeleting {
		limit = ps.r.Intervals.DeletionPoll
	}
	next := ps.poll(limit)
	if left, waiting := ps.creationBackoffLeft(); waiting && ps.observed == observedNotVisible && left > next.RequeueAfter {
		// The creation failed and nothing came of it so far. Asking more often than it may be tried again would only
		// disturb a backend that has said to wait; should something come up after all, the list shows it.
		next = requeueAfter(left)
	}
	return next
}

// reportOnly touches nothing and says why.
func (ps *pass) reportOnly() outcome {
	switch ps.observed {
	case observedUnknown:
		ps.keepProvisioned(v1alpha1.ReasonProvisioning, ps.withProviderMessage("the instance is in a state that the operator does not recognize, so the operator is not changing it"))
		return report(func() ctrl.Result { return ps.poll(ps.r.Intervals.ProvisioningPoll) })
	default:
		f := ps.failureOf(ps.err)
		if ps.observed == observedConflict || ps.observed == observedConflictUnconfirmed {
			// Somebody else stands where the instance was, so the address is theirs: nothing is offered under it.
			ps.clearAddress()
			ps.setProvisioned(metav1.ConditionFalse, f.reason, f.message)
		} else {
			ps.keepProvisioned(f.reason, f.message)
		}
		return report(func() ctrl.Result { return ps.retryWithBackoff(f) })
	}
}

// discard deletes an instance that never served, for a new attempt to take its place.
func (ps *pass) discard(why string) outcome {
	ps.clearAddress()
	if ps.blocked != nil {
		// Without what a new instance needs, removing the old one would only lose what it may still tell.
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
		return report(ps.steady)
	}
	switch {
	case ps.observed != observedFailedWithResources:
		ps.stageRemoving(v1alpha1.ReasonReplacing, ps.withProviderMessage("the instance "+why)+"; it is being deleted and recreated")
	case ps.noFailureRecorded():
		ps.failedAsync = true
		ps.recordFailure(ps.inst.Err)
	} // else the failure is on record
	return ps.remove()
}

// adopt corrects a record that was restored from an older state.
func (ps *pass) adopt(ctx context.Context) outcome {
	found := ps.inst.Marks.Attempt
	if err := ps.refresh(ctx); err != nil {
		return abort(err)
	}
	rec := ps.p.Status.Instance
	if !ps.p.DeletionTimestamp.IsZero() || rec == nil || rec.Attempt >= found || ps.p.Status.ProviderID != ps.inst.ID {
		return abort(conflict(ps.key.Name, "the cache is behind"))
	}
	rec.Attempt, rec.RequestedAt, rec.Ran = found, ps.now(), false
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning, fmt.Sprintf("found an instance that is newer than the status, for example after a restore from backup; adopting it as attempt %d", found))
	return outcome{write: writeConfirmed, requeue: func() ctrl.Result { return ps.poll(ps.r.Intervals.ProvisioningPoll) }}
}

// clearAddress takes the address back: nothing may be offered under it any more.
func (ps *pass) clearAddress() {
	st := &ps.p.Status
	st.IP, st.Port, st.ExitAddress, st.ExitObserved = "", 0, "", false
	st.Scheme = ""
}

// withProviderMessage adds the provider's words to what.
func (ps *pass) withProviderMessage(what string) string {
	if ps.inst != nil && ps.inst.Message != "" {
		return what + ": " + ps.inst.Message
	}
	return what
}
