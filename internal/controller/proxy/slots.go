package proxy

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Two budgets limit concurrent replacements. Each has --max-replacing slots per provider and namespace.
//
// Replacing a running instance takes a rollout slot (status.replacingSince). The Proxy holds the
// slot until the new instance is healthy, so that a bad change stops after the first few Proxies.
//
// Replacing a dead instance takes a recovery slot (status.recoveringSince), so that a backend that stops
// all instances does not get them all deleted at once. The Proxy holds the slot only while the deletion
// and creation make progress, because a stuck Proxy must not keep the others from recovering.

func (ps *pass) scope() fleet.Scope {
	return fleet.Scope{Provider: ps.handle.Name, Namespace: ps.key.Namespace}
}

// takeRolloutSlot tries to take one of the limited slots for replacing a running instance, and
// reports whether the Proxy now holds one.
func (ps *pass) takeRolloutSlot() bool {
	return ps.take(&ps.r.rollouts, &ps.p.Status.ReplacingSince, func(c fleet.Count) []string { return c.Replacing })
}

// takeRecoverySlot tries to take one of the limited slots for replacing a dead instance, and reports
// whether the replacement may start. A Proxy that already holds a rollout slot needs no second slot.
func (ps *pass) takeRecoverySlot() bool {
	return ps.p.Status.ReplacingSince != nil ||
		ps.take(&ps.r.recoveries, &ps.p.Status.RecoveringSince, func(c fleet.Count) []string { return c.Recovering })
}

func (ps *pass) take(b *budget, since **metav1.MicroTime, shown func(fleet.Count) []string) bool {
	if *since != nil {
		return true
	}

	scope := ps.scope()
	limit := ps.r.MaxReplacing.Of(ps.r.Fleet.Count(scope).Recorded)
	holders, ok := b.take(ps.key, scope, limit, func() []string {
		return shown(ps.r.Fleet.Count(scope))
	}, ps.r.Clock.Now())
	if ps.holders = holders; ok {
		*since = new(ps.now())
	} else {
		ps.queuedFor = b
	}
	return ok
}

// waitingFor returns a suffix for an Event that names the Proxies whose replacements this Proxy is
// queued behind. The condition does not name them, because the status would have to be written
// whenever they change.
func (ps *pass) waitingFor() string {
	const shown = 3
	switch n := len(ps.holders); {
	case n == 0:
		return ""
	case n > shown:
		return fmt.Sprintf("; waiting for the Proxies %s and %d more", strings.Join(ps.holders[:shown], ", "), n-shown)
	case n > 1:
		return "; waiting for the Proxies " + strings.Join(ps.holders, ", ")
	}
	return "; waiting for the Proxy " + ps.holders[0]
}

// returnRolloutSlot frees the Proxy's rollout slot when a replacement is canceled. A slot that was
// taken before the current instance was requested is kept: it belongs to the earlier replacement
// that created this instance, which has not become healthy yet.
func (ps *pass) returnRolloutSlot() {
	if st := &ps.p.Status; !st.ReplacingSince.Before(&st.Instance.RequestedAt) {
		st.ReplacingSince = nil
	}
}

// returnIdleRecoverySlot frees the Proxy's slot for replacing a dead instance, unless the deletion
// or creation is making progress.
func (ps *pass) returnIdleRecoverySlot() {
	st := &ps.p.Status
	if st.RecoveringSince == nil {
		return
	}

	c := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionProvisioned)
	underWay := c != nil && (c.Reason == v1alpha1.ReasonReplacing || c.Reason == v1alpha1.ReasonProvisioning)
	failed := !ps.noFailureRecorded() || isRemovalFailing(c) ||
		decide(ps.observed, false) == stepReportOnly && !busy(ps.err)
	if !underWay || failed || ps.earlyDeathWait() > 0 ||
		ps.r.Clock.Since(st.RecoveringSince.Time) > ps.r.Intervals.Provisioning {
		st.RecoveringSince = nil
	}
}

// releaseClaims drops the Proxy's in-memory claims on replacement slots that its stored status does
// not hold.
func (ps *pass) releaseClaims() {
	if ps.base.Status.ReplacingSince == nil {
		ps.r.rollouts.release(ps.key)
	}
	if ps.base.Status.RecoveringSince == nil {
		ps.r.recoveries.release(ps.key)
	}
}

// stillStopped reports whether the Proxy's dead instance is queued for replacement, is still dead
// in the last periodic list, and still cannot get a slot. The caller then skips the Get, which
// saves thousands of calls when a backend has stopped all instances.
func (ps *pass) stillStopped() bool {
	ref, ok := ps.ref()
	if st := ps.p.Status; !ok || !ps.r.memory.queuedForRecovery(ps.key, ref.Attempt) ||
		st.ReplacingSince != nil || st.DrainingSince != nil {
		return false
	}
	if count := ps.r.Fleet.Count(ps.scope()); len(count.Recovering) < ps.r.MaxReplacing.Of(count.Recorded) {
		return false
	}

	inst, ok := ps.r.Observations.Seen(ps.p.Spec.Provider, ref.UID, ref.ID)
	dead := inst.State == provider.StateStopped ||
		inst.State == provider.StateTerminated || inst.State == provider.StateFailed
	return ok && dead && !inst.OnlyLeftovers && inst.Marks.Attempt == ref.Attempt
}
