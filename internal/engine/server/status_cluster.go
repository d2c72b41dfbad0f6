package server

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Cluster has the operator's view of its Kubernetes objects. Its functions must not block, and the
// API does not change their results.
type Cluster struct {
	Pools          func(context.Context) []v1alpha1.ProxyPool
	Providers      func() []v1alpha1.ProviderHealth
	RejectedWrites func() []client.RejectedWrite
}

// describe adds to view what the principal may know. Only an observer gets messages, because they
// can describe a cloud account or quote a policy.
func (c *Cluster) describe(ctx context.Context, pr *Principal, view *client.ClusterStatus) {
	for _, pool := range c.Pools(ctx) {
		if pr.seesAllOf(pool.Namespace) && len(view.Pools) < maxLimit {
			view.Pools = append(view.Pools, asResource(poolSummary(&pool, pr.Observer)))
		}
	}

	for _, write := range c.RejectedWrites() {
		write.Since = write.Since.UTC().Truncate(time.Second)
		if !pr.Observer {
			write.Error = ""
		}
		if pr.seesAllOf(write.Namespace) {
			view.RejectedWrites = append(view.RejectedWrites, write)
		}
	}

	if pr.Observer && pr.seesAllOf("") {
		for _, health := range firstOf(c.Providers(), maxLimit) {
			view.Providers = append(view.Providers, asResource(&health))
		}
	}
}

// seesAllOf reports whether the principal sees every proxy of a namespace, or of all if that is empty.
func (pr *Principal) seesAllOf(namespace string) bool {
	return len(pr.Selector) == 0 && (len(pr.Namespaces) == 0 || slices.Contains(pr.Namespaces, namespace))
}

// poolSummary leaves out most of the template, whose cloud-init can have secrets. Without messages,
// the reasons take their place.
func poolSummary(pool *v1alpha1.ProxyPool, withMessages bool) *v1alpha1.ProxyPool {
	summary := &v1alpha1.ProxyPool{
		Namespace: pool.Namespace, Name: pool.Name,
		CreationTimestamp: pool.CreationTimestamp, DeletionTimestamp: pool.DeletionTimestamp,
		Status: *pool.Status.DeepCopy(),
	}
	summary.Spec.Autoscaling = pool.Spec.Autoscaling
	summary.Spec.Template.Spec.Provider = pool.Spec.Template.Spec.Provider
	if withMessages {
		return summary
	}

	for i, condition := range summary.Status.Conditions {
		summary.Status.Conditions[i].Message = condition.Reason
	}
	for _, placement := range summary.Status.Placements {
		if placement.Failure != nil {
			placement.Failure.Message = "only an observer gets the details"
		}
	}
	return summary
}

// asResource encodes an object as Kubernetes does.
func asResource(object any) json.RawMessage {
	encoded, _ := json.Marshal(object) //nolint:errchkjson // the resource types always encode
	return encoded
}
