package proxy

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// managed reconciles a Managed Proxy that is not being deleted.
func (ps *pass) managed(ctx context.Context) (ctrl.Result, error) {
	if ps.p.Status.Instance == nil && !ps.staleReadIsSafe() {
		// A status without an instance leads to a creation, so confirm it with the API server
		// instead of trusting the cache.
		if err := ps.refresh(ctx); err != nil {
			return ctrl.Result{}, err
		}
		if !ps.p.DeletionTimestamp.IsZero() || ps.p.Status.Instance != nil {
			return ctrl.Result{}, conflict(ps.key.Name, "the cache is behind")
		}
	}

	var rejected error
	if ps.p.Status.Instance != nil {
		// An update that replaces the whole object, as kubectl replace does, drops the finalizer
		// but keeps the status. This comes first, because any later step can end the reconcile.
		if err := ps.ensureFinalizer(ctx); rejection.Message(err) != "" {
			rejected = err
		} else if err != nil {
			return ctrl.Result{}, err
		}
	}

	if err := ps.resolve(ctx); err != nil {
		return ctrl.Result{}, err
	}
	ctx = ps.redactSecrets(ctx)
	if rejected == nil {
		return ps.commit(ctx, ps.observeAndAct(ctx))
	}

	// Without the finalizer, a new instance could outlive the Proxy. The existing one is still observed,
	// and the error makes the queue retry.
	ps.blocked = cmp.Or(ps.blocked, &blocked{v1alpha1.ReasonWriteRejected, rejection.Message(rejected)})
	_, err := ps.commit(ctx, ps.observeAndAct(ctx))
	return ctrl.Result{}, cmp.Or(err, rejected)
}

// observeAndAct observes the instance and chooses the next step. It skips the observation if the
// provider is not configured, or if the Proxy is still just waiting for a replacement slot or for
// leases to end.
func (ps *pass) observeAndAct(ctx context.Context) outcome {
	if wait := ps.waitForOwner(); wait > 0 {
		return finish(requeueAfter(wait))
	}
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
	if wait := ps.waitForOwner(); wait > 0 {
		return finish(requeueAfter(wait))
	}
	return ps.act(ctx)
}

// staleReadIsSafe reports whether a stale cached Proxy without an instance can do no harm. That is
// the case if the Proxy has no finalizer, because adding the finalizer precedes any creation and
// fails on a stale object, and if the Proxy has no reservation under maxInstances that the
// reconcile would wrongly give up.
func (ps *pass) staleReadIsSafe() (yes bool) {
	ps.r.memory.with(ps.key, func(e *proxyMemory) { yes = e.reservedProvider == "" })
	return yes && !controllerutil.ContainsFinalizer(ps.p, v1alpha1.FinalizerInstance)
}

// act performs the step that the state table prescribes for the observed state of the instance.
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
		if ps.inst.OnlyLeftovers {
			return ps.removeLeftovers()
		}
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
		// The table never removes the finalizer of a Proxy that is not being deleted. Changing
		// nothing is the safe fallback.
	}
	return ps.reportOnly()
}

// unmanaged reports in the status that the Proxy's provider is not configured, and leaves the
// instance alone.
func (ps *pass) unmanaged() outcome {
	ps.keepProvisioned(ps.blocked.reason, "the instance is unmanaged: "+ps.blocked.message)
	if ps.p.Status.Instance == nil {
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
	}
	return report(ps.steady)
}

// publishRunning writes the address of a running instance to the status. It then delivers changed
// credentials and deletes duplicates.
func (ps *pass) publishRunning() outcome {
	ps.publishAddress()
	ps.cancelReplacement()
	if ps.blocked != nil {
		ps.setProvisioned(metav1.ConditionTrue, v1alpha1.ReasonUpdateBlocked, ps.blocked.reason+": "+ps.blocked.message)
	} else if !ps.handoverFailed() {
		// Use a fixed message. The provider's own message could change on every poll, and other
		// fields describe a running instance.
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
		// Refresh the certificate, because a status that was restored from a backup can hold the
		// certificate of an earlier instance.
		st.Instance.Certificate = ps.want.input.Certificate
	}

	st.Scheme = ""
	if st.Instance.Certificate != "" {
		st.Scheme = proxyspec.HTTPS
	}
}

// overdue reports whether an instance that exists at the backend has exceeded the provisioning
// timeout. The time counts from the creation request or, if the instance has run before, from when
// it was last known to be running.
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
	} else {
		// The clock may have jumped forward during a restart, so this process allows a third of the
		// timeout itself. With all of it, an operator that keeps restarting would never give up.
		now := ps.r.Clock.Now()
		if now.Sub(ps.r.memory.requestFirstSeen(ps.key, ref, now)) < ps.r.Intervals.Provisioning/3 {
			return false
		}
	}
	return ps.r.Clock.Since(since) > ps.r.Intervals.Provisioning
}

