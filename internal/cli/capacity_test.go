package cli

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestCapacityWarning(t *testing.T) {
	for _, c := range []struct {
		spec         string
		limit, taken int
		says         string
	}{
		{spec: "replicas: 16", limit: 20},
		{spec: "replicas: 0", limit: 20, taken: 25},
		{spec: "{replicas: 20, strategy: {maxUnavailable: 1}}", limit: 20},
		{spec: "{replicas: 20, strategy: {maxSurge: 0, maxUnavailable: 1%}}", limit: 20},
		{spec: "replicas: 17", limit: 20, says: "can replace only 3 proxies at a time instead of 5. Raise maxInstances to 22"},
		{spec: "replicas: 20", limit: 20, says: "cannot rotate while it has 20 proxies"},
		{spec: "autoscaling: {maxReplicas: 30}", limit: 20, says: "can have only 20 of its 30 proxies"},
		{spec: "replicas: 3", limit: 20, taken: 25, says: "can have no proxy. Raise maxInstances to 29"},
	} {
		var pool v1alpha1.ProxyPool
		if err := yaml.UnmarshalStrict([]byte(c.spec), &pool.Spec); err != nil {
			t.Fatal(err)
		}
		if got := capacityWarning(&pool, c.limit, c.taken); !strings.Contains(got, c.says) || c.says == "" && got != "" {
			t.Errorf("%s with a limit of %d and %d taken: got %q, want %q", c.spec, c.limit, c.taken, got, c.says)
		}
	}
}
