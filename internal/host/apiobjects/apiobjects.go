// Package apiobjects reads Sites and Budgets through the HTTP API, for those who have no access to
// Kubernetes. The objects have no metadata but their names, and the creation time of a Budget.
package apiobjects

import (
	"context"
	"encoding/json"
	"errors"
	"iter"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Sites returns those of a namespace, or of all if that is empty.
func Sites(ctx context.Context, c *client.Client, namespace string) ([]v1alpha1.Site, error) {
	return decodeAll(c.Sites(ctx), namespace, func(s *v1alpha1.Site) (*metav1.ObjectMeta, any, any) {
		return &s.ObjectMeta, &s.Spec, &s.Status
	})
}

// Budgets is like Sites.
func Budgets(ctx context.Context, c *client.Client, namespace string) ([]v1alpha1.Budget, error) {
	return decodeAll(c.Budgets(ctx), namespace, func(b *v1alpha1.Budget) (*metav1.ObjectMeta, any, any) {
		return &b.ObjectMeta, &b.Spec, &b.Status
	})
}

func decodeAll[T any](
	objects iter.Seq2[client.Object, error],
	namespace string,
	parts func(*T) (metadata *metav1.ObjectMeta, spec, status any),
) ([]T, error) {
	var all []T
	for o, err := range objects {
		if err != nil {
			return nil, err
		}
		if namespace != "" && o.Namespace != namespace {
			continue
		}

		var decoded T
		metadata, spec, status := parts(&decoded)
		*metadata = metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name, CreationTimestamp: metav1.NewTime(o.CreatedAt)}
		if err := errors.Join(json.Unmarshal(o.Spec, spec), json.Unmarshal(o.Status, status)); err != nil {
			return nil, errors.Join(client.ErrBadAnswer, err)
		}
		all = append(all, decoded)
	}
	return all, nil
}
