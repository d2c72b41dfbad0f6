package manifests

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/diff"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

// variants lists installations, each described both as kustomize components and as Helm values.
var variants = []struct {
	name       string
	components []string
	values     string
}{
	{"base", nil, ""},
	{"kubernetes", []string{"components/provider-kubernetes"}, "providers: {kubernetes: {enabled: true}}"},
	{
		"kubernetes in one namespace", []string{"components/provider-kubernetes-one-namespace"},
		"providers: {kubernetes: {enabled: true, namespaces: [" + podsOnly + "], createNamespaces: true}}",
	},
	{"kvm", []string{"components/provider-kvm"}, "providers: {kvm: {enabled: true}}"},
	{"gcp", []string{"components/provider-gcp"}, "providers: {gcp: {enabled: true}}"},
	{"aws", []string{"components/provider-aws"}, "providers: {aws: {enabled: true}}"},
	{"digitalocean", []string{"components/provider-digitalocean"}, "providers: {digitalocean: {enabled: true}}"},
	{"hetzner", []string{"components/provider-hetzner"}, "providers: {hetzner: {enabled: true}}"},
	{"TLS", []string{"components/discovery-tls"}, "discovery: {tls: {existingSecret: egress-proxies-discovery-tls}}"},
	{"named tokens", []string{"components/named-tokens"}, "discovery: {namedTokens: {existingSecret: egress-proxies-tokens}}"},
	{"policy", []string{"components/network-policy"}, "networkPolicy: {enabled: true}"},
	{"two replicas", []string{"components/high-availability"}, "replicas: 2\npodDisruptionBudget: {enabled: true}"},
	{
		"monitoring", []string{"components/monitoring", "monitoring/dashboard"},
		"monitoring: {podMonitor: {enabled: true}, rules: {enabled: true}, dashboard: {enabled: true}}",
	},
	{"file store", []string{"components/lease-store-file"}, "leaseStore: {type: file}"},
	{
		"Valkey", []string{"components/lease-store-valkey"},
		"leaseStore: {type: valkey, valkey: {url: 'valkey://valkey:6379', password: {existingSecret: egress-proxies-valkey}}}",
	},
	{"Valkey with TLS and two replicas", []string{"components/lease-store-valkey", "components/lease-store-valkey-tls", "components/high-availability"}, `
replicas: 2
podDisruptionBudget: {enabled: true}
leaseStore:
  type: valkey
  valkey: {url: 'valkeys://valkey:6379', password: {existingSecret: egress-proxies-valkey}, ca: {existingConfigMap: egress-proxies-valkey-ca}}
`},
	{"gateway", []string{"components/gateway", "components/gateway-api-tls"}, "gateway: {enabled: true}"},
	{
		"gateway with monitoring", []string{"components/gateway", "components/gateway-api-tls", "components/monitoring"},
		"gateway: {enabled: true}\nmonitoring: {podMonitor: {enabled: true}, rules: {enabled: true}}",
	},
	{
		"inspection", []string{"components/gateway", "components/inspection", "components/network-policy"},
		"gateway: {enabled: true}\nnetworkPolicy: {enabled: true}\n" +
			"inspection: {enabled: true, ca: {existingSecret: " + caSecret + "}, gatewayAPI: {existingSecret: " + gatewayAPISecret + "}}",
	},
	{"all", all, `
replicas: 2
gateway: {enabled: true, tls: {existingSecret: egress-proxies-gateway-tls}}
providers:
  kubernetes: {enabled: true}
  kvm: {enabled: true}
  gcp: {enabled: true}
discovery:
  tls: {existingSecret: egress-proxies-discovery-tls}
  namedTokens: {existingSecret: egress-proxies-tokens}
networkPolicy: {enabled: true}
podDisruptionBudget: {enabled: true}
`},
}

// all lists the components that can be combined and need no CRDs of another operator.
var all = []string{
	"components/gateway", "components/gateway-tls",
	"components/provider-kubernetes", "components/provider-kvm", "components/provider-gcp", "components/discovery-tls",
	"components/named-tokens", "components/network-policy", "components/high-availability",
}

// TestTheChartIsTheKustomization compares the output of Helm and kustomize object by object. The
// API server must accept the chart's objects, and must accept its Pod in a namespace that enforces
// the restricted Pod Security level.
func TestTheChartIsTheKustomization(t *testing.T) {
	c := newClient(t, config)
	install(t, c, "default") // creates the namespace
	// The kustomize Deployment has fewer labels in its selector, and a selector cannot be changed.
	must(t, c.Delete(t.Context(), &appsv1.Deployment{Namespace: system, Name: name}))

	_, components := kustomizations(t)
	for _, variant := range variants {
		components = slices.DeleteFunc(components, func(c string) bool { return slices.Contains(variant.components, c) })
		t.Run(variant.name, func(t *testing.T) {
			byHelm := template(t, variant.values)
			want, got := normalize(t, kustomizeWith(t, variant.components...)), normalize(t, byHelm)
			if got["Secret egress-proxies-discovery"] == nil || want["Secret egress-proxies-discovery"] != nil {
				t.Error("the chart alone has to bring a token")
			}
			delete(got, "Secret egress-proxies-discovery")
			if slices.Contains(variant.components, "components/gateway") {
				delete(got, "Secret "+gatewayName)
				delete(got, "Secret "+gatewayAPISecret)
				must(t, c.Create(t.Context(), byHelm.gatewayPod(t), client.DryRunAll))
				// A component cannot omit its policies and its PodMonitor for the gateway.
			} else {
				maps.DeleteFunc(want, func(key string, _ map[string]any) bool { return strings.HasSuffix(key, "-gateway") })
			}

			if d := diff.Diff(want, got); d != "" {
				t.Errorf("kustomize (-) and Helm (+) differ:\n%s", d)
			}

			byHelm.applicable().apply(t, c, client.DryRunAll)
			if err := c.Create(t.Context(), byHelm.pod(t, "by-helm"), client.DryRunAll); err != nil {
				t.Error(err)
			}
		})
	}

	if len(components) > 0 {
		t.Errorf("nothing compares %v", components)
	}
}

