package proxy

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// A pass that finds its target busy comes back after queueFirst, doubling up to queueLimit.
const busyFirst, busyLimit = 100 * time.Millisecond, 5 * time.Second

// longWait is the wait for a provider's request budget from which a Proxy reports it.
const longWait = 30 * time.Second

// busy reports whether a call was not made for lack of a place.
func busy(err error) bool { return provider.Reason(err) == provider.ReasonBusy }

// requeueBusy ends a pass whose target is busy; the worker is free for Proxies of other targets. That is no failure and nothing
// to tell: only another health or a lost address is written, or a long wait for the request budget.
func (ps *pass) requeueBusy() outcome {
	write := writeUrgent
	if c := ps.progressCondition(); c != nil && ps.longPostponed {
		write = writeChanges
		ps.setProvisioned(c.Status, c.Reason, provider.Cause(ps.err))
	}
	return outcome{write: write, requeue: func() ctrl.Result {
		if left := provider.RetryAfter(ps.err); left > 0 {
			return ps.requeueWithin(left)
		}
		return ps.requeueJittered(backoff{busyFirst, busyLimit}.wait(ps.r.memory.countBusy(ps.key)))
	}}
}

// notePostponement records, after a poll, for how long the provider has been postponing polls.
func (ps *pass) notePostponement() {
	now, left := ps.r.Clock.Now(), provider.RetryAfter(ps.err)
	ps.r.memory.with(ps.key, func(e *proxyMemory) {
		switch {
		case !busy(ps.err):
			e.postponedSince = time.Time{}
		case left > 0:
			if e.postponedSince.IsZero() {
				e.postponedSince = now
			}
			ps.longPostponed = now.Sub(e.postponedSince)+left >= longWait
		}
	})
}

// progressCondition returns the Provisioned condition if it only says that an instance is starting or being removed, and otherwise nil.
func (ps *pass) progressCondition() *metav1.Condition {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c == nil || c.Status != metav1.ConditionFalse || isRemovalFailing(c) || !ps.noFailureRecorded() {
		return nil
	}
	switch c.Reason {
	case v1alpha1.ReasonProvisioning, v1alpha1.ReasonReplacing, v1alpha1.ReasonDeleting:
		return c
	}
	return nil
}

// availabilityChanged reports whether the staged status says other things than before of what is offered.
func (ps *pass) availabilityChanged() bool {
	before := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionHealthy)
	now := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionHealthy)
	return ps.p.Status.IP != ps.base.Status.IP || !ps.p.DeletionTimestamp.IsZero() && !ps.onlyMessagesDiffer() ||
		before != nil && now != nil && (before.Status != now.Status || before.Reason != now.Reason)
}

// reserve takes the place at the target in which an instance is going to be created, before the intent is put on record:
// an intent whose Create is then refused would have to be written again.
func (ps *pass) reserve(ctx context.Context, id string, attempt int64) error {
	ref := provider.Ref{ID: id, UID: string(ps.p.UID), Attempt: attempt, RequestedAt: ps.now().Time}
	if err := instrument.Reserve(ctx, ps.handle.Provider, ref); err != nil || !instrument.Silent(ps.handle.Provider, ref) {
		return err
	}
	return ps.trialCall(ctx, ref)
}

// trialCall tries a silent target with a read, and returns an error while it stays silent; what it answers is of no account. A Create
// would cost two writes each time and put an attempt on record whose absence has to be proven.
func (ps *pass) trialCall(ctx context.Context, ref provider.Ref) error {
	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()
	if _, err := ps.handle.Provider.Get(ctx, ref); instrument.IsShut(err) {
		return err
	}
	return nil
}
