package proxy

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Each provider has two budgets of --max-replacing slots in each namespace.
//
// A running instance is replaced under a rollout slot (status.replacingSince). The Proxy holds it until the new instance is healthy,
// so that a bad change stops after the first few Proxies.
//
// A dead instance is replaced under a recovery slot (status.recoveringSince), so that a backend that stops everything does not get
// everything deleted at once. The Proxy holds it only while the deletion and creation make progress: one that is stuck must not
// keep the others dead.

func (ps *pass) scope() fleet.Scope {
	return fleet.Scope{Provider: ps.handle.Name, Namespace: ps.key.Namespace}
}

// takeRolloutSlot reports whether the Proxy holds a rollout slot, and takes one if it can.
func (ps *pass) takeRolloutSlot() bool {
	return ps.take(&ps.r.rollouts, &ps.p.Status.ReplacingSince, func(c fleet.Count) []string { return c.Replacing })
}

// takeRecoverySlot reports whether the Proxy may replace its dead instance, and takes a slot if it needs one and can.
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
	holders, ok := b.take(ps.key, scope, limit, func() []string { return shown(ps.r.Fleet.Count(scope)) }, ps.r.Clock.Now())
	if ps.holders = holders; ok {
		*since = ptr.To(ps.now())
	} else {
		ps.queuedFor = b
	}
	return ok
}

// waitingFor continues an Event with the Proxies that block this one. The condition does not name them, because it would have to
// be written again whenever they change.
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

// returnRolloutSlot gives the slot back when a replacement is called off. A slot that is older than the instance stays: it belongs
// to the replacement that created the instance, and that one has not become healthy.
func (ps *pass) returnRolloutSlot() {
	if st := &ps.p.Status; !st.ReplacingSince.Before(&st.Instance.RequestedAt) {
		st.ReplacingSince = nil
	}
}

// returnIdleRecoverySlot gives the slot back unless the staged status describes a deletion or creation that makes progress.
func (ps *pass) returnIdleRecoverySlot() {
	st := &ps.p.Status
	if st.RecoveringSince == nil {
		return
	}
	c := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionProvisioned)
	underWay := c != nil && (c.Reason == v1alpha1.ReasonReplacing || c.Reason == v1alpha1.ReasonProvisioning)
	failed := !ps.noFailureRecorded() || isRemovalFailing(c) || decide(ps.observed, false) == stepReportOnly && !busy(ps.err)
	if !underWay || failed || ps.earlyDeathWait() > 0 || ps.r.Clock.Since(st.RecoveringSince.Time) > ps.r.Intervals.Provisioning {
		st.RecoveringSince = nil
	}
}

// releaseClaims ends the claims on slots that the stored status does not hold.
func (ps *pass) releaseClaims() {
	if ps.base.Status.ReplacingSince == nil {
		ps.r.rollouts.release(ps.key)
	}
	if ps.base.Status.RecoveringSince == nil {
		ps.r.recoveries.release(ps.key)
	}
}

// stillStopped reports whether this is a dead instance that is queued, that the last list still shows as dead, and that would stay
// queued. Asking the backend each time would be thousands of calls when it has stopped everything.
func (ps *pass) stillStopped() bool {
	ref, ok := ps.ref()
	if st := ps.p.Status; !ok || !ps.r.memory.queuedForRecovery(ps.key, ref.Attempt) || st.ReplacingSince != nil || st.DrainingSince != nil {
		return false
	}
	if count := ps.r.Fleet.Count(ps.scope()); len(count.Recovering) < ps.r.MaxReplacing.Of(count.Recorded) {
		return false
	}
	inst, ok := ps.r.Observations.Seen(ps.p.Spec.Provider, ref.UID, ref.ID)
	dead := inst.State == provider.StateStopped || inst.State == provider.StateTerminated || inst.State == provider.StateFailed
	return ok && dead && inst.Marks.Attempt == ref.Attempt
}
