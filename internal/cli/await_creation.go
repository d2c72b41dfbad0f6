package cli

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// maxExplained bounds the Proxies that each poll reads.
const maxExplained = 500

// explainProxies adds to wait what only the selected proxies and their Budgets can tell.
func explainProxies(ctx context.Context, c kube.Client, wait progress, namespace string, which kube.ListOption) progress {
	wait = explainPaused(ctx, c, wait, namespace, which)
	var proxies v1alpha1.ProxyList
	if wait.done || wait.stuck || c.List(ctx, &proxies, kube.InNamespace(namespace), which, kube.Limit(maxExplained)) != nil {
		return wait
	}
	for i := range proxies.Items {
		p := &proxies.Items[i]
		if cause := retriedCreation(p); cause != "" {
			wait.text = fmt.Sprintf("the instance of %s could not be created: %s", p.Name, cause)
			// A cloud's transient error passes, but a taken port or a missing address of this host does not.
			wait.stuck = typeOfProvider(ctx, c, p.Spec.Provider) == "local"
			break
		}
	}
	return wait
}

// retriedCreation returns the transient error with which the last creation of p has failed, or "". A pool counts such a member as starting.
func retriedCreation(p *v1alpha1.Proxy) string {
	provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	failure := p.Status.Latch
	if failure == nil || failure.NextRetryTime == nil || provisioned == nil || provisioned.Reason != v1alpha1.ReasonProvisioning {
		return ""
	}
	return provisioned.Message
}
