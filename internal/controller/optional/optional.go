// Package optional watches a kind that the operator can do without. Such a kind has a cache of its
// own, so that the operator also starts in a cluster that lacks its CRD or the permissions for it.
package optional

import (
	"context"
	"errors"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// retry is how often the operator checks whether it can watch the kind now.
	retry = 10 * time.Second
	// retryAfterFault follows any other error. It is short, because the operator serves no leases
	// until it knows the Budgets and Sites.
	retryAfterFault = time.Second
	// checkTimeout bounds the requests that find out whether the kind is available.
	checkTimeout = 10 * time.Second
)

// Kind is a kind and where to watch it.
type Kind struct {
	// Object and List are empty values of the kind.
	Object client.Object
	List   client.ObjectList
	// Namespace is empty for all namespaces.
	Namespace string
	// Transform replaces the default, which strips the managed fields. If it changes the type, only
	// the informer can be used.
	Transform toolscache.TransformFunc
	Informers Informers
	// Warning is logged once each time that the kind becomes unavailable.
	Warning string
	// Unavailable, if set, is called after each try that finds the CRD or the permissions missing.
	Unavailable func(err error)
	Log         logr.Logger
	Clock       clock.PassiveClock
}

// Informers creates the informers of caches, and reports the kinds that cannot be read.
type Informers interface {
	NewInformer(lw toolscache.ListerWatcher, object runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer
	// SetDenied notes why the operator may not read the kind of object. A nil error ends that.
	SetDenied(object runtime.Object, err error)
}

// Use works with a cache that has synced. It blocks until ctx ends, which also happens when the
// kind becomes unavailable.
type Use func(ctx context.Context, objects client.Reader, informer cache.Informer) error

// Watch calls use whenever the cluster allows the kind to be watched. It blocks until ctx ends.
func (k Kind) Watch(ctx context.Context, mgr manager.Manager, use Use) {
	told := false
	for {
		started := k.Clock.Now()
		err := k.watchOnce(ctx, mgr, use)
		if ctx.Err() != nil {
			return
		}
		if k.Clock.Since(started) >= retry {
			told = false
		}

		wait := retryAfterFault
		if errors.As(err, new(unavailableError)) {
			wait = retry
			if !told {
				told = true
				k.Log.Info(k.Warning, "error", err.Error())
			}
			if k.Unavailable != nil {
				k.Unavailable(err)
			}
		}

		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// unavailableError says that the kind's CRD or the permissions for it are confirmed to be missing.
type unavailableError struct{ error }

// Unwrap returns the API server's error.
func (e unavailableError) Unwrap() error { return e.error }

func looksUnavailable(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsNotFound(err) || apierrors.IsForbidden(err)
}

// check returns an unavailableError if the CRD or the permissions are missing, and nil otherwise.
// Other faults are left to the informer, which retries and reports them.
//
// An API server that is starting denies everything until it has read the roles. So a refusal counts
// only if it is repeated after a list of Proxies has worked.
func (k Kind) check(ctx context.Context, mgr manager.Manager) error {
	api, err := client.NewWithWatch(mgr.GetConfig(), client.Options{
		HTTPClient: mgr.GetHTTPClient(),
		Scheme:     mgr.GetScheme(),
		Mapper:     mgr.GetRESTMapper(),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	if !looksUnavailable(k.listAndWatch(ctx, api)) {
		return nil
	}
	if proxiesWork := api.List(ctx, &v1alpha1.ProxyList{},
		client.InNamespace(k.Namespace), client.Limit(1)) == nil; !proxiesWork {
		return nil
	}

	err = k.listAndWatch(ctx, api)
	switch {
	case apierrors.IsForbidden(err):
		k.Informers.SetDenied(k.Object, err)
	case looksUnavailable(err):
		k.Informers.SetDenied(k.Object, nil) // Without the CRD, there are no objects to miss.
	default:
		return nil
	}
	return unavailableError{err}
}

// listAndWatch makes both requests that an informer needs, without reading many objects.
func (k Kind) listAndWatch(ctx context.Context, api client.WithWatch) error {
	if err := api.List(ctx, k.List, client.InNamespace(k.Namespace), client.Limit(1)); err != nil {
		return err
	}

	from := &metav1.ListOptions{ResourceVersion: k.List.GetResourceVersion()}
	events, err := api.Watch(ctx, k.List, &client.ListOptions{Namespace: k.Namespace, Raw: from})
	if err == nil {
		events.Stop()
	}
	return err
}

// watchOnce runs a cache until ctx ends or the kind becomes unavailable.
func (k Kind) watchOnce(ctx context.Context, mgr manager.Manager, use Use) error {
	if err := k.check(ctx, mgr); err != nil {
		return err
	}

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	opts := cache.Options{
		HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(),
		DefaultTransform: cache.TransformStripManagedFields(),
		NewInformer:      k.Informers.NewInformer,
		DefaultWatchErrorHandler: func(ctx context.Context, reflector *toolscache.Reflector, err error) {
			if !looksUnavailable(err) {
				toolscache.DefaultWatchErrorHandler(ctx, reflector, err)
			} else if confirmed := k.check(ctx, mgr); confirmed != nil {
				stop(confirmed)
			}
		},
	}

	if k.Transform != nil {
		opts.DefaultTransform = k.Transform
	}
	if k.Namespace != "" {
		opts.DefaultNamespaces = map[string]cache.Config{k.Namespace: {}}
	}

	objects, err := cache.New(mgr.GetConfig(), opts)
	if err != nil {
		return err
	}

	go func() { stop(objects.Start(ctx)) }()
	informer, err := objects.GetInformer(ctx, k.Object)
	if err == nil && objects.WaitForCacheSync(ctx) {
		k.Informers.SetDenied(k.Object, nil)
		err = use(ctx, objects, informer)
	}
	stop(err)
	return context.Cause(ctx)
}
