package proxy

import (
	"context"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

const handoverFailed = "handing over changed credentials failed: "

// handoverFailed reports whether the status says that updating the instance's credentials failed,
// and the update is still pending.
func (ps *pass) handoverFailed() bool {
	ref, ok := ps.ref()
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	return ok && c != nil && c.Status == metav1.ConditionTrue && strings.HasPrefix(c.Message, handoverFailed) &&
		ps.creds != nil && !strings.HasPrefix(ps.r.memory.deliveredCredentials(ps.key, ref.Attempt), ps.creds.Revision)
}

// rotate delivers changed credentials to a running instance, if the provider supports that. The
// delivered revision is kept only in memory, so the idempotent call is repeated once after a restart.
// The reconcile continues with then, unless the update fails, in which case failed computes the requeue.
func (ps *pass) rotate(ctx context.Context, then action, failed func(failure) ctrl.Result) outcome {
	ref, ok := ps.ref()
	updater, can := instrument.As[provider.CredentialUpdater](ps.handle.Provider)
	if !ok || !can || ps.creds == nil || ps.blocked != nil {
		return then(ctx)
	}

	creds := *ps.creds
	creds.Previous = ps.previousCredentials(ref.Attempt)
	if ps.r.memory.deliveredCredentials(ps.key, ref.Attempt) == creds.Revisions() {
		return then(ctx)
	}
	if ps.usesStaleSecrets() {
		ps.requeueNoLaterThan(slotPoll) // No event says that the Secrets are current again.
		return then(ctx)
	}

	return confirmThen(func(ctx context.Context) outcome {
		cctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
		defer cancel()

		// Forget the delivered revision first, because a failed call may still take effect. If the
		// Secret is then reverted, the old credentials must be delivered again.
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, "")
		switch err := updater.UpdateCredentials(cctx, ref, creds); {
		case busy(err):
			return ps.requeueBusy()
		case ps.observed == observedDrifted && provider.Reason(err) == provider.ReasonCreatedWithoutCredentials:
			// spec.auth was added after the instance was created. The pending replacement will
			// apply it, so this is not a failure.
		case err != nil:
			f := ps.failureOf(err)
			ps.keepProvisioned(f.reason, handoverFailed+f.message)
			return report(func() ctrl.Result { return failed(f) })
		}

		if ps.handoverFailed() {
			ps.requeueNoLaterThan(time.Second) // reconcile again to clear the failure message from the status
		}
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, creds.Revisions())
		if creds.Previous != nil {
			ps.r.memory.with(ps.key, func(e *proxyMemory) { e.overlap.until = ps.r.Clock.Now().Add(overlapTime) })
			ps.requeueNoLaterThan(overlapTime)
		}
		return then(ctx)
	})
}

// overlapTime is how long an instance keeps accepting its previous credentials. It has 30 s to apply
// the new ones, a probe confirms them within 10 s more, and the rest is for the last leases that
// carry the previous ones.
const overlapTime = time.Minute

// credentialOverlap is the change of one instance's credentials to revision.
type credentialOverlap struct {
	attempt  int64
	revision string
	previous *provider.Credentials
	// until is when the overlap ends. It is zero before the new credentials have been delivered.
	until time.Time
}

// previousCredentials returns the credentials that the instance must still accept beside those in the
// Secret, or nil. They are those that leases carried when the Secret changed. A restart ends the
// overlap, because the next process knows only the Secret.
func (ps *pass) previousCredentials(attempt int64) (previous *provider.Credentials) {
	if o, ok := instrument.As[provider.CredentialOverlapper](ps.handle.Provider); !ok || !o.OverlapsCredentials() {
		return nil
	}

	leased := ps.r.Fleet.Get(ps.key)
	ps.r.memory.with(ps.key, func(e *proxyMemory) {
		if e.overlap == nil || e.overlap.attempt != attempt || e.overlap.revision != ps.creds.Revision {
			e.overlap = nil
			if leased == nil || leased.UID != string(ps.p.UID) || leased.Attempt != attempt ||
				leased.Credentials == nil || leased.Credentials.Revision == ps.creds.Revision {
				return
			}
			e.overlap = &credentialOverlap{attempt: attempt, revision: ps.creds.Revision, previous: leased.Credentials}
		}

		if left := e.overlap.until.Sub(ps.r.Clock.Now()); left > 0 {
			ps.requeueNoLaterThan(left)
		} else if !e.overlap.until.IsZero() {
			e.overlap.previous = nil
		}
		previous = e.overlap.previous
	})
	return previous
}
