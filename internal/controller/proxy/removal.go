package proxy

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// deletionRetryLimit is the maximum backoff between retries of a failing deletion. The retries
	// never stop, because giving up would leak the instance.
	deletionRetryLimit = 10 * time.Minute

	// removalFailed is the prefix of the error in a condition message when the instance cannot be
	// deleted.
	removalFailed = "removing the instance failed: "
	// maxCreationFailure is how many bytes of a failed creation's message are kept when a deletion
	// error is appended to it.
	maxCreationFailure = maxMessage / 2
)

// isRemovalFailing reports whether the Provisioned condition c says that deleting the instance has
// failed.
func isRemovalFailing(c *metav1.Condition) bool {
	return c != nil && c.Status == metav1.ConditionFalse && strings.Contains(c.Message, removalFailed)
}

// withRemoval calls f to read or update the in-memory deletion state of the instance in the status.
func (ps *pass) withRemoval(f func(*removal)) {
	ref, _ := ps.ref()
	ps.r.memory.withRemoval(ps.key, attemptKey{ref.Attempt, ref.RequestedAt.UnixMicro()}, f)
}

// stageRemoving sets the Provisioned condition for an instance that is being deleted. While the
// backend keeps rejecting the deletion, the condition shows that error instead of message.
// Alternating between the two would trigger a reconcile with each write.
func (ps *pass) stageRemoving(reason, message string) {
	var last removal
	ps.withRemoval(func(r *removal) { last = *r })
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	switch {
	case !last.accepted && isRemovalFailing(c) && c.Reason == reason:
		// keep the stored error, which may predate a restart
		ps.setProvisioned(metav1.ConditionFalse, reason, c.Message)
	case last.lastError != "":
		ps.stageRemovalFailure(reason, last.lastError)
	default:
		ps.setProvisioned(metav1.ConditionFalse, reason, message)
	}
}

// stageRemovalFailure reports in the Provisioned condition why the instance cannot be deleted. If
// the condition describes a failed creation, the deletion error is appended and the reason is kept,
// because the creation failure still applies after the deletion.
func (ps *pass) stageRemovalFailure(reason, why string) {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if !ps.noFailureRecorded() && ps.p.DeletionTimestamp.IsZero() && c != nil && c.Status == metav1.ConditionFalse {
		before, _, _ := strings.Cut(c.Message, "; "+removalFailed)
		// Edit the message in place to keep observedGeneration, which inputsChanged uses as the
		// generation whose creation failed.
		c.Message = truncateMessage(truncateMessage(before, maxCreationFailure)+"; "+removalFailed+why, maxMessage)
		return
	}
	ps.setProvisioned(metav1.ConditionFalse, reason, removalFailed+why)
}

// clearRemovalFailure removes the deletion error that stageRemovalFailure appended to the message
// of a failed creation.
func (ps *pass) clearRemovalFailure() {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c != nil {
		c.Message, _, _ = strings.Cut(c.Message, "; "+removalFailed)
	}
}

// removalBackoffLeft returns how long the next Delete call must wait after a failed Delete. A
// change to the spec or to the replace annotation ends the backoff. Other triggers, in particular
// the reconciler's own status writes, do not.
func (ps *pass) removalBackoffLeft() (left time.Duration) {
	ps.withRemoval(func(r *removal) {
		if r.lastError != "" && r.userIntent == ps.userIntent() {
			left = r.until.Sub(ps.r.Clock.Now())
		}
	})
	return left
}

// userIntent returns a string that changes when the user edits the spec or the replace annotation,
// or deletes the Proxy. After such a change, a failed deletion is worth retrying immediately.
func (ps *pass) userIntent() string { return fmt.Sprint(ps.p.Generation, "/", ps.replaceValue()) }

// remove writes the status and then deletes the observed instance, unless the backoff after a
// failed Delete is still running.
func (ps *pass) remove() outcome {
	if left := ps.removalBackoffLeft(); left > 0 {
		return report(func() ctrl.Result { return ps.requeueWithin(left) })
	}

	return confirmThen(func(ctx context.Context) outcome {
		ps.withRemoval(func(r *removal) { r.sent = true })
		if err := ps.delete(ctx, *ps.inst); err != nil {
			return ps.deleteFailed(v1alpha1.ReasonReplacing, err)
		}
		ps.noteDeleteAccepted()
		return finish(ps.pollAfterCall(ps.r.Intervals.DeletionPoll))
	})
}

// noteDeleteAccepted resets the deletion backoff after the backend has accepted a Delete call.
func (ps *pass) noteDeleteAccepted() {
	ps.withRemoval(func(r *removal) { r.failures, r.lastError, r.accepted = 0, "", true })
}

// delete asks the provider to delete inst. It passes the instance's unique backend identity, so
// that a newer instance with the same ID cannot be deleted by mistake.
func (ps *pass) delete(ctx context.Context, inst provider.Instance) error {
	ref, _ := ps.ref()
	target := provider.Ref{
		ID:          inst.ID,
		UID:         string(ps.p.UID),
		Attempt:     inst.Marks.Attempt,
		Identity:    inst.Identity,
		RequestedAt: ref.RequestedAt,
	}

	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()
	return ps.handle.Provider.Delete(ctx, target)
}

// deleteFailed reports a failed Delete call in the status, and schedules a retry with exponential
// backoff.
func (ps *pass) deleteFailed(reason string, err error) outcome {
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}

	f := ps.removalFailure(err)
	now := ps.r.Clock.Now()
	n := 0
	ps.withRemoval(func(r *removal) { n = r.fail(now) })
	wait := ps.r.jitter(f.delay.After(n))
	if f.backendDelay {
		wait = ps.retry(f, n).RequeueAfter
	}

	ps.withRemoval(func(r *removal) {
		r.accepted, r.until, r.userIntent, r.lastError = false, now.Add(wait), ps.userIntent(), f.message
		// After the first failure, leave the delay to the circuit breaker, so that the deletion
		// resumes as soon as the breaker closes. Later failures keep their own backoff. Otherwise
		// one undeletable instance would keep reopening the breaker for all Proxies.
		if f.breakerOpen && n == 0 {
			r.until = now
		}
	})

	ps.stageRemovalFailure(reason, f.message)
	return report(func() ctrl.Result { return ps.requeueWithin(wait) })
}

// lookupFailed reports that a deletion is blocked because the provider's Get or list call failed,
// and retries with exponential backoff.
func (ps *pass) lookupFailed(err error) outcome {
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}
	f := ps.removalFailure(err)
	ps.stageRemovalFailure(v1alpha1.ReasonDeleting, f.message)
	return report(func() ctrl.Result { return ps.retryWithBackoff(f) })
}

// removalFailure classifies an error that blocks a deletion. Because something is waiting for the
// deletion, every error class gets the same short backoff, unless the backend or its circuit
// breaker sets the delay.
func (ps *pass) removalFailure(err error) failure {
	f := ps.failureOf(err)
	if !f.backendDelay && !f.breakerOpen {
		f.delay = backoff.Doubling{First: time.Second, Limit: deletionRetryLimit}
	}
	return f
}
