package manifest

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// Format returns the YAML of the parts of a stored object that a user can change. kind is its kind
// in v1alpha1.
func Format(kind string, o client.Object) ([]byte, error) {
	data, err := jsonv2.Marshal(o, json.DefaultOptionsV1(), pricing.StateTiers)
	if err != nil {
		return nil, err
	}

	var fields map[string]any
	if err := utiljson.Unmarshal(data, &fields); err != nil {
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