func TestTheChartOfDefinitionsHasThemAll(t *testing.T) {
	want, got := normalize(t, kustomize(t, "crd")), normalize(t, decode(t, mustHelm(t, "template", "crds", crdsChart)))
	if d := diff.Diff(want, got); d != "" || len(want) != 5 {
		t.Errorf("%d definitions; kustomize (-) and Helm (+) differ:\n%s", len(want), d)
	}
}

// applicable returns the objects whose kinds the API server knows, and whose namespaces exist.
func (o objects) applicable() (out objects) {
	for _, u := range o {
		if u.GroupVersionKind().Group != "monitoring.coreos.com" && u.GetNamespace() != podsOnly {
			out = append(out, u)
		}
	}
	return out
}

// generated matches a name with the hash that kustomize appends.
var generated = regexp.MustCompile(`^(egress-proxies-providers)-[a-z0-9]{10}$`)

// normalize returns the objects by kind and name. It removes the labels and annotations that name
// the managing tool, and sorts the lists whose order has no meaning.
func normalize(t *testing.T, o objects) map[string]map[string]any {
	t.Helper()
	out, mixed := map[string]map[string]any{}, false
	for _, u := range o {
		mixed = mixed || u.GetKind() != "CustomResourceDefinition"
	}

	for _, u := range o {
		u = u.DeepCopy()
		kind := u.GetKind()
		// The operator's namespace exists before a release, and the CRDs have their own chart.
		if kind == "Namespace" && u.GetName() == system || kind == "CustomResourceDefinition" && mixed {
			continue
		}

		removeHelmMetadata(u.Object)
		labels := u.GetLabels()
		delete(labels, "app.kubernetes.io/name")
		delete(labels, "app.kubernetes.io/part-of")
		if len(labels) == 0 {
			labels = nil
		}
		u.SetLabels(labels)
		simplify(t, u)

		key := kind + " " + u.GetName()
		if out[key] != nil {
			t.Errorf("%s twice", key)
		}
		out[key] = u.Object
	}
	return out
}

// removeHelmMetadata removes Helm's labels and annotations at any depth, and the label and
// annotation maps that are then empty.
func removeHelmMetadata(m map[string]any) {
	maps.DeleteFunc(m, func(key string, value any) bool {
		switch v := value.(type) {
		case map[string]any:
			removeHelmMetadata(v)
			return (key == "labels" || key == "annotations") && len(v) == 0
		case []any:
			for _, item := range v {
				if inner, ok := item.(map[string]any); ok {
					removeHelmMetadata(inner)
				}
			}
		case string:
			return strings.HasPrefix(key, "helm.sh/") || slices.Contains(
				[]string{"app.kubernetes.io/instance", "app.kubernetes.io/managed-by", "app.kubernetes.io/version"}, key)
		}
		return false
	})
}

func simplify(t *testing.T, u *unstructured.Unstructured) {
	t.Helper()
	// With kustomize, an overlay chooses the namespace in which Grafana's sidecar finds the dashboard.
	if u.GetLabels()["grafana_dashboard"] != "" && u.GetNamespace() == "" {
		u.SetNamespace(system)
	}
	u.SetName(generated.ReplaceAllString(u.GetName(), "$1"))
	switch u.GetKind() {
	case "ConfigMap":
		text, found, err := unstructured.NestedString(u.Object, "data", "providers.yaml")
		must(t, err)
		if found {
			var parsed any
			must(t, yaml.Unmarshal([]byte(text), &parsed))
			u.Object["data"] = parsed
		}
	case "Deployment":
		spec := u.Object["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any)
		sorted(spec, "volumes")
		volumes, _ := spec["volumes"].([]any)
		for _, v := range volumes {
			if m, ok := v.(map[string]any)["configMap"].(map[string]any); ok {
				m["name"] = generated.ReplaceAllString(m["name"].(string), "$1")
			}
		}
		container := spec["containers"].([]any)[0].(map[string]any)
		for _, list := range []string{"volumeMounts", "env", "args"} {
			sorted(container, list)
		}
		container["image"] = strings.TrimSuffix(container["image"].(string), ":0.0.0")
	}
}

// sorted sorts the list at key, which holds either strings or objects with a name.
func sorted(in map[string]any, key string) {
	of := func(v any) string {
		if m, ok := v.(map[string]any); ok {
			return m["name"].(string)
		}
		return v.(string)
	}
	list, _ := in[key].([]any)
	slices.SortFunc(list, func(a, b any) int { return cmp.Compare(of(a), of(b)) })
}
