package proxy

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// When the backend has too many calls in flight, the Proxy is requeued after busyFirst. The delay
// doubles up to busyLimit. Polls can keep a backend busy for most of each ten seconds, and a longer
// delay would step over the gap between two such rounds.
const busyFirst, busyLimit = 100 * time.Millisecond, 2 * time.Second

// longWait is how long the provider's API rate limit must delay a poll before the Proxy's status
// reports the delay.
const longWait = 30 * time.Second

// busy reports whether err means that the provider did not send the call, because of its
// concurrency limit or its API rate limit.
func busy(err error) bool { return provider.Reason(err) == provider.ReasonBusy }

// requeueBusy ends a reconcile whose backend is busy, which frees the worker for Proxies on other
// backends. A busy backend is not a failure, so the status is written only if the proxy's
// availability changed, or to report a long wait for the API rate limit.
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
		return ps.requeueJittered(backoff.Doubling{First: busyFirst, Limit: busyLimit}.After(ps.r.memory.countBusy(ps.key)))
	}}
}

// notePostponement tracks how long the provider has been postponing this Proxy's polls to stay
// within its API rate limit. It is called after each Get.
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

// progressCondition returns the Provisioned condition if it only says that an instance is starting
// or being removed, and otherwise nil.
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

// availabilityChanged reports whether the pending status update affects whether the proxy can be
// leased: the IP address changed, the status or reason of the Healthy condition changed, or the
// Proxy is being deleted and more than a message changed.
func (ps *pass) availabilityChanged() bool {
	before := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionHealthy)
	now := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionHealthy)
	return ps.p.Status.IP != ps.base.Status.IP || !ps.p.DeletionTimestamp.IsZero() && !ps.onlyMessagesDiffer() ||
		before != nil && now != nil && (before.Status != now.Status || before.Reason != now.Reason)
}

// reserve takes a slot of the backend's concurrency limit for the coming Create call. It runs
// before the attempt is written to the status, because that write would have to be repeated if
// Create were then rejected for lack of a slot.
func (ps *pass) reserve(ctx context.Context, id string, attempt int64) error {
	ref := provider.Ref{ID: id, UID: string(ps.p.UID), Attempt: attempt, RequestedAt: ps.now().Time}
	if err := instrument.Reserve(ctx, ps.handle.Provider, ref); err != nil ||
		!instrument.Silent(ps.handle.Provider, ref) {
		return err
	}
	return ps.trialCall(ctx, ref)
}

// trialCall tests an unreachable backend with a Get, and returns an error if the backend's circuit
// breaker stays open. The result of the Get is otherwise ignored. Testing with a Create would cost two
// status writes each time, and would record an attempt whose instance must later be confirmed absent.
func (ps *pass) trialCall(ctx context.Context, ref provider.Ref) error {
	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()
	if _, err := ps.handle.Provider.Get(ctx, ref); instrument.IsShut(err) {
		return err
	}
	return nil
}
