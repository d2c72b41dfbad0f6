package proxy

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// slotPoll is how often a Proxy that is queued for replacement checks for a free slot if
	// nothing else triggers a reconcile.
	slotPoll = 15 * time.Second
	// waitingMessage is constant while a Proxy is queued. With a changing message, rotating a
	// Secret that a thousand Proxies share would cause a thousand status writes a minute.
	waitingMessage     = "replacement is queued because this provider has reached its --max-replacing limit in the namespace; a slot is freed when another replacement becomes healthy"
	waitingDeadMessage = "replacement is queued because this provider is already recreating --max-replacing dead instances in the namespace"
	// noReplacementMessage is followed by the provider's error.
	noReplacementMessage = "the current instance keeps serving because a replacement cannot be created: "
)

// replace replaces a running instance that has drifted from the spec or has been Unhealthy for too
// long. The old instance keeps serving until the provider has validated the new instance's plan and
// the limit on concurrent replacements allows it.
func (ps *pass) replace(ctx context.Context) outcome {
	ps.publishAddress()
	if ps.blocked != nil {
		ps.cancelReplacement()
		return ps.keepServing(ps.blocked.reason+": "+ps.blocked.message, ps.steady)
	}
	if ps.observed == observedDrifted && ps.usesStaleSecrets() {
		ps.cancelReplacement()
		return ps.keepServing(staleSecretsMessage, ps.nextSlotPoll)
	}
	if ps.observed == observedDrifted && ps.p.Status.DrainingSince == nil && ps.p.PoolRef() != nil {
		// Leave the replacement to the Proxy's pool. The pool waits for a new Proxy to be Ready
		// before it deletes this Proxy, which an in-place replacement cannot do.
		return ps.serveAs(v1alpha1.ReasonOutdated,
			"the instance keeps serving until its pool replaces it, because "+ps.replacementReason(), ps.steady)
	}

	// Validate the plan during the drain too, because the spec may have changed again to something
	// that cannot be created.
	_, err := ps.plan(ctx)
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}

	if err != nil {
		ps.cancelReplacement()
		f := ps.failureOf(err)
		return ps.keepServing(noReplacementMessage+f.message, func() ctrl.Result { return ps.retryWithBackoff(f) })
	}

	ps.r.memory.resetFailures(ps.key)
	if ps.addressClearedForReplacement() {
		return ps.drainAndRemove(ctx)
	}

	if ps.p.Status.DrainingSince == nil {
		wasReplacement := ps.p.Status.ReplacingSince != nil
		if !ps.takeRolloutSlot() {
			return ps.keepServing(waitingMessage, ps.nextSlotPoll)
		}

		if ps.fromList {
			// The instance came from the cached list, which can be stale. Confirm its state with a
			// Get before draining it.
			ref, _ := ps.ref()
			ps.get(ctx, ref)
			if ps.detectDrift(); ps.observed != observedDrifted &&
				(ps.observed != observedRunning || !ps.unhealthyTooLong()) {
				ps.returnRolloutSlot()
				return ps.act(ctx)
			}
		}

		ps.p.Status.DrainingSince = new(ps.now())
		if ps.observed == observedRunning {
			// An instance that was itself a replacement and never became Healthy counts as an early
			// failure at any age, because the cause is then unlikely to be the instance.
			ps.noteDeath(wasReplacement)
		}
	}

	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDraining, ps.drainingMessage())
	return confirmThen(ps.drainAndRemove)
}

// drainAndRemove stops new leases on the instance, and deletes the instance once its leases have
// ended or the drain has timed out. status.drainingSince must already be written, so that the drain
// survives a restart.
func (ps *pass) drainAndRemove(context.Context) outcome {
	since := ps.p.Status.DrainingSince.Time
	if left := ps.drainLeft(since); left > 0 {
		if ps.addressClearedForReplacement() { // the instance rebooted during the drain, which cleared its address
			ps.clearAddress()
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDraining, ps.drainingMessage())
		}
		return ps.awaitLeases(since, left)
	}

	ps.clearAddress()
	ps.stageRemoving(v1alpha1.ReasonReplacing, "the instance is being deleted and recreated")
	if ps.observed == observedRunning {
		ps.withRemoval(func(r *removal) { r.unhealthy = true })
	}
	return ps.remove()
}

