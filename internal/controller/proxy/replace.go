package proxy

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// slotPoll is how often a queued Proxy asks for a slot without being woken.
	slotPoll = 15 * time.Second
	// waitingMessage never changes while a Proxy waits, or a rotated Secret shared by a thousand would be a thousand
	// writes a minute.
	waitingMessage     = "replacement is queued because this provider has reached its --max-replacing limit in the namespace; a slot is freed when another replacement becomes healthy"
	waitingDeadMessage = "replacement is queued because this provider is already recreating --max-replacing dead instances in the namespace"
)

// replace exchanges a running instance that is not as desired. Until a new one can be made and it is its turn, the old one
// keeps serving.
func (ps *pass) replace(ctx context.Context) outcome {
	ps.publishAddress()
	if ps.blocked != nil {
		ps.cancelReplacement()
		return ps.keepServing(ps.blocked.reason+": "+ps.blocked.message, ps.steady)
	}
	if ps.observed == observedDrifted && ps.p.Status.DrainingSince == nil && ps.p.PoolRef() != nil {
		// The pool has a new member Ready before it deletes this one, which a replacement in place cannot do.
		return ps.serveAs(v1alpha1.ReasonOutdated, "the instance keeps serving until its pool replaces it, because "+ps.replacementReason(), ps.steady)
	}
	// Also while it drains: the spec may have changed again, to what cannot be made.
	_, err := ps.plan(ctx)
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}
	if err != nil {
		ps.cancelReplacement()
		f := ps.failureOf(err)
		return ps.keepServing("the current instance keeps serving because a replacement cannot be created: "+f.message, func() ctrl.Result { return ps.retryWithBackoff(f) })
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
			// Whoever acts must have seen the instance itself.
			ref, _ := ps.ref()
			ps.get(ctx, ref)
			if ps.detectDrift(); ps.observed != observedDrifted && (ps.observed != observedRunning || !ps.unhealthyTooLong()) {
				ps.returnRolloutSlot()
				return ps.act(ctx)
			}
		}
		ps.p.Status.DrainingSince = ptr.To(ps.now())
		if ps.observed == observedRunning {
			ps.noteUnhealthyReplacement(wasReplacement)
		}
	}
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonDraining, ps.drainingMessage())
	return confirmThen(ps.drainAndRemove)
}

// drainAndRemove removes an instance whose withdrawal is on record, so that a restart cannot forget it, once its leases have ended;
// from here on nothing new is granted.
func (ps *pass) drainAndRemove(context.Context) outcome {
	since := ps.p.Status.DrainingSince.Time
	if left := ps.drainLeft(since); left > 0 {
		if ps.addressClearedForReplacement() { // it booted again meanwhile, and lost its address by that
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

// addressClearedForReplacement reports whether it is on record that the instance is being replaced and has no address any more. It does not get
// it back for a removal that takes long: that would be two writes for each look.
func (ps *pass) addressClearedForReplacement() bool {
	return ps.p.Status.DrainingSince != nil && ps.base.Status.IP == ""
}

func (ps *pass) drainingMessage() string {
	return "the instance will be replaced because " + ps.replacementReason() + "; waiting up to --drain-timeout for active leases to end"
}

// replacementReason says what a replacement is for.
func (ps *pass) replacementReason() string {
	if ps.replaceRequested() {
		return "the replace annotation changed"
	}
	if ps.observed == observedRunning {
		return "it was Unhealthy for longer than spec.replaceUnhealthyAfter"
	}
	return "the spec changed"
}

// keepServing leaves the instance in place and says why. Changed credentials reach it all the same: a password that has leaked must
// not last for as long as a roll-out is stuck. Only ps.blocked holds them back, as it does every update.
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
		// No backoff, which would put off the replacement that brings them, too; nor that of a Plan that fails, which is hours.
		ps.requeueNoLaterThan(slotPoll)
		return next()
	}
	return reportThen(func(ctx context.Context) outcome {
		return ps.rotate(ctx, func(context.Context) outcome { return finish(next()) }, failed)
	})
}

// nextSlotPoll asks for another pass when a place may have become free.
func (ps *pass) nextSlotPoll() ctrl.Result { return ps.requeueJittered(slotPoll) }

// cancelReplacement takes a withdrawal back when the instance turns out to be as desired: the spec was changed back.
func (ps *pass) cancelReplacement() {
	if ps.p.Status.DrainingSince == nil {
		return
	}
	ps.p.Status.DrainingSince = nil
	ps.returnRolloutSlot()
	ps.withRemoval(func(r *removal) { r.failures, r.lastError, r.unhealthy = 0, "", false })
	ps.r.Leases.Readmit(ps.leaseKey())
}

// replaceDead exchanges an instance that does not run any more, for the reason that dead names. It serves nobody, yet it takes its turn like the others: a backend that
// stops everything must not empty the fleet.
func (ps *pass) replaceDead(dead string) outcome {
	ps.clearAddress()
	if ps.blocked != nil {
		ps.setProvisioned(metav1.ConditionFalse, ps.blocked.reason, ps.blocked.message)
		return report(ps.steady)
	}
	if ps.p.Status.DrainingSince == nil {
		if !ps.deathNoted() {
			ps.noteDeath(ps.inst.CreatedAt)
		}
		// The backoff comes before the deletion. It then needs no slot, and the instance can still be inspected.
		if left := ps.earlyDeathWait(); left > 0 {
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing, earlyDeathMessage)
			return report(func() ctrl.Result { return ps.requeueJittered(left) })
		}
		if !ps.takeRecoverySlot() {
			ps.r.memory.setQueuedForRecovery(ps.key, ps.inst.Marks.Attempt)
			ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonReplacing, "the instance "+dead+"; "+waitingDeadMessage)
			return report(ps.nextSlotPoll)
		}
		ps.p.Status.DrainingSince = ptr.To(ps.now())
	}
	ps.stageRemoving(v1alpha1.ReasonReplacing, ps.withProviderMessage("the instance "+dead+"; it is being deleted and recreated"))
	return ps.remove()
}
