package console

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// maxNamespaces bounds the requests for a user who may list objects only namespace by namespace.
	maxNamespaces = 20
	maxEvents     = 15
)

var errNoCluster = errors.New("this console has no access to Kubernetes; pass --kubeconfig or --context")

func (c *Console) listPools(ctx context.Context) ([]v1alpha1.ProxyPool, error) {
	return listPermitted(ctx, c, func(in kube.InNamespace) ([]v1alpha1.ProxyPool, error) {
		var list v1alpha1.ProxyPoolList
		err := c.o.Kube.List(ctx, &list, in)
		return list.Items, err
	})
}

// listPermitted lists namespace by namespace if the user may not list cluster-wide.
func listPermitted[T any](ctx context.Context, c *Console, list func(kube.InNamespace) ([]T, error)) ([]T, error) {
	if c.o.Kube == nil {
		return nil, errNoCluster
	}

	all, err := list(kube.InNamespace(c.o.Namespace))
	if !apierrors.IsForbidden(err) || c.o.Namespace != "" {
		return all, err
	}

	for _, namespace := range c.knownNamespaces(ctx) {
		switch items, failure := list(kube.InNamespace(namespace)); {
		case failure == nil:
			all = append(all, items...)
			err = nil
		case !apierrors.IsForbidden(failure):
			return nil, failure
		}
	}
	return all, err
}

func (c *Console) knownNamespaces(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()

	namespaces := []string{cmp.Or(c.o.HomeNamespace, corev1.NamespaceDefault)}
	for _, p := range c.feeds.proxies.get(ctx).value {
		if len(namespaces) < maxNamespaces && !slices.Contains(namespaces, p.Namespace) {
			namespaces = append(namespaces, p.Namespace)
		}
	}
	return namespaces
}

func (c *Console) listProviders(ctx context.Context) ([]v1alpha1.ProviderHealth, error) {
	if c.o.Kube == nil {
		return nil, errNoCluster
	}
	var list v1alpha1.ProviderHealthList
	err := c.o.Kube.List(ctx, &list)
	return list.Items, err
}

func (c *Console) getProxy(ctx context.Context, key kube.ObjectKey) (*v1alpha1.Proxy, error) {
	if c.o.Kube == nil {
		return nil, errNoCluster
	}
	var proxy v1alpha1.Proxy
	return &proxy, c.o.Kube.Get(ctx, key, &proxy)
}

type event struct {
	Type, Reason, Message string
	Time                  time.Time
}

// listEvents returns the latest Events of a Proxy, newest first.
func (c *Console) listEvents(ctx context.Context, key kube.ObjectKey) ([]event, error) {
	if c.o.Kube == nil {
		return nil, errNoCluster
	}

	var list corev1.EventList
	if err := c.o.Kube.List(ctx, &list, kube.InNamespace(key.Namespace),
		kube.MatchingFields{"involvedObject.name": key.Name}); err != nil {
		return nil, err
	}

	list.Items = slices.DeleteFunc(list.Items, func(e corev1.Event) bool { return e.InvolvedObject.Kind != "Proxy" })
	events := make([]event, 0, len(list.Items))
	for _, e := range list.Items {
		at := cmp.Or(e.LastTimestamp.Time, e.EventTime.Time, e.CreationTimestamp.Time)
		if e.Series != nil {
			at = e.Series.LastObservedTime.Time
		}
		events = append(events, event{Type: e.Type, Reason: e.Reason, Message: e.Message, Time: at})
	}

	slices.SortStableFunc(events, func(a, b event) int { return b.Time.Compare(a.Time) })
	return events[:min(len(events), maxEvents)], nil
}
