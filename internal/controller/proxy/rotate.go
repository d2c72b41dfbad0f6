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

// handoverFailed reports whether the status says that the last try failed, and the credentials are still to be handed over.
func (ps *pass) handoverFailed() bool {
	ref, ok := ps.ref()
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	return ok && c != nil && c.Status == metav1.ConditionTrue && strings.HasPrefix(c.Message, handoverFailed) &&
		ps.creds != nil && ps.r.memory.deliveredCredentials(ps.key, ref.Attempt) != ps.creds.Revision
}

// rotate hands changed credentials to a running instance whose provider can take them. What this process handed over it
// remembers; after a restart it does so once more, for the call is idempotent and nothing on record tells. The pass goes on with then,
// or ends as failed says.
func (ps *pass) rotate(ctx context.Context, then action, failed func(failure) ctrl.Result) outcome {
	ref, ok := ps.ref()
	updater, can := instrument.As[provider.CredentialUpdater](ps.handle.Provider)
	if !ok || !can || ps.creds == nil || ps.blocked != nil || ps.r.memory.deliveredCredentials(ps.key, ref.Attempt) == ps.creds.Revision {
		return then(ctx)
	}
	return confirmThen(func(ctx context.Context) outcome {
		cctx, cancel := context.WithTimeout(ctx, ps.r.CallTimeout)
		defer cancel()
		// A call that fails may have had its effect: if the Secret is changed back then, that has to be handed over, too.
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, "")
		switch err := updater.UpdateCredentials(cctx, ref, *ps.creds); {
		case busy(err):
			return ps.requeueBusy()
		case ps.observed == observedDrifted && provider.Reason(err) == provider.ReasonCreatedWithoutCredentials:
			// spec.auth is new, which is what the instance waits to be replaced for.
		case err != nil:
			f := ps.failureOf(err)
			ps.keepProvisioned(f.reason, handoverFailed+f.message)
			return report(func() ctrl.Result { return failed(f) })
		}
		if ps.handoverFailed() {
			ps.requeueNoLaterThan(time.Second) // for the status to stop saying so
		}
		ps.r.memory.setDeliveredCredentials(ps.key, ref.Attempt, ps.creds.Revision)
		return then(ctx)
	})
}
