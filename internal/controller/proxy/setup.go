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
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Names of the field indexes on Proxies in the informer cache.
const (
	IndexProvider        = "spec.provider"
	IndexCloudInitSecret = "spec.cloudInit.secretRef.name"
	IndexAuthSecret      = "spec.auth.secretRef.name"
)

// errorBackoff and errorBackoffLimit are the first and the maximum retry delay after a reconcile
// failed to read or write the API server.
const errorBackoff, errorBackoffLimit = 10 * time.Millisecond, 30 * time.Second

// getter has the signature of client.Reader's Get method.
type getter func(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error

// AddIndices registers the field indexes that the reconciler uses to list Proxies. It does not block.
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
		// One index covers the Secrets of both spec.auth and spec.tls, because they have the same
		// label and therefore the same cache.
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
			return field(o.(*v1alpha1.Proxy)) //nolint:forcetypeassert // the index is registered for Proxies only
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Wakers holds the event sources that trigger reconciles, in addition to the watch on Proxies.
type Wakers struct {
	// CloudInit and Auth cache the Secrets with the cloud-init label and the proxy-auth label
	// respectively.
	CloudInit cache.Cache
	Auth      cache.Cache
	// Triggers enqueues Proxies whose instance state or health has changed.
	Triggers *Triggers
	// Fleet is watched so that a Proxy that is queued for replacement is reconciled as soon as
	// another replacement frees its slot.
	Fleet *fleet.Store
	// Synced is closed once Fleet contains every Proxy. No reconcile runs before that, because
	// replacements that are already in progress would not be counted against the limit.
	Synced <-chan struct{}
}

// These are the controller's RBAC permissions. Secrets are watched by label, but RBAC cannot select
// by label, so an attacker who takes over the operator's service account can read every Secret in
// the namespaces where the role is bound.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies/status,verbs=patch
// +kubebuilder:rbac:groups="",resources=secrets,verbs=list;watch
// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch

// SetupWithManager registers the controller with mgr. workers is the maximum number of concurrent
// reconciles.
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
			// The default backoff grows to about 15 minutes, which would delay status updates for
			// that long after an API server outage.
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](errorBackoff,
				errorBackoffLimit),
		}).
		Complete(traced{r})
}

// fleetSync delays the controller's workers until the channel is closed. It is a source that emits
// no events, and relies on the controller waiting for all of its sources to sync.
type fleetSync <-chan struct{}

func (fleetSync) Start(context.Context, workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	return nil
}

func (s fleetSync) WaitForSync(ctx context.Context) error {
	select {
	case <-s:
	case <-ctx.Done():
		if !errors.Is(ctx.Err(), context.Canceled) { // shutting down before the sync is not an error
			return ctx.Err()
		}
	}
	return nil
}

func (fleetSync) String() string { return "the fleet" }

// proxiesOf returns an event handler that enqueues the Proxies that reference a changed Secret,
// which it finds through the given index.
func (r *Reconciler) proxiesOf(index string) handler.TypedEventHandler[*corev1.Secret, reconcile.Request] {
	return handler.TypedEnqueueRequestsFromMapFunc(func(ctx context.Context, s *corev1.Secret) []reconcile.Request {
		var list v1alpha1.ProxyList
		if err := r.Client.List(ctx, &list, client.InNamespace(s.Namespace),
			client.MatchingFields{index: s.Name}, client.UnsafeDisableDeepCopy); err != nil {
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
