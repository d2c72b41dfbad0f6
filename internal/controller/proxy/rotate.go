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
		ps.creds != nil && ps.r.memory.deliveredCredentials(ps.key, ref.Attempt) != ps.creds.Revision
}

// rotate delivers changed credentials to a running instance, if the provider supports that. The
// delivered revision is kept only in memory, so the idempotent call is repeated once after a restart.
// The reconcile continues with then, unless the update fails, in which case failed computes the requeue.
func (ps *pass) rotate(ctx context.Context, then action, failed func(failure) ctrl.Result) outcome {
	ref, ok := ps.ref()
	updater, can := instrument.As[provider.CredentialUpdater](ps.handle.Provider)
	if !ok || !can || ps.creds == nil || ps.blocked != nil ||
		ps.r.memory.deliveredCredentials(ps.key, ref.Attempt) == ps.creds.Revision {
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
		switch err := updater.UpdateCredentials(cctx, ref, *ps.creds); {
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
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, ps.creds.Revision)
		return then(ctx)
	})
}
