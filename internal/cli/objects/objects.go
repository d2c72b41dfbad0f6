// Package objects reads, builds and interprets the Kubernetes objects that several commands work with.
package objects

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// StrictFields makes the API server reject a field that an older CustomResourceDefinition lacks,
// instead of dropping it.
const StrictFields = kube.FieldValidation(metav1.FieldValidationStrict)

// Get reads the pool, Site, Budget or Proxy that an argument names, as NAME or NAMESPACE/NAME.
func Get(ctx context.Context, c kube.Client, namespace, arg string, into kube.Object) error {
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
		return exit.Usagef("%q is not the name of a %s; epx get %s lists them", arg, kind, list)
	}

	err := c.Get(ctx, key, into)
	if apierrors.IsNotFound(err) {
		return exit.NotFoundf("there is no %s %s in the namespace %s; epx get %s lists them",
			kind, key.Name, key.Namespace, list)
	}
	return err
}

// UnlessZero returns the value of an optional field, which is nil for a zero value.
func UnlessZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}

// NotApplied returns a warning if a part of the spec of a Site or a Proxy has no effect.
func NotApplied(conditions []metav1.Condition) []string {
	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionApplied); c != nil &&
		c.Status == metav1.ConditionFalse {
		return []string{c.Message}
	}
	return nil
}
