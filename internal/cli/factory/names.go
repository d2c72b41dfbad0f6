package factory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// DisplayName is the form in which lists show a name, and in which commands accept it.
func (in *Installation) DisplayName(namespace, name string) string {
	return in.Shorten(namespace + "/" + name)
}

// Shorten is DisplayName for NAMESPACE/NAME.
func (in *Installation) Shorten(key string) string {
	return strings.TrimPrefix(key, in.HomeNamespace()+"/")
}

// HomeNamespace returns the namespace in which a name needs no prefix.
func (in *Installation) HomeNamespace() string {
	in.homeOnce.Do(func() {
		_, home, _ := in.KubeConfig() // With only an API URL, there is no context.
		in.home = cmp.Or(in.flags.namespace, home, metav1.NamespaceDefault)
	})
	return in.home
}

// Named returns the items with the given names, or all without names.
func Named[T any](
	in *Installation, kind string, items []T, names []string, key func(T) (namespace, name string),
) ([]T, error) {
	if len(names) == 0 {
		return items, nil
	}

	var out []T
	for _, want := range names {
		i := slices.IndexFunc(items, func(item T) bool {
			namespace, name := key(item)
			return want == namespace+"/"+name || want == in.DisplayName(namespace, name)
		})
		if i < 0 {
			return nil, exit.NotFoundf("there is no %s %q", kind, want)
		}
		out = append(out, items[i])
	}
	return out, nil
}

// ListNames fills list with the objects of a namespace, or of all for "", and returns their names.
func ListNames(ctx context.Context, c kube.Client, list kube.ObjectList, namespace string) (names []string, err error) {
	if err := c.List(ctx, list, kube.InNamespace(namespace)); err != nil {
		return nil, err
	}

	err = meta.EachListItem(list, func(item runtime.Object) error {
		if o, ok := item.(kube.Object); ok {
			names = append(names, o.GetName())
		}
		return nil
	})
	return names, err
}
