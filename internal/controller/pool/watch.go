package pool

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/optional"
)

const (
	workers = 4
	// A reconcile is delayed to collect further events, and longer for a larger pool. Each member
	// causes events and each reconcile reads all members, so with a fixed delay the work would grow
	// with the square of the pool's size.
	gather, gatherPerMember, maxGather = 50 * time.Millisecond, 4 * time.Millisecond, 2 * time.Second
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Waker lets other parts of the operator ask for the reconcile of a pool. The zero value is ready
// to use.
type Waker struct {
	wake atomic.Pointer[func(types.NamespacedName)]
}

// Wake asks for a reconcile of the pool under key. It does not block, and does nothing before the
// controller has started.
func (w *Waker) Wake(key types.NamespacedName) {
	if wake := w.wake.Load(); wake != nil {
		(*wake)(key)
	}
}

// enqueuer returns the function behind Wake.
func (r *Reconciler) enqueuer(q queue) func(types.NamespacedName) {
	return func(key types.NamespacedName) {
		r.mu.Lock()
		members := r.memory[key].members
		r.mu.Unlock()
		q.AddAfter(reconcile.Request{NamespacedName: key},
			min(gather+time.Duration(members)*gatherPerMember, maxGather))
	}
}

// Watch says what the controller watches.
type Watch struct {
	// Namespace is empty for all namespaces.
	Namespace string
	Waker     *Waker
	// Synced is closed once the ledger knows every Proxy.
	Synced    <-chan struct{}
	Informers optional.Informers
}

// SetupWithManager registers the controller. ProxyPools have a cache of their own, so that the
// operator also starts in a cluster that lacks their CRD or the permissions for them.
func (r *Reconciler) SetupWithManager(ctx context.Context, mgr ctrl.Manager, w Watch) error {
	for index, nameOf := range map[string]func(*v1alpha1.Proxy) string{
		indexPool:       controllingPool,
		indexFormerPool: formerPool,
	} {
		err := mgr.GetFieldIndexer().IndexField(ctx, &v1alpha1.Proxy{}, index, func(o client.Object) []string {
			if p, ok := o.(*v1alpha1.Proxy); ok && nameOf(p) != "" {
				return []string{nameOf(p)}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	wake := func(objects ...client.Object) {
		for _, o := range objects {
			if key, ok := poolOf(o); ok {
				w.Waker.Wake(key)
			}
		}
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named("pool").
		WatchesRawSource(source.Func(func(ctx context.Context, q queue) error {
			w.Waker.wake.Store(new(r.enqueuer(q)))
			go r.keepWatching(ctx, mgr, w)
			return nil
		})).
		Watches(&v1alpha1.Proxy{}, handler.Funcs{
			CreateFunc: func(_ context.Context, e event.CreateEvent, _ queue) { wake(e.Object) },
			UpdateFunc: func(_ context.Context, e event.UpdateEvent, _ queue) { wake(e.ObjectOld, e.ObjectNew) },
			DeleteFunc: func(_ context.Context, e event.DeleteEvent, _ queue) { wake(e.Object) },
		}).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: workers,
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](100*time.Millisecond,
				30*time.Second),
		}).
		Complete(r)
}

// controllingPool returns the name of the pool that p is a member of, or "".
func controllingPool(p *v1alpha1.Proxy) string {
	if ref := p.PoolRef(); ref != nil {
		return ref.Name
	}
	return ""
}

// poolOf returns the key of a pool, or that of the pool of a present or former member.
func poolOf(o any) (types.NamespacedName, bool) {
	switch o := o.(type) {
	case toolscache.DeletedFinalStateUnknown:
		return poolOf(o.Obj)
	case *v1alpha1.ProxyPool:
		return client.ObjectKeyFromObject(o), true
	case *v1alpha1.Proxy:
		if name := cmp.Or(controllingPool(o), formerPool(o)); name != "" {
			return types.NamespacedName{Namespace: o.Namespace, Name: name}, true
		}
	}
	return types.NamespacedName{}, false
}

// keepWatching watches ProxyPools whenever the cluster allows it, until ctx ends.
func (r *Reconciler) keepWatching(ctx context.Context, mgr ctrl.Manager, w Watch) {
	select {
	case <-w.Synced:
	case <-ctx.Done():
		return
	}

	kind := optional.Kind{
		Object: &v1alpha1.ProxyPool{}, List: &v1alpha1.ProxyPoolList{},
		Namespace: w.Namespace, Log: mgr.GetLogger().WithName("pool"), Clock: r.Clock,
		Warning:   "WARNING: ProxyPools are ignored until their CRD is installed and the operator may list and watch them",
		Informers: w.Informers,
	}
	kind.Watch(ctx, mgr, func(ctx context.Context, pools client.Reader, informer cache.Informer) error {
		r.use(&kubernetes{client: mgr.GetClient(), live: mgr.GetAPIReader(), pools: pools})
		defer r.use(nil)
		return wakeAll(ctx, mgr.GetClient(), informer, w.Waker)
	})
}

// wakeAll wakes every pool now and on each change, until ctx ends.
func wakeAll(ctx context.Context, proxies client.Reader, pools cache.Informer, w *Waker) error {
	wake := func(o any) {
		if key, ok := poolOf(o); ok {
			w.Wake(key)
		}
	}
	if _, err := pools.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    wake,
		UpdateFunc: func(_, o any) { wake(o) },
		DeleteFunc: wake,
	}); err != nil {
		return fmt.Errorf("watching ProxyPools: %w", err)
	}

	// A pool that has gone while nobody was watching may have left members.
	var list v1alpha1.ProxyList
	if err := proxies.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}

	for i := range list.Items {
		wake(&list.Items[i])
	}
	<-ctx.Done()
	return nil
}

func (r *Reconciler) use(c cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cluster = c
}
