package deletion

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
)

// target is what one argument of epx delete stands for.
type target struct {
	// objects are deleted and waited for.
	objects []kube.Object
	// labels select the Proxies to report progress on, and the generated Secrets to delete afterwards.
	labels kube.MatchingLabels
	// budget is deleted after the objects, so that it counts their last traffic. It can be nil.
	budget *v1alpha1.Budget
}

func (d target) poll(ctx context.Context, c kube.Client, namespace kube.InNamespace) (await.Progress, error) {
	var left v1alpha1.ProxyList
	if d.labels != nil {
		if err := c.List(ctx, &left, namespace, d.labels); err != nil {
			return await.Progress{}, err
		}
		if left.Items = slices.DeleteFunc(left.Items, func(p v1alpha1.Proxy) bool {
			return p.DeletionTimestamp == nil
		}); len(left.Items) > 0 {
			return await.DeletionProgress(false, left.Items), nil
		}
	}

	o := d.objects[0]
	uid := o.GetUID()
	if err := c.Get(ctx, kube.ObjectKeyFromObject(o), o); err != nil || o.GetUID() != uid {
		return await.Progress{Done: true}, kube.IgnoreNotFound(err)
	}
	if p, ok := o.(*v1alpha1.Proxy); ok {
		return await.DeletionProgress(false, []v1alpha1.Proxy{*p}), nil
	}
	if pool, ok := o.(*v1alpha1.ProxyPool); ok {
		// Any other fault dates from before the deletion, and does not hold it back.
		if fault := objects.PoolFault(pool); fault != nil &&
			(fault.Reason == v1alpha1.PoolReasonMemberRejected || fault.Reason == v1alpha1.ReasonWriteRejected) {
			return await.Progress{Text: fault.Reason + ": " + fault.Message}, nil
		}
	}
	return await.Progress{Text: "waiting for the operator"}, nil
}

// deleteSecrets deletes the Secrets that epx generated for d, unless another pool or Proxy uses them.
func (d target) deleteSecrets(ctx context.Context, c kube.Client, namespace kube.InNamespace) error {
	if d.labels == nil {
		return nil
	}

	var secrets corev1.SecretList
	if err := c.List(ctx, &secrets, namespace, d.labels); apierrors.IsForbidden(err) ||
		err == nil && len(secrets.Items) == 0 {
		return nil
	} else if err != nil {
		return err
	}

	var proxies v1alpha1.ProxyList
	var pools v1alpha1.ProxyPoolList
	if err := errors.Join(c.List(ctx, &proxies, namespace), c.List(ctx, &pools, namespace)); err != nil {
		return err
	}

	used := map[string]bool{}
	use := func(auth *v1alpha1.Auth, tls *v1alpha1.ProxyTLS) {
		if tls != nil {
			used[tls.SecretRef.Name] = true
		}
		if auth != nil {
			used[auth.SecretRef.Name] = true
		}
	}
	for _, p := range proxies.Items {
		use(p.Spec.Auth, p.Spec.TLS)
	}

	for _, p := range pools.Items {
		use(p.Spec.Template.Spec.Auth, p.Spec.Template.Spec.TLS)
	}
	for _, s := range secrets.Items {
		if !used[s.Name] && s.Labels[v1alpha1.LabelProxyAuth] == v1alpha1.LabelValueTrue {
			if err := c.Delete(ctx, &s); kube.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}
