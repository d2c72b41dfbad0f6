package v1alpha1_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// pool returns a manifest with two replicas of the provider local, with the given top-level fields of the spec replaced.
func pool(t *testing.T, fields string) object {
	t.Helper()
	spec := object{"replicas": 2, "template": object{"spec": object{"provider": "local"}}}
	var changed object
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &changed); err != nil {
		t.Fatal(err)
	}
	maps.Copy(spec, changed)
	return build(spec, []edit{top("kind", v1alpha1.KindProxyPool)})
}

func attributes(prefix string, n int) (text string) {
	for i := range n {
		text += fmt.Sprintf("%s%d: v, ", prefix, i)
	}
	return "attributes: {" + text + "}"
}

func TestProxyPool_AcceptsValidSpecs(t *testing.T) {
	ns := newNamespace(t)
	for _, fields := range []string{
		`replicas: 0`,
		`replicas: null, autoscaling: {minReplicas: 0, maxReplicas: 50, loadPerProxy: 10, spare: 0, scaleDownDelay: 10m}`,
		`template: {spec: {}}, placements: [{name: a, provider: one}, {name: b, provider: two, weight: 0, placement: {zone: fsn1}, attributes: {city: x}}]`,
		`template: {metadata: {labels: {team: shop}, annotations: {crawl.example.com/replace: "now 1"}}, spec: {mode: Managed, provider: local, healthCheck: null}}`,
		`rotation: {maxAge: 6h, afterBans: 1, maxPerHour: 60}, strategy: {maxSurge: 25%, maxUnavailable: 0}`,
		`strategy: {maxSurge: 0, maxUnavailable: 10%}`,
	} {
		u, err := create(t, ns, pool(t, fields))
		if err != nil {
			t.Fatalf("%s: %v", fields, err)
		}
		p := &v1alpha1.ProxyPool{}
		if err := kube(t).Get(t.Context(), client.ObjectKeyFromObject(u), p); err != nil {
			t.Fatalf("%s does not decode: %v", fields, err)
		}
		p.Spec.Template.Spec.Provider = "another"
		if err := kube(t).Update(t.Context(), p); err != nil {
			t.Errorf("%s: changing the provider: %v", fields, err)
		}
	}
}

func TestProxyPool_RejectsContradictionsWithTheFieldName(t *testing.T) {
	ns := newNamespace(t)
	for _, c := range []struct{ fields, field, want string }{
		{`replicas: null`, "replicas", "exactly one"},
		{`autoscaling: {maxReplicas: 3}`, "replicas", "exactly one"},
		{`replicas: 10001`, "replicas", "less than or equal to 10000"},
		{`replicas: null, autoscaling: {minReplicas: 4, maxReplicas: 3}`, "autoscaling.minReplicas", "greater than maxReplicas"},
		{`replicas: null, autoscaling: {spare: 3, maxReplicas: 3}`, "autoscaling.spare", "less than maxReplicas"},
		{`replicas: null, autoscaling: {maxReplicas: 3, scaleDownDelay: 0s}`, "autoscaling.scaleDownDelay", "between 1s and 24h"},
		{`replicas: null, autoscaling: {maxReplicas: 3, loadPerProxy: 3}, template: {spec: {provider: a, maxConcurrentLeases: 2}}`, "autoscaling.loadPerProxy", "maxConcurrentLeases"},
		{`template: {spec: {}}`, "template.spec.provider", "required"},
		{`template: {spec: {}}, placements: [{name: a, provider: one}, {name: b}]`, "template.spec.provider", "every placement"},
		{`template: {spec: {provider: a, mode: External}}`, "template.spec.mode", "only have Managed"},
		{`template: {spec: {provider: a, attributes: {pool: x}}}`, "template.spec.attributes", "set by the operator"},
		{`template: {spec: {provider: a, attributes: {"a b": x}}}`, "template.spec.attributes", "keys must"},
		{`template: {spec: {provider: a, healthCheck: {interval: 2s, timeout: 3s}}}`, "template.spec.healthCheck.timeout", "longer than interval"},
		{`template: {spec: {provider: a}, metadata: {labels: {crawl.example.com/pool: x}}}`, "template.metadata.labels", "set by the operator"},
		{`template: {spec: {provider: a}, metadata: {annotations: {"a b": x}}}`, "template.metadata.annotations", "keys must"},
		{`placements: [{name: a}, {name: a}]`, "placements[1]", "Duplicate"},
		{`placements: [{name: a, weight: 0}]`, "placements", "weight above 0"},
		{`placements: [{name: a, attributes: {pool: x}}]`, "placements[0].attributes", "set by the operator"},
		{`placements: [{name: a, ` + attributes("p", 8) + `}], template: {spec: {provider: a, ` + attributes("t", 24) + `}}`, "placements", "31 attributes"},
		{`rotation: {maxAge: 1d}`, "rotation.maxAge", "must be a duration"},
		{`rotation: {maxAge: 1s}`, "rotation.maxAge", "between 1m and"},
		{`rotation: {afterBans: 0}`, "rotation.afterBans", "greater than or equal to 1"},
		{`strategy: {maxSurge: 0}`, "strategy.maxSurge", "both be 0"},
		{`strategy: {maxSurge: 0%, maxUnavailable: 0}`, "strategy.maxSurge", "both be 0"},
		{`strategy: {maxSurge: "5"}`, "strategy.maxSurge", "percentage"},
		{`strategy: {maxUnavailable: 101%}`, "strategy.maxUnavailable", "percentage"},
		{`strategy: {maxUnavailable: 99999999999}`, "strategy.maxUnavailable", "from 0 to 10000"},
	} {
		_, err := create(t, ns, pool(t, c.fields))
		wantRejected(t, err, "spec."+c.field, c.want, c.fields)
	}
	long := pool(t, "")
	top("metadata.name", strings.Repeat("a", 64))(long)
	if _, err := create(t, ns, long); err == nil || !strings.Contains(err.Error(), "metadata.name must be at most 63") {
		t.Errorf("a name of 64 characters: %v", err)
	}
}
