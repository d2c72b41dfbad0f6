package proxy

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Names of the cache's indices over Proxies.
const (
	IndexProvider        = "spec.provider"
	IndexCloudInitSecret = "spec.cloudInit.secretRef.name"
	IndexAuthSecret      = "spec.auth.secretRef.name"
)

// Waits of a Proxy whose pass could not read or write the API server.
const errorBackoff, errorBackoffLimit = 10 * time.Millisecond, 30 * time.Second

// getter is client.Reader's Get.
type getter func(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error

// AddIndices registers the indices that the reconciler lists by. It does not block.
func AddIndices(ctx context.Context, indexer client.FieldIndexer) error {
	fields := map[string]func(*v1alpha1.Proxy) []string{
		IndexProvider: func(p *v1alpha1.Proxy) []string {
			if p.Spec.Provider == "" {
				return nil
			}
			return []string{p.Spec.Provider}
		},
		IndexCloudInitSecret: func(p *v1alpha1.Proxy) []string {
			if ci := p.Spec.CloudInit; ci != nil && ci.SecretRef != nil {
				return []string{ci.SecretRef.Name}
			}
			return nil
		},
		// The Secrets of spec.auth and spec.tls have the same label, and so the same cache.
		IndexAuthSecret: func(p *v1alpha1.Proxy) (names []string) {
			if p.Spec.Auth != nil {
				names = append(names, p.Spec.Auth.SecretRef.Name)
			}
			if p.Spec.TLS != nil {
				names = append(names, p.Spec.TLS.SecretRef.Name)
			}
			return names
		},
	}
	for name, field := range fields {
		err := indexer.IndexField(ctx, &v1alpha1.Proxy{}, name, func(o client.Object) []string {
			return field(o.(*v1alpha1.Proxy)) //nolint:forcetypeassert // the index is over Proxies
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Wakers are what wakes Proxies besides their own changes.
type Wakers struct {
	// CloudInit and Auth hold the Secrets of their label.
	CloudInit cache.Cache
	Auth      cache.Cache
	// Triggers is fed by observation and health.
	Triggers *Triggers
	// Fleet shows when a slot of a budget has been freed.
	Fleet *fleet.Store
	// Synced is closed once Fleet has every Proxy. No pass runs before that, because the budgets would miss the slots that are held.
	Synced <-chan struct{}
}

// What the manifests have to grant. Secrets are watched by label, but RBAC cannot select by label: whoever takes over the
// operator's service account reads every Secret of the namespaces that it is granted for.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies/status,verbs=patch
// +kubebuilder:rbac:groups="",resources=secrets,verbs=list;watch
// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch

// SetupWithManager registers the controller. workers bounds the passes that run side by side.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, w Wakers, workers int) error {
	r.triggers = w.Triggers
	skipOwnWrites := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return r.ownWrites.shouldEnqueue(client.ObjectKeyFromObject(e.ObjectNew), e.ObjectNew.GetResourceVersion())
	}}
	return ctrl.NewControllerManagedBy(mgr).
		Named("proxy").
		For(&v1alpha1.Proxy{}, builder.WithPredicates(skipOwnWrites)).
		WatchesRawSource(source.Kind(w.CloudInit, &corev1.Secret{}, r.proxiesOf(IndexCloudInitSecret))).
		WatchesRawSource(source.Kind(w.Auth, &corev1.Secret{}, r.proxiesOf(IndexAuthSecret))).
		WatchesRawSource(w.Triggers).
		WatchesRawSource(r.freedSlots(w.Fleet)).
		WatchesRawSource(fleetSync(w.Synced)).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: workers,
			// The default grows to a quarter of an hour: so long after an outage of the API server nothing would be written.
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](errorBackoff, errorBackoffLimit),
		}).
		Complete(traced{r})
}

// fleetSync is a source without events. The controller starts its workers only when all of its sources have synced.
type fleetSync <-chan struct{}

func (fleetSync) Start(context.Context, workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	return nil
}

func (s fleetSync) WaitForSync(ctx context.Context) error {
	select {
	case <-s:
	case <-ctx.Done():
		if !errors.Is(ctx.Err(), context.Canceled) { // a stop before the sync is no failure
			return ctx.Err()
		}
	}
	return nil
}

func (fleetSync) String() string { return "the fleet" }

// proxiesOf maps a Secret to the Proxies that refer to it.
func (r *Reconciler) proxiesOf(index string) handler.TypedEventHandler[*corev1.Secret, reconcile.Request] {
	return handler.TypedEnqueueRequestsFromMapFunc(func(ctx context.Context, s *corev1.Secret) []reconcile.Request {
		var list v1alpha1.ProxyList
		if err := r.Client.List(ctx, &list, client.InNamespace(s.Namespace), client.MatchingFields{index: s.Name}, client.UnsafeDisableDeepCopy); err != nil {
			ctrl.LoggerFrom(ctx).Error(err, "listing the Proxies of a Secret", "secret", s.Name)
			return nil
		}
		out := make([]reconcile.Request, len(list.Items))
		for i := range list.Items {
			out[i].NamespacedName = client.ObjectKeyFromObject(&list.Items[i])
		}
		return out
	})
}