// addressClearedForReplacement reports whether the instance is being replaced and the stored status
// no longer has its address. The address is not published again during a slow deletion, because
// that would cost two status writes for each poll.
func (ps *pass) addressClearedForReplacement() bool {
	return ps.p.Status.DrainingSince != nil && ps.base.Status.IP == ""
}

func (ps *pass) drainingMessage() string {
	return "the instance will be replaced because " + ps.replacementReason() +
		"; waiting up to --drain-timeout for active leases to end"
}

// replacementReason explains, for a condition message, why the instance is being replaced.
func (ps *pass) replacementReason() string {
	if ps.replaceRequested() {
		return "the replace annotation changed"
	}
	if ps.observed == observedRunning {
		return "it was Unhealthy for longer than spec.replaceUnhealthyAfter"
	}
	return "the spec changed"
}

// keepServing keeps an instance in service although it should be replaced, and reports why in the
// Provisioned condition. Changed credentials are still delivered, because a leaked password must
// not stay valid for as long as a rollout is stuck. Only ps.blocked prevents that, as it prevents
// every update.
func (ps *pass) keepServing(why string, next func() ctrl.Result) outcome {
	return ps.serveAs(v1alpha1.ReasonUpdateBlocked, why, next)
}

func (ps *pass) serveAs(reason, why string, next func() ctrl.Result) outcome {
	if ps.blocked == nil && ps.handoverFailed() {
		why = meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned).Message
	}
	ps.setProvisioned(metav1.ConditionTrue, reason, why)
	failed := func(f failure) ctrl.Result {
		if f.backendDelay {
			return ps.retry(f, 0)
		}
		// Retry the credentials at a fixed interval. A backoff would also delay the replacement, which
		// would deliver them too. The delay from next can be hours if Plan is failing, so cap it.
		ps.requeueNoLaterThan(slotPoll)
		return next()
	}
	return reportThen(func(ctx context.Context) outcome {
		return ps.rotate(ctx, func(context.Context) outcome { return finish(next()) }, failed)
	})
}

// nextSlotPoll requeues a Proxy that is queued for replacement, to check again for a free slot.
func (ps *pass) nextSlotPoll() ctrl.Result { return ps.requeueJittered(slotPoll) }

// cancelReplacement stops a drain and allows leases on the instance again, for example because the
// spec change was reverted.
func (ps *pass) cancelReplacement() {
	if ps.p.Status.DrainingSince == nil {
		return
	}
	ps.p.Status.DrainingSince = nil
	ps.returnRolloutSlot()
	ps.withRemoval(func(r *removal) { r.failures, r.lastError, r.unhealthy = 0, "", false })
	ps.r.Leases.Readmit(ps.leaseKey())
}

// replaceDead replaces an instance that is no longer running. dead describes its state for the condition
// message. Although the instance serves no traffic, its replacement counts against a concurrency limit,
// so that a backend that stops all instances does not get them all deleted at once.
func (ps *pass) replaceDead(dead string) outcome {
	ps.clearAddress()
	if ps.blocked != nil {
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
		return report(ps.steady)
	}

	if ps.p.Status.DrainingSince == nil {
		if !ps.deathNoted() {
			ps.noteDeath(false)
		}

		// Wait out the backoff before deleting the instance. That way the Proxy holds no
		// replacement slot while it waits, and the user can still inspect the instance.
		if left := ps.earlyDeathWait(); left > 0 {
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing, earlyDeathMessage)
			return report(func() ctrl.Result { return ps.requeueJittered(left) })
		}

		if !ps.takeRecoverySlot() {
			ps.r.memory.setQueuedForRecovery(ps.key, ps.inst.Marks.Attempt)
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing,
				"the instance "+dead+"; "+waitingDeadMessage)
			return report(ps.nextSlotPoll)
		}
		ps.p.Status.DrainingSince = new(ps.now())
	}

	ps.stageRemoving(v1alpha1.ReasonReplacing,
		ps.withProviderMessage("the instance "+dead+"; it is being deleted and recreated"))
	return ps.remove()
}

// removeLeftovers deletes what remains of an instance that is already gone. It takes no slot, because
// the limit protects instances that could be inspected or started again. The loss counts as an early
// death in the same case as in noteVanished.
func (ps *pass) removeLeftovers() outcome {
	if meta.IsStatusConditionTrue(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned) {
		ps.noteDeath(false)
	}
	return ps.discard("was removed")
}
