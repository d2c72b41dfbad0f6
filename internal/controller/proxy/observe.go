package proxy

import (
	"context"
	"crypto/sha256"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// observe determines the state of the instance whose ID is in the status. It skips the Get call if
// the last periodic list showed the instance running exactly as the status describes it.
func (ps *pass) observe(ctx context.Context) {
	ref, ok := ps.ref()
	if !ok {
		ps.observed = observedNoAttempt
		return
	}

	if inst, ok := ps.r.Observations.Seen(ps.p.Spec.Provider, ref.UID, ref.ID); ok && ps.matchesStatus(ref, &inst) {
		ps.observed, ps.inst, ps.fromList = observedRunning, &inst, true
	} else {
		ps.get(ctx, ref)
	}

	if ps.observed != observedError && ps.observed != observedNotVisible {
		ps.recordInstallation(ps.err)
	}
	ps.detectDrift()
}

// get fetches the instance from the provider and stores the result in ps. While a retry delay that
// the backend requested is running, get makes no call and reports the backend as busy.
func (ps *pass) get(ctx context.Context, ref provider.Ref) {
	if left := ps.r.memory.cooldownLeft(ps.key, ps.r.Clock.Now()); left > 0 {
		ps.inst, ps.observed, ps.fromList = nil, observedError, false
		ps.err = provider.Wrap(provider.ErrTransient, "get", ps.handle.Name, ref.ID,
			nil).WithReason(provider.ReasonBusy).WithRetryAfter(left)
		return
	}

	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()

	// A clock that has jumped forward makes a request look old while it is still under way. So the
	// absence of an instance that has never run is confirmed only a full window after this process
	// has learned of the request, on the monotonic clock.
	asked := ref
	if !ps.p.Status.Instance.Ran {
		asked.RequestedAt = ps.r.memory.requestFirstSeen(ps.key, ref, ps.r.Clock.Now())
	}

	ps.inst, ps.err = ps.handle.Provider.Get(ctx, asked)
	ps.observed, ps.fromList = classify(ref, ps.inst, ps.err), false
	ps.notePostponement()
	if ps.err == nil && ps.inst.Identity != "" && ps.inst.Marks.Attempt == ref.Attempt {
		// Seeing the instance confirms that its Create call succeeded. If the instance disappears
		// later, the call must not be repeated: the next instance needs a new attempt number,
		// because leases and health verdicts are tied to that number.
		ps.r.memory.setCreateReturned(ps.key, ref.Attempt, ref.RequestedAt)
	}
}

// detectDrift marks a running instance as drifted if it was created from a different spec, or if
// the user has requested a replacement. It does nothing while the desired state is unknown, for
// example because a Secret is missing.
func (ps *pass) detectDrift() {
	if ps.observed != observedRunning || !ps.want.known {
		return
	}
	if ps.replaceRequested() || !provider.SameSpec(ps.inst.Marks.Spec, ps.want.input) {
		ps.observed = observedDrifted
	}
}

// replaceRequested reports whether the replace annotation has a new value, for which no instance
// has been created yet.
func (ps *pass) replaceRequested() bool {
	v := ps.replaceValue()
	return v != "" && v != ps.p.Status.Replaced
}

func (ps *pass) replaceValue() string {
	v := ps.p.Annotations[v1alpha1.AnnotationReplace]
	if short := truncateMessage(v, maxMessage); short == v {
		return v
	}
	// Hash a value that cannot be stored as it is. Truncation would make two values with the same
	// prefix look equal.
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(v)))
}

// matchesStatus reports whether the listed instance inst is running exactly as the status describes
// it. Only then may the list, which can be stale, replace a Get call. An instance is never changed
// on the basis of the list alone.
func (ps *pass) matchesStatus(ref provider.Ref, inst *provider.Instance) bool {
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	settled := c != nil && (c.Reason == v1alpha1.ReasonCreated ||
		c.Reason == v1alpha1.ReasonUpdateBlocked || c.Reason == v1alpha1.ReasonOutdated)
	return settled && ps.p.DeletionTimestamp.IsZero() &&
		inst.ID == ref.ID && inst.Marks.Attempt == ref.Attempt && inst.State == provider.StateRunning &&
		inst.IP == ps.p.Status.IP && inst.Port == ps.p.Status.Port &&
		inst.ExitAddress == fleet.ProviderExit(&ps.p.Status)
}
