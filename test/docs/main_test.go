package docs

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

func TestMain(m *testing.M) { controlplane.Main(m) }

// dryRun has the API server validate a manifest without storing it. Unknown fields count as errors.
func dryRun(t *testing.T, doc map[string]any) error {
	t.Helper()
	u := &unstructured.Unstructured{Object: doc}
	if slices.Contains(foreignGroups, u.GroupVersionKind().Group) {
		return nil
	}

	cluster, err := client.New(controlplane.Config(t), client.Options{})
	if err != nil {
		return err
	}
	mapping, err := cluster.RESTMapper().RESTMapping(u.GroupVersionKind().GroupKind(), u.GroupVersionKind().Version)
	if err != nil {
		return err
	}
	if mapping.Scope.Name() == "namespace" {
		u.SetNamespace("default") // This namespace always exists.
	}

	return client.WithFieldValidation(cluster, "Strict").Create(t.Context(), u, client.DryRunAll)
}