// giveUp replaces an instance that failed or did not start in time. An instance that never ran is
// deleted immediately. An instance that has run is subject to the same concurrency limit as stopped
// instances, because a backend may reboot or evict all instances at once.
func (ps *pass) giveUp(why string) outcome {
	if ps.p.Status.Instance.Ran {
		return ps.replaceDead(why)
	}
	return ps.discard(why)
}

// wait reports the progress of an instance that is being created or deleted, and schedules the next
// poll.
func (ps *pass) wait() outcome {
	ps.clearAddress()
	reason := v1alpha1.ReasonProvisioning
	if ps.observed == observedDeleting || ps.p.Status.DrainingSince != nil {
		reason = v1alpha1.ReasonReplacing
	}

	switch {
	case ps.noFailureRecorded() ||
		ps.observed != observedNotVisible && (ps.observed != observedDeleting || ps.p.Status.Instance.Ran):
		ps.setProvisioned(metav1.ConditionFalse, reason, ps.withProviderMessage(ps.observed.progressMessage()))
	case ps.observed == observedNotVisible && ps.blocked == nil && ps.inputsChanged():
		ps.endCreationBackoff()
	// Keep the recorded creation failure. It is more useful than saying that the instance is not
	// visible or is being cleaned up.
	default:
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
	if left, waiting := ps.creationBackoffLeft(); waiting &&
		ps.observed == observedNotVisible && left > next.RequeueAfter {
		// The creation failed and no instance has appeared. Polling before the retry is due would
		// only add load to a backend that may have asked for a pause. If an instance does appear,
		// the periodic list of instances will show it.
		next = requeueAfter(left)
	}
	return next
}

// reportOnly leaves the instance alone, and explains the unknown state or the error in the
// Provisioned condition.
func (ps *pass) reportOnly() outcome {
	switch ps.observed {
	case observedUnknown:
		ps.keepProvisioned(v1alpha1.ReasonProvisioning,
			ps.withProviderMessage("the instance is in a state that the operator does not recognize, so the operator is not changing it"))
		return report(func() ctrl.Result { return ps.poll(ps.r.Intervals.ProvisioningPoll) })
	default:
		f := ps.failureOf(ps.err)
		if ps.observed == observedConflict || ps.observed == observedConflictUnconfirmed {
			// A foreign instance now has this ID and may have the old address too, so the address
			// must not be leased any more.
			ps.clearAddress()
			ps.setProvisioned(metav1.ConditionFalse, f.reason, f.message)
		} else {
			ps.keepProvisioned(f.reason, f.message)
		}
		return report(func() ctrl.Result { return ps.retryWithBackoff(f) })
	}
}

// discard deletes an instance that never served traffic or is already gone, so that a new attempt
// can replace it.
func (ps *pass) discard(why string) outcome {
	ps.clearAddress()
	if ps.blocked != nil {
		// A new instance cannot be created right now. Deleting the old instance would only destroy
		// evidence of why it failed.
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
		return report(ps.steady)
	}

	switch {
	case ps.observed != observedFailedWithResources:
		ps.stageRemoving(v1alpha1.ReasonReplacing,
			ps.withProviderMessage("the instance "+why)+"; it is being deleted and recreated")
	case ps.noFailureRecorded():
		ps.failedAsync = true
		ps.recordFailure(ps.inst.Err)
	} // otherwise the status already records the failure
	return ps.remove()
}

// adopt updates the status to match an instance from a newer attempt than the status records, as after a
// restore from backup. It rereads the Proxy first, because a stale cache would look the same.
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
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning,
		fmt.Sprintf("found an instance that is newer than the status, for example after a restore from backup; adopting it as attempt %d", found))
	return outcome{
		write:   writeConfirmed,
		requeue: func() ctrl.Result { return ps.poll(ps.r.Intervals.ProvisioningPoll) },
	}
}

// clearAddress removes the instance's address from the status, so that clients are no longer sent to it.
func (ps *pass) clearAddress() {
	st := &ps.p.Status
	st.IP, st.Port, st.ExitAddress, st.ExitObserved = "", 0, "", false
	st.ObservedCountry = ""
	st.Scheme = ""
}

// withProviderMessage appends the provider's message about the instance, if any, to what.
func (ps *pass) withProviderMessage(what string) string {
	if ps.inst != nil && ps.inst.Message != "" {
		return what + ": " + ps.inst.Message
	}
	return what
}
