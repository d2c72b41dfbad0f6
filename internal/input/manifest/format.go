package manifest

import (
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Format returns the YAML of the parts of a stored object that a user can change. kind is its kind
// in v1alpha1.
func Format(kind string, o client.Object) ([]byte, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}

	metadata := map[string]any{}
	for _, field := range []string{"name", "namespace", "labels", "annotations"} {
		if value := child(fields, "metadata")[field]; value != nil {
			metadata[field] = value
		}
	}

	return yaml.Marshal(map[string]any{
		"apiVersion": v1alpha1.GroupVersion().String(),
		"kind":       kind,
		"metadata":   metadata,
		"spec":       fields["spec"],
	})
}
