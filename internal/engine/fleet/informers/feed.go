// Package informers feeds a fleet.Store from a cluster. It is separate from package fleet so that
// the readers of a Store do not link the Kubernetes client.
package informers

import (
	"context"
	"fmt"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// These are the RBAC permissions that the manifests must grant to a Feed.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=list;watch
// +kubebuilder:rbac:groups="",resources=secrets,verbs=list;watch

// Feed keeps a Store in step with the Proxies and their credentials. Make it with NewFeed.
type Feed struct {
	Store *fleet.Store
	// Proxies holds the Proxy objects, indexed by AuthIndex.
	Proxies cache.Cache
	// Secrets holds the Secrets that are labelled as proxy credentials, and no others.
	Secrets cache.Cache
	// AuthIndex is the name of the index of Proxies by the Secret in spec.auth.
	AuthIndex string
	// AllowTenantTrust lets spec.endpoint.siteCA take effect.
	AllowTenantTrust bool

	synced chan struct{}
	// mu makes it one atomic step to read the caches and to apply the result to the store. See refresh.
	mu        sync.Mutex
	converter *fleet.Converter
}

// NewFeed returns a feed that is not started yet. See the fields of Feed for the arguments.
func NewFeed(store *fleet.Store, proxies, secrets cache.Cache, authIndex string) *Feed {
	return &Feed{
		Store:     store,
		Proxies:   proxies,
		Secrets:   secrets,
		AuthIndex: authIndex,
		synced:    make(chan struct{}),
		converter: fleet.NewConverter(),
	}
}

// Synced is closed once the store holds every Proxy that existed at the start.
func (f *Feed) Synced() <-chan struct{} { return f.synced }

// NeedLeaderElection returns false, so that every replica maintains its read model and a new leader
// starts with a complete model.
func (f *Feed) NeedLeaderElection() bool { return false }

// Start registers for events and blocks until ctx ends.
func (f *Feed) Start(ctx context.Context) error {
	if err := f.register(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// register adds the event handlers. It returns once the store holds the Proxies that already
// existed, or when ctx ends.
func (f *Feed) register(ctx context.Context) error {
	secrets, err := f.Secrets.GetInformer(ctx, &corev1.Secret{})
	if err != nil {
		return fmt.Errorf("watching credentials: %w", err)
	}

	// Wait for the Secrets first. A Proxy whose Secret is not cached yet would briefly become
	// unavailable.
	if !toolscache.WaitForCacheSync(ctx.Done(), secrets.HasSynced) {
		return ctx.Err()
	}

	proxies, err := f.Proxies.GetInformer(ctx, &v1alpha1.Proxy{})
	if err != nil {
		return fmt.Errorf("watching Proxies: %w", err)
	}
	if _, err := secrets.AddEventHandler(handler(func(key types.NamespacedName) {
		f.secretChanged(ctx, key)
	})); err != nil {
		return err
	}

	reg, err := proxies.AddEventHandler(handler(func(key types.NamespacedName) { f.refresh(ctx, key) }))
	if err != nil {
		return err
	}
	if toolscache.WaitForCacheSync(ctx.Done(), reg.HasSynced) {
		close(f.synced)
	}
	return nil
}

// handler returns an event handler that calls changed with the key of each event's object, and
// ignores the rest of the event.
func handler(changed func(types.NamespacedName)) toolscache.ResourceEventHandler {
	tell := func(o any) {
		if lost, ok := o.(toolscache.DeletedFinalStateUnknown); ok {
			o = lost.Obj
		}
		if obj, ok := o.(client.Object); ok {
			changed(client.ObjectKeyFromObject(obj))
		}
	}
	return toolscache.ResourceEventHandlerFuncs{AddFunc: tell, UpdateFunc: func(_, o any) { tell(o) }, DeleteFunc: tell}
}

// refresh updates the store from the caches for the Proxy under key. The events of Proxies and of
// Secrets arrive on separate goroutines, and either may be ahead. The object in an event could thus be
// older than what the store got from the other goroutine, so an event serves only as a trigger. Each
// event arrives after its change has reached the caches, so the last event leaves the store up to date.
func (f *Feed) refresh(ctx context.Context, key types.NamespacedName) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p := &v1alpha1.Proxy{}
	// The Proxy is only read. With a deep copy, each snapshot would hold its own copy of the CA bundle.
	err := f.Proxies.Get(ctx, key, p, client.UnsafeDisableDeepCopy)
	switch {
	case err == nil:
		f.Store.Apply(f.converter.Snapshot(p, f.credentials(ctx, p), f.AllowTenantTrust))
	case apierrors.IsNotFound(err):
		if old := f.Store.Get(key); old != nil {
			f.Store.Remove(key, old.UID)
		}
	case ctx.Err() == nil:
		log.FromContext(ctx).Error(err, "reading a Proxy from the cache", "namespace", key.Namespace, "proxy", key.Name)
	}
}

func (f *Feed) secretChanged(ctx context.Context, secret types.NamespacedName) {
	var list v1alpha1.ProxyList
	if err := f.Proxies.List(ctx, &list, client.InNamespace(secret.Namespace),
		client.MatchingFields{f.AuthIndex: secret.Name}, client.UnsafeDisableDeepCopy); err != nil {
		if ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "listing the Proxies of a credentials Secret",
				"namespace", secret.Namespace, "secret", secret.Name)
		}
		return
	}

	for i := range list.Items {
		f.refresh(ctx, client.ObjectKeyFromObject(&list.Items[i]))
	}
}

// credentials returns the credentials of p, or nil if p names none or they cannot be read. The
// reconciler tells the user the reason.
func (f *Feed) credentials(ctx context.Context, p *v1alpha1.Proxy) *provider.Credentials {
	if p.Spec.Auth == nil {
		return nil
	}

	s := &corev1.Secret{}
	if err := f.Secrets.Get(ctx,
		types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Auth.SecretRef.Name}, s); err != nil {
		return nil
	}

	creds, _, err := fleet.CredentialsOf(p, s, f.Store.Get(client.ObjectKeyFromObject(p)))
	if err != nil {
		return nil
	}
	return creds
}
