package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// get reads the pool, Site, Budget or Proxy that an argument names, as NAME or NAMESPACE/NAME.
func get(ctx context.Context, c kube.Client, namespace, arg string, into kube.Object) error {
	kind, list := "proxy", "proxies"
	switch into.(type) {
	case *v1alpha1.ProxyPool:
		kind, list = "pool", "pools"
	case *v1alpha1.Site:
		kind, list = "site", "sites"
	case *v1alpha1.Budget:
		kind, list = "budget", "budgets"
	}
	key := kube.ObjectKey{Namespace: namespace, Name: arg}
	if namespace, name, ok := strings.Cut(arg, "/"); ok {
		key = kube.ObjectKey{Namespace: namespace, Name: name}
	}
	if len(validation.IsDNS1123Label(key.Namespace))+len(validation.IsDNS1123Subdomain(key.Name)) > 0 {
		return usagef("%q is not the name of a %s; epx get %s lists them", arg, kind, list)
	}
	err := c.Get(ctx, key, into)
	if apierrors.IsNotFound(err) {
		return notFoundf("there is no %s %s in the namespace %s; epx get %s lists them", kind, key.Name, key.Namespace, list)
	}
	return err
}

// displayName is the form in which lists show a name, and in which commands accept it.
func (a *app) displayName(namespace, name string) string { return a.shorten(namespace + "/" + name) }

// shorten is displayName for NAMESPACE/NAME.
func (a *app) shorten(key string) string { return strings.TrimPrefix(key, a.homeNamespace()+"/") }

// homeNamespace returns the namespace in which a name needs no prefix.
func (a *app) homeNamespace() string {
	if a.home == "" {
		_, home, _ := a.kubeConfig() // With only an API URL, there is no context.
		a.home = cmp.Or(a.namespace, home, "default")
	}
	return a.home
}

func namesIn(ctx context.Context, c kube.Client, list kube.ObjectList, namespace string) (names []string, err error) {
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

// complete returns a shell completion with the names of the objects that list holds.
func (a *app) complete(list kube.ObjectList) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), 10*time.Second)
		defer cancel()
		a.notes = io.Discard
		var names []string
		if a.checkFlags(cmd) == nil {
			if c, namespace, err := a.kube(ctx); err == nil {
				names, _ = namesIn(ctx, c, list, namespace)
			}
		}
		return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args, name) }), cobra.ShellCompDirectiveNoFileComp
	}
}
