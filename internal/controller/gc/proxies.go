package gc

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/stagger"
)

// The RBAC permissions that the collector needs.
//
// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=get;list
// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch

// pageSize is the number of Proxies per list request. It limits the memory that one page takes.
const pageSize = 200

// liveUIDs returns the UIDs of all Proxies that the operator manages, including Proxies that are
// being deleted. It returns an error rather than a partial result. It reads only metadata, so that
// a Proxy that this version cannot decode still counts as existing.
func (c *Collector) liveUIDs(ctx context.Context) (set[string], error) {
	uids := set[string]{}
	// Staggering the page requests keeps the list from raising the operator's peak memory. It stops
	// after a quarter of the interval, to leave time for the rest of the sweep.
	pauses, cancel := context.WithTimeout(ctx, c.o.Interval/4)
	defer cancel()

	for line, token := stagger.New(), ""; ; {
		done := line.Wait(pauses)
		page, err := c.page(ctx, token)
		done()
		if err != nil {
			return nil, err
		}

		for i := range page.Items {
			if page.Items[i].UID == "" {
				return nil, fmt.Errorf("%s/%s was listed without a UID", page.Items[i].Namespace, page.Items[i].Name)
			}
			uids.add(string(page.Items[i].UID))
		}

		token = page.Continue
		if token != "" {
			continue
		}
		if left := page.RemainingItemCount; left != nil && *left > 0 {
			return nil, fmt.Errorf("the list ends with %d Proxies still to come", *left)
		}
		return uids, nil
	}
}

func (c *Collector) page(ctx context.Context, token string) (*metav1.PartialObjectMetadataList, error) {
	ctx, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()

	page := &metav1.PartialObjectMetadataList{}
	page.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProxyList"))
	opts := []client.ListOption{client.Limit(pageSize), client.Continue(token)}
	if c.o.Namespace != "" {
		opts = append(opts, client.InNamespace(c.o.Namespace))
	}
	return page, c.o.Live.List(ctx, page, opts...)
}

// gone rereads the orphan's Proxy from the API server. It returns true if the Proxy does not exist,
// or if a Proxy with another UID now has the name. If it returns an error, the result is unknown.
func (c *Collector) gone(ctx context.Context, o Orphan) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()

	p := &metav1.PartialObjectMetadata{}
	p.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
	err := c.o.Live.Get(ctx, types.NamespacedName{Namespace: o.Namespace, Name: o.Name}, p)
	switch {
	case err == nil && p.UID == "":
		return false, errors.New("the Proxy was read without a UID")
	case err == nil:
		return string(p.UID) != o.UID, nil
	case absent(err, o.Name):
		return true, nil
	}
	return false, err
}

// absent reports whether err says that the named object does not exist. An API server also returns
// 404 if it does not serve the resource at all, because the CRD is missing or not yet loaded after
// a start. That response has no Status body, so client-go synthesizes a Status with the cause
// UnexpectedServerResponse, for which absent returns false.
func absent(err error, name string) bool {
	var status apierrors.APIStatus
	if !apierrors.IsNotFound(err) || !errors.As(err, &status) {
		return false
	}
	details := status.Status().Details
	return details != nil && details.Name == name &&
		!apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse)
}
