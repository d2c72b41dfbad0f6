package pool

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
)

// The output of a dry run may be applied to an existing pool. These functions keep it from
// replacing that pool's members only because a default differs.

// keepStoredTLS gives spec the certificate of the pool with this name, if that can be read.
func (o *CreateOptions) keepStoredTLS(ctx context.Context, spec *v1alpha1.ProxyTemplateSpec) {
	c, namespace, err := o.Installation.Kube(ctx)
	var pool v1alpha1.ProxyPool
	if err == nil && c.Get(ctx, kube.ObjectKey{Namespace: namespace, Name: o.name}, &pool) == nil {
		spec.TLS = pool.Spec.Template.Spec.TLS
	}
}

// keepStoredCloudInit gives spec the first built-in template in place of the current one, if a pool
// with this name is known to have it.
func (o *CreateOptions) keepStoredCloudInit(ctx context.Context, spec *v1alpha1.ProxyTemplateSpec) {
	if !hasCloudInit(spec, config.CloudInit) {
		return
	}

	if slices.ContainsFunc(o.storedPools(ctx), func(p v1alpha1.ProxyPool) bool {
		return hasCloudInit(&p.Spec.Template.Spec, config.CloudInitV1)
	}) {
		fmt.Fprintln(o.Notes,
			"Printing version 1 of the cloud-init template, because a pool with this name uses it and version 2 would replace its VMs.")
		spec.CloudInit.Inline = config.CloudInitV1
	}
}

func hasCloudInit(spec *v1alpha1.ProxyTemplateSpec, template string) bool {
	return ptr.Deref(spec.CloudInit, v1alpha1.CloudInit{}).Inline == template
}

// storedPools returns the pool with this name. If the namespace has none, it returns those of the
// other namespaces, because the output names none. It leaves out what cannot be read.
func (o *CreateOptions) storedPools(ctx context.Context) []v1alpha1.ProxyPool {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return nil
	}

	var pool v1alpha1.ProxyPool
	err = c.Get(ctx, kube.ObjectKey{Namespace: namespace, Name: o.name}, &pool)
	if err == nil {
		return []v1alpha1.ProxyPool{pool}
	}

	var pools v1alpha1.ProxyPoolList
	if !apierrors.IsNotFound(err) || c.List(ctx, &pools, kube.MatchingFields{"metadata.name": o.name}) != nil {
		return nil
	}
	return pools.Items
}
