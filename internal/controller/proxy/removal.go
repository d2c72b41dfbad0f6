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
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// deletionRetryLimit is the longest wait between two tries of a deletion that meets errors. It never gives up: giving up
	// would be a leak.
	deletionRetryLimit = 10 * time.Minute

	// removalFailed begins what is said of a removal that does not get on.
	removalFailed = "removing the instance failed: "
	// maxCreationFailure is what of a failed creation's message is kept beside that.
	maxCreationFailure = maxMessage / 2
)

// isRemovalFailing reports whether c says that a removal does not get on.
func isRemovalFailing(c *metav1.Condition) bool {
	return c != nil && c.Status == metav1.ConditionFalse && strings.Contains(c.Message, removalFailed)
}

// withRemoval tells or changes what the process knows of the removal of the instance on record.
func (ps *pass) withRemoval(f func(*removal)) {
	ref, _ := ps.ref()
	ps.r.memory.withRemoval(ps.key, attemptKey{ref.Attempt, ref.RequestedAt.UnixMicro()}, f)
}

// stageRemoving stages that an instance is being removed or, for as long as the backend refuses that, why it does: a message that
// alternated between the two would wake the Proxy each time.
func (ps *pass) stageRemoving(reason, message string) {
	var last removal
	ps.withRemoval(func(r *removal) { last = *r })
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	switch {
	case !last.accepted && isRemovalFailing(c) && c.Reason == reason:
		ps.setProvisioned(metav1.ConditionFalse, reason, c.Message) // in the words last told, perhaps before a restart
	case last.lastError != "":
		ps.stageRemovalFailure(reason, last.lastError)
	default:
		ps.setProvisioned(metav1.ConditionFalse, reason, message)
	}
}

// stageRemovalFailure stages why a removal does not get on. A failure on record that holds the next attempt back keeps its reason, and is
// told first: it is there to stay once the removal is through.
func (ps *pass) stageRemovalFailure(reason, why string) {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if !ps.noFailureRecorded() && ps.p.DeletionTimestamp.IsZero() && c != nil && c.Status == metav1.ConditionFalse {
		before, _, _ := strings.Cut(c.Message, "; "+removalFailed)
		// In place: the generation that the failure was of belongs to the latch.
		c.Message = truncateMessage(truncateMessage(before, maxCreationFailure)+"; "+removalFailed+why, maxMessage)
		return
	}
	ps.setProvisioned(metav1.ConditionFalse, reason, removalFailed+why)
}

// clearRemovalFailure leaves of a failure on record what it was before stuck added to it.
func (ps *pass) clearRemovalFailure() {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c != nil {
		c.Message, _, _ = strings.Cut(c.Message, "; "+removalFailed)
	}
}

// removalBackoffLeft returns for how long the instance is not to be deleted yet: until the wait of the last refusal is over, or the Proxy
// asks for something else. Whatever else wakes the Proxy, its own write first of all, does not bring the next try forward.
func (ps *pass) removalBackoffLeft() (left time.Duration) {
	ps.withRemoval(func(r *removal) {
		if r.lastError != "" && r.userIntent == ps.userIntent() {
			left = r.until.Sub(ps.r.Clock.Now())
		}
	})
	return left
}

// userIntent changes with what a person asks for: a refusal of before may not hold any more.
func (ps *pass) userIntent() string { return fmt.Sprint(ps.p.Generation, "/", ps.replaceValue()) }

// remove puts the staged status on record and deletes what was seen.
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

// noteDeleteAccepted ends a row of refusals.
func (ps *pass) noteDeleteAccepted() {
	ps.withRemoval(func(r *removal) { r.failures, r.lastError, r.accepted = 0, "", true })
}

// delete asks the backend to remove what was seen, by its identity.
func (ps *pass) delete(ctx context.Context, inst provider.Instance) error {
	ref, _ := ps.ref()
	target := provider.Ref{ID: inst.ID, UID: string(ps.p.UID), Attempt: inst.Marks.Attempt, Identity: inst.Identity, RequestedAt: ref.RequestedAt}
	ctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
	defer cancel()
	return ps.handle.Provider.Delete(ctx, target)
}

// deleteFailed shows why a backend refuses to delete and tries again with growing waits.
func (ps *pass) deleteFailed(reason string, err error) outcome {
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}
	f := ps.removalFailure(err)
	now := ps.r.Clock.Now()
	n := 0
	ps.withRemoval(func(r *removal) { n = r.fail(now) })
	wait := ps.r.jitter(f.wait(n))
	if f.backendDelay {
		wait = ps.retry(f, n).RequeueAfter
	}
	ps.withRemoval(func(r *removal) {
		r.accepted, r.until, r.userIntent, r.lastError = false, now.Add(wait), ps.userIntent(), f.message
		// The first time in a row it is for the gate to hold the next one back. A target that lets itself be asked again but
		// refuses again to remove this one would otherwise be shut for everybody over and over.
		if f.breakerOpen && n == 0 {
			r.until = now
		}
	})
	ps.stageRemovalFailure(reason, f.message)
	return report(func() ctrl.Result { return ps.requeueWithin(wait) })
}

// lookupFailed shows why it cannot be seen what is to be removed and looks again with growing waits.
func (ps *pass) lookupFailed(err error) outcome {
	if busy(err) {
		ps.err = err
		return ps.requeueBusy()
	}
	f := ps.removalFailure(err)
	ps.stageRemovalFailure(v1alpha1.ReasonDeleting, f.message)
	return report(func() ctrl.Result { return ps.retryWithBackoff(f) })
}

// removalFailure is failureOf for what keeps an instance from being removed: of whatever class it is, somebody waits for it.
func (ps *pass) removalFailure(err error) failure {
	f := ps.failureOf(err)
	if !f.backendDelay && !f.breakerOpen {
		f.first, f.limit = time.Second, deletionRetryLimit
	}
	return f
}
