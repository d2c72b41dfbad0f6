package report

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// clusterObjects are the pools and the providers of an installation.
type clusterObjects struct {
	pools     []v1alpha1.ProxyPool
	providers []v1alpha1.ProviderHealth
}

// readCluster adds the problems of providers and pools, and the rejected writes that those do not
// explain. used has the number of proxies by provider.
func (s *Status) readCluster(ctx context.Context, in *factory.Installation, c *factory.API, used map[string]int) error {
	status, err := c.ClusterStatus(ctx)
	if err != nil {
		return err
	}
	found, err := reportedObjects(status, in.Namespace())
	if err != nil {
		return err
	}

	// Kubernetes may show the user more than the token does.
	if c.HasKube {
		s.add(found.readFromKubernetes(ctx, in)...)
	}

	s.pools = found.pools
	s.add(found.problems(in, used)...)
	s.add(unownedProxies(found.pools, in.DisplayName)...)
	s.addRejections(in, status.RejectedWrites)
	return nil
}

// reportedObjects returns what the operator's API reports about a namespace, or about all if that
// is empty.
func reportedObjects(status client.ClusterStatus, namespace string) (clusterObjects, error) {
	pools, poolsErr := decodeEach[v1alpha1.ProxyPool](status.Pools)
	providers, providersErr := decodeEach[v1alpha1.ProviderHealth](status.Providers)
	pools = slices.DeleteFunc(pools, func(p v1alpha1.ProxyPool) bool {
		return namespace != "" && p.Namespace != namespace
	})
	slices.SortFunc(pools, func(a, b v1alpha1.ProxyPool) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return clusterObjects{pools, providers}, errors.Join(poolsErr, providersErr)
}

func decodeEach[T any](encoded []json.RawMessage) ([]T, error) {
	decoded := make([]T, len(encoded))
	for i := range encoded {
		if err := json.Unmarshal(encoded[i], &decoded[i]); err != nil {
			return nil, errors.Join(client.ErrBadAnswer, err)
		}
	}
	return decoded, nil
}

// readFromKubernetes replaces the objects of each kind that the user may list. It returns an item if
// Kubernetes fails.
func (o *clusterObjects) readFromKubernetes(ctx context.Context, in *factory.Installation) []attention.Item {
	var providers v1alpha1.ProviderHealthList
	if err := in.Objects().List(ctx, &providers); err == nil {
		o.providers = providers.Items
	} else if !apierrors.IsForbidden(err) {
		return itemsOf([]string{"the Kubernetes API failed: " + err.Error()})
	}

	var pools v1alpha1.ProxyPoolList
	if in.Objects().List(ctx, &pools) == nil {
		o.pools = pools.Items
	}
	return nil
}

// keepOnly leaves out the other pools, and the providers that only they use.
func (o *clusterObjects) keepOnly(pool string) {
	o.pools = slices.DeleteFunc(o.pools, func(p v1alpha1.ProxyPool) bool { return p.Name != pool })
	o.providers = slices.DeleteFunc(o.providers, func(h v1alpha1.ProviderHealth) bool {
		return !slices.ContainsFunc(o.pools, func(p v1alpha1.ProxyPool) bool {
			return slices.Contains(objects.ProvidersOf(&p), h.Name)
		})
	})
}
