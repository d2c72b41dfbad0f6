package pool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
)

func overlapObject(pool *v1alpha1.ProxyPool) overlap.Object {
	return overlap.ObjectOf(v1alpha1.KindProxyPool, pool, &pool.Status)
}

// waitForOtherInstallation returns how long to leave the pool alone, because another installation may
// be managing it.
func (r *run) waitForOtherInstallation() time.Duration {
	if r.pool == nil || r.Overlap == nil {
		return 0
	}

	var hasInstance, hasOwn, hasForeign bool
	for _, p := range r.members {
		if p.Status.Instance != nil {
			ownership := ownershipOf(p, r.Installation)
			hasInstance = true
			hasOwn = hasOwn || ownership == ownershipConfirmed
			hasForeign = hasForeign || ownership == ownershipOther
		}
	}
	providers := providersOf(r.pool)
	hasProvider := slices.ContainsFunc(providers, r.hasProvider)

	switch {
	case hasOwn && hasForeign:
		return r.Overlap.WaitIfContested(overlapObject(r.pool))
	case hasOwn, hasProvider && !hasForeign:
		return 0
	}
	return r.Overlap.WaitForOwner(overlapObject(r.pool), overlap.Signs{
		Provider: providers[0], Managed: hasInstance, HasMembers: hasInstance,
		SpecObserved: r.pool.Status.ObservedGeneration == r.pool.Generation,
	})
}

// providersOf returns the provider of each placement, of which there is at least one.
func providersOf(pool *v1alpha1.ProxyPool) []string {
	if len(pool.Spec.Placements) == 0 {
		return []string{pool.Spec.Template.Spec.Provider}
	}

	var providers []string
	for _, p := range pool.Spec.Placements {
		providers = append(providers, cmp.Or(p.Provider, pool.Spec.Template.Spec.Provider))
	}
	return providers
}

// hasProvider reports whether this installation can use the provider in the pool's namespace.
func (r *run) hasProvider(name string) bool {
	return r.HasProvider != nil && r.HasProvider(r.key.Namespace, name)
}

// setStatus writes the pool's status, and tells the Guard that this installation has done so.
func (r *run) setStatus(ctx context.Context, status v1alpha1.ProxyPoolStatus) (*v1alpha1.ProxyPool, error) {
	pool, err := r.cluster.setStatus(ctx, r.pool, status)
	rejection.Report(r.Events, v1alpha1.KindProxyPool, r.pool, "writing the status", err)
	if err != nil {
		r.Overlap.Wrote(overlapObject(r.pool), err)
		return nil, fmt.Errorf("writing the status: %w", err)
	}
	r.Overlap.Wrote(overlapObject(pool), nil)
	return pool, nil
}
