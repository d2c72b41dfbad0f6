package reload

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// pageSize is the number of Proxies in one page of a list, which bounds the memory that a page
// takes.
const pageSize = 500

// fieldProvider is the field selector key with which the Proxies of one provider are listed.
const fieldProvider = "spec.provider"

// InUse asks the API server which instance IDs the Proxies of a provider have in their status.
type InUse struct {
	// Live reads from the API server, never from a cache.
	Live client.Reader
	// Namespace is the only namespace that the operator watches. Empty means all namespaces.
	Namespace string
	// Timeout bounds the request for one page of Proxies.
	Timeout time.Duration
}

// IDs implements registry.InUse. It blocks until it has read all pages, and fails rather than
// return only some of the IDs. It decodes only the ID of each Proxy, so that a Proxy whose other
// fields this version does not understand still counts as in use.
func (u InUse) IDs(ctx context.Context, name string) (ids []string, err error) {
	for token := ""; ; {
		page, err := u.page(ctx, name, token)
		if err != nil {
			return nil, err
		}

		for i := range page.Items {
			p := &page.Items[i]
			id, _, err := unstructured.NestedString(p.Object, "status", "providerID")
			if err != nil {
				return nil, fmt.Errorf("reading the status of %s/%s: %w", p.GetNamespace(), p.GetName(), err)
			}
			if id != "" {
				ids = append(ids, id)
			}
		}

		if token = page.GetContinue(); token != "" {
			continue
		}
		if left := page.GetRemainingItemCount(); left != nil && *left > 0 {
			return nil, fmt.Errorf("the Proxy list is incomplete: %d Proxies are missing", *left)
		}
		return ids, nil
	}
}

func (u InUse) page(ctx context.Context, name, token string) (*unstructured.UnstructuredList, error) {
	ctx, cancel := context.WithTimeout(ctx, u.Timeout)
	defer cancel()

	page := &unstructured.UnstructuredList{}
	page.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProxyList"))
	opts := []client.ListOption{
		client.Limit(pageSize), client.Continue(token), client.MatchingFields{fieldProvider: name},
	}
	if u.Namespace != "" {
		opts = append(opts, client.InNamespace(u.Namespace))
	}
	return page, u.Live.List(ctx, page, opts...)
}
