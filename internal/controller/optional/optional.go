// Package optional watches a kind that the operator can do without. Such a kind has a cache of its own, so that the operator also starts
// in a cluster that lacks its CRD or the permissions for it.
package optional

import (
	"context"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

const (
	// retry is how often the operator checks whether it can watch the kind now.
	retry = 10 * time.Second
	// retryAfterFault follows any other error. It is short, because the operator serves no leases until it knows the Budgets and Sites.
	retryAfterFault = time.Second
)

// Kind is a kind and where to watch it.
type Kind struct {
	// Object and List are empty values of the kind.
	Object client.Object
	List   client.ObjectList
	// Namespace is empty for all namespaces.
	Namespace string
	// Transform replaces the default, which strips the managed fields. If it changes the type, only the informer can be used.
	Transform toolscache.TransformFunc
	// NewInformer replaces the cache's default. It can be nil.
	NewInformer NewInformer
	// Warning is logged once each time that the kind becomes unavailable.
	Warning string
	// Unavailable, if set, is called after each try that finds the CRD or the permissions missing.
	Unavailable func(err error)
	Log         logr.Logger
	Clock       clock.PassiveClock
}

// NewInformer creates the informer of a cache.
type NewInformer = func(toolscache.ListerWatcher, runtime.Object, time.Duration, toolscache.Indexers) toolscache.SharedIndexInformer

// Use works with a cache that has synced. It blocks until ctx ends, which also happens when the kind becomes unavailable.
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
		if unavailable(err) {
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

func unavailable(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsNotFound(err) || apierrors.IsForbidden(err)
}

// watchOnce runs a cache until ctx ends or the kind becomes unavailable.
func (k Kind) watchOnce(ctx context.Context, mgr manager.Manager, use Use) error {
	if err := mgr.GetAPIReader().List(ctx, k.List, client.InNamespace(k.Namespace), client.Limit(1)); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	opts := cache.Options{
		HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(), DefaultTransform: cache.TransformStripManagedFields(),
		NewInformer: k.NewInformer,
		DefaultWatchErrorHandler: func(ctx context.Context, reflector *toolscache.Reflector, err error) {
			if unavailable(err) {
				stop(err)
			} else {
				toolscache.DefaultWatchErrorHandler(ctx, reflector, err)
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
		err = use(ctx, objects, informer)
	}
	stop(err)
	return context.Cause(ctx)
}
