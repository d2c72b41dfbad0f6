package await

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// PoolProgress is done when a pool has its desired members, all Ready and up to date.
func PoolProgress(pool *v1alpha1.ProxyPool) Progress {
	s := &pool.Status
	if s.ObservedGeneration < pool.Generation {
		return Progress{Text: "the operator has not seen the change yet"}
	}

	p := Progress{Text: fmt.Sprintf("%d of %d members are ready, and %d are up to date",
		s.ReadyReplicas, s.DesiredReplicas, s.UpdatedReplicas)}
	if c := objects.PoolFault(pool); c != nil {
		p.Text += ": " + c.Message
		// Members on a VM fail their probes until they have booted, so that alone does not end the wait.
		p.Stuck = c.Reason != v1alpha1.PoolReasonMembersFailing && c.Reason != v1alpha1.PoolReasonDeletionBacklog
	} else if f := retriedFailure(pool); f != nil {
		p.Text += "; an earlier member failed: " + f.Reason + ": " + f.Message
	}

	p.Done = s.ReadyReplicas == s.DesiredReplicas &&
		s.Replicas == s.DesiredReplicas && s.UpdatedReplicas == s.DesiredReplicas
	return p
}

// retriedFailure returns the last failure of a placement whose new members are starting, unless it
// was only a quota.
func retriedFailure(pool *v1alpha1.ProxyPool) *v1alpha1.PlacementFailure {
	for _, p := range pool.Status.Placements {
		if p.Failure != nil && p.Failure.Reason != v1alpha1.ReasonQuotaExceeded && p.ReadyReplicas < p.Replicas {
			return p.Failure
		}
	}
	return nil
}

// DeletionProgress describes the proxies that a deletion has left so far.
func DeletionProgress(done bool, left []v1alpha1.Proxy) Progress {
	p := Progress{Done: done, Text: output.Counted(len(left), "proxy is", "proxies are") + " left"}
	for i := range left {
		if why := objects.RejectedDeletion(&left[i]); why != "" {
			p.Text += fmt.Sprintf(" (%s: %s)", left[i].Name, why)
			return p
		}
	}

	if len(left) > 0 && left[0].Status.Phase == v1alpha1.PhaseDeleting {
		p.Text += fmt.Sprintf(" (%s: %s)", left[0].Name, objects.WhyNotReady(&left[0]))
	}
	return p
}

// PollVendor reads p again, and returns the progress of its health check.
func PollVendor(
	ctx context.Context, c kube.Client, p *v1alpha1.Proxy, secret *corev1.Secret, existed bool,
) (Progress, error) {
	if err := c.Get(ctx, kube.ObjectKeyFromObject(p), p); err != nil {
		return Progress{}, err
	}
	wait, err := vendorProgress(p, secret, existed)
	if err != nil || !meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionProvisioned) {
		return wait, err
	}
	return listSpentBudgets(ctx, c, p.Namespace).explain(wait, p), nil
}

// vendorProgress waits for a verdict about the credentials in secret, which can be nil. A bad
// verdict ends the wait at once only for a new Proxy, because that of an existing one can be older
// than the change.
func vendorProgress(p *v1alpha1.Proxy, secret *corev1.Secret, existed bool) (Progress, error) {
	healthy := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	if healthy == nil || p.Status.ObservedGeneration < p.Generation {
		return Progress{Text: "the operator has not seen the change yet"}, nil
	}

	text := fmt.Sprintf("the vendor %s is not ready: %s", p.Name, objects.WhyNotReady(p))
	switch {
	case !meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionProvisioned):
		return Progress{Text: text, Stuck: true}, nil
	case healthy.Status == metav1.ConditionUnknown:
		return Progress{Text: healthy.Message}, nil
	case secret != nil && !verdictIsAbout(p, secret):
		return Progress{
			Text: "the new credentials have not passed a health check; the old ones stay in use for up to two minutes",
		}, nil
	case healthy.Status == metav1.ConditionTrue:
		return Progress{Done: true}, nil
	case existed:
		return Progress{Text: text, Stuck: true}, nil
	}

	return Progress{}, exit.WithCode(exit.Failed,
		fmt.Errorf("%s\nThe operator keeps trying. Run this command again to change the vendor", text))
}

func verdictIsAbout(p *v1alpha1.Proxy, secret *corev1.Secret) bool {
	credentials, _, err := fleet.CredentialsOf(p, secret, nil)
	return err == nil && credentials.Revision == p.Status.CredentialRevision
}
