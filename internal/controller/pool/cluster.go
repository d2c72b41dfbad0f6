package pool

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// +kubebuilder:rbac:groups=crawl.example.com,resources=proxypools,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxypools/status;proxypools/finalizers,verbs=update
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=list;watch;create;patch;delete

// indexPool is the cache's index of Proxies by the name of the pool that controls them.
const indexPool = "pool"

// indexFormerPool is the cache's index of Proxies by formerPool.
const indexFormerPool = "formerPool"

// pageSize bounds the memory that one response of the API server takes. All pages of a list are
// from the same moment.
const pageSize = 500

// cluster is what the Reconciler needs of Kubernetes. What it returns must not be changed. Every
// write fails with a conflict if the object has changed since it was read.
type cluster interface {
	// pool returns nil if there is none. With live it reads at the API server, and otherwise from a
	// cache.
	pool(ctx context.Context, key types.NamespacedName, live bool) (*v1alpha1.ProxyPool, error)
	// members returns the Proxies that are controlled by a pool of that name, whatever its UID.
	members(ctx context.Context, key types.NamespacedName, live bool) ([]*v1alpha1.Proxy, error)
	// unowned returns the cached Proxies whose formerPool has that name.
	unowned(ctx context.Context, key types.NamespacedName) ([]*v1alpha1.Proxy, error)

	setStatus(ctx context.Context, pool *v1alpha1.ProxyPool, status v1alpha1.ProxyPoolStatus) (*v1alpha1.ProxyPool, error)
	setFinalizer(ctx context.Context, pool *v1alpha1.ProxyPool, present bool) error

	create(ctx context.Context, p *v1alpha1.Proxy) error
	// dryRun changes p to what its creation would store.
	dryRun(ctx context.Context, p *v1alpha1.Proxy) error
	update(ctx context.Context, from, to *v1alpha1.Proxy) error
	// delete checks only the UID, because a member's status changes all the time.
	delete(ctx context.Context, p *v1alpha1.Proxy) error

	// dryRunUpdate and dryRunDelete return the error that update and delete would.
	dryRunUpdate(ctx context.Context, from, to *v1alpha1.Proxy) error
	dryRunDelete(ctx context.Context, p *v1alpha1.Proxy) error
}

// kubernetes is the real cluster.
type kubernetes struct {
	// client reads Proxies from the manager's cache.
	client      client.Client
	live, pools client.Reader
}

// Pools returns the cached ProxyPools, or nil while they are not watched. They must not be changed.
// It does not block.
func (r *Reconciler) Pools(ctx context.Context) []v1alpha1.ProxyPool {
	r.mu.Lock()
	k, isWatched := r.cluster.(*kubernetes)
	r.mu.Unlock()

	var list v1alpha1.ProxyPoolList
	if !isWatched || k.pools.List(ctx, &list, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	return list.Items
}

func (k *kubernetes) pool(ctx context.Context, key types.NamespacedName, live bool) (*v1alpha1.ProxyPool, error) {
	pool, reader := &v1alpha1.ProxyPool{}, k.pools
	if live {
		reader = k.live
	}
	if err := reader.Get(ctx, key, pool); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return pool, nil
}

func (k *kubernetes) members(ctx context.Context, key types.NamespacedName, live bool) ([]*v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	if err := k.client.List(ctx, &list, client.InNamespace(key.Namespace),
		client.MatchingFields{indexPool: key.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}

	if live {
		// The API server can select only by label. If somebody has removed a member's label, the
		// whole namespace is listed.
		selector := client.MatchingLabels{v1alpha1.LabelPool: key.Name}
		if slices.ContainsFunc(list.Items, func(p v1alpha1.Proxy) bool {
			return p.Labels[v1alpha1.LabelPool] != key.Name
		}) {
			selector = nil
		}

		list.Items = make([]v1alpha1.Proxy, 0, len(list.Items))
		for next, more := "", true; more; more = next != "" {
			var page v1alpha1.ProxyList
			if err := k.live.List(ctx, &page, client.InNamespace(key.Namespace),
				selector, client.Limit(pageSize), client.Continue(next)); err != nil {
				return nil, err
			}

			for _, p := range page.Items {
				p.ManagedFields = nil // half of the object
				list.Items = append(list.Items, p)
			}
			next = page.Continue
		}
	}

	members := make([]*v1alpha1.Proxy, 0, len(list.Items))
	for i := range list.Items {
		if ref := list.Items[i].PoolRef(); ref != nil && ref.Name == key.Name {
			members = append(members, &list.Items[i])
		}
	}
	return members, nil
}

func (k *kubernetes) unowned(ctx context.Context, key types.NamespacedName) ([]*v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	if err := k.client.List(ctx, &list, client.InNamespace(key.Namespace),
		client.MatchingFields{indexFormerPool: key.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}

	proxies := make([]*v1alpha1.Proxy, len(list.Items))
	for i := range list.Items {
		proxies[i] = &list.Items[i]
	}
	return proxies, nil
}

func (k *kubernetes) setStatus(
	ctx context.Context, pool *v1alpha1.ProxyPool, status v1alpha1.ProxyPoolStatus,
) (*v1alpha1.ProxyPool, error) {
	next := pool.DeepCopy()
	next.Status = *status.DeepCopy()
	return next, k.client.Status().Update(ctx, next)
}

func (k *kubernetes) setFinalizer(ctx context.Context, pool *v1alpha1.ProxyPool, present bool) error {
	next := pool.DeepCopy()
	if controllerutil.RemoveFinalizer(next, v1alpha1.FinalizerMembers); present {
		controllerutil.AddFinalizer(next, v1alpha1.FinalizerMembers)
	}
	return k.client.Patch(ctx, next, client.MergeFromWithOptions(pool, client.MergeFromWithOptimisticLock{}))
}

func (k *kubernetes) create(ctx context.Context, p *v1alpha1.Proxy) error {
	return k.client.Create(ctx, p)
}

func (k *kubernetes) dryRun(ctx context.Context, p *v1alpha1.Proxy) error {
	return k.client.Create(ctx, p, client.DryRunAll)
}

func (k *kubernetes) update(ctx context.Context, from, to *v1alpha1.Proxy) error {
	return k.client.Patch(ctx, to, client.MergeFromWithOptions(from, client.MergeFromWithOptimisticLock{}))
}

func (k *kubernetes) delete(ctx context.Context, p *v1alpha1.Proxy) error {
	return client.IgnoreNotFound(k.client.Delete(ctx, p, client.Preconditions{UID: &p.UID}))
}

func (k *kubernetes) dryRunUpdate(ctx context.Context, from, to *v1alpha1.Proxy) error {
	return k.client.Patch(ctx, to, client.MergeFrom(from), client.DryRunAll)
}

func (k *kubernetes) dryRunDelete(ctx context.Context, p *v1alpha1.Proxy) error {
	return k.client.Delete(ctx, p, client.DryRunAll)
}
