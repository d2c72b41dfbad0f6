package manifests

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// namespacedValues restrict the operator to the namespace crawling.
const namespacedValues = "rbac: {namespaced: true}\nflags: {namespace: crawling, metrics-secure: true, gc-allow-namespaced: true}\n"

// permissions describes the grants in sorted order, without the names of their bindings.
func permissions(grants []grant) (out []string) {
	for _, g := range grants {
		g.binding = ""
		out = append(out, g.String())
	}
	slices.Sort(out)
	return out
}

// The test asks the API server which resources are namespaced, so a new rule in the generated role
// cannot end up at the wrong scope.
func TestNamespaced_GrantsEachGeneratedRuleAtItsScope(t *testing.T) {
	mapper := newClient(t, config).RESTMapper()
	generated, _ := template(t, "").grants(t)
	var want []grant
	for _, g := range generated {
		resource, _, _ := strings.Cut(g.resource, "/")
		kind, err := mapper.KindFor(schema.GroupVersionResource{Group: g.group, Resource: resource})
		must(t, err)
		mapping, err := mapper.RESTMapping(kind.GroupKind())
		must(t, err)
		if g.namespace == "" && mapping.Scope.Name() == "namespace" {
			g.namespace = "crawling"
		}
		want = append(want, g)
		if resource == "events" {
			g.namespace = "default"
			want = append(want, g)
		}
	}

	got, _ := template(t, namespacedValues).grants(t)
	if diff := cmp.Diff(permissions(want), permissions(got)); diff != "" {
		t.Errorf("the permissions differ from the generated ones (-want +got):\n%s", diff)
	}
}

func TestNamespaced_NeedsOnlyKubeSystemAndProviderHealthAtClusterScope(t *testing.T) {
	values := strings.Replace(namespacedValues, "metrics-secure: true", "metrics-secure: false", 1)
	grants, _ := template(t, values+"providers: {kubernetes: {enabled: true, namespaces: [pods]}}").grants(t)
	var others []string
	for _, g := range grants {
		if g.namespace == "" && !strings.HasPrefix(g.resource, "providerhealths") {
			others = append(others, fmt.Sprint(g.verb, " ", g.resource, " ", g.names))
		}
	}
	if !slices.Equal(others, []string{"get namespaces [kube-system]"}) {
		t.Errorf("besides ProviderHealth, the operator has %q at cluster scope", others)
	}
}

// The Deployment determines the installation's identity, so it must not depend on rbac.namespaced.
func TestNamespaced_ChangesOnlyRolesAndBindings(t *testing.T) {
	const rest = "discovery: {token: {existingSecret: token}}\nmonitoring: {podMonitor: {enabled: true}}"
	on := template(t, namespacedValues+rest)
	off := template(t, strings.Replace(namespacedValues, "namespaced: true", "namespaced: false", 1)+rest)
	if diff := cmp.Diff(off.withoutRBAC(), on.withoutRBAC()); diff != "" {
		t.Errorf("rbac.namespaced changes other objects:\n%s", diff)
	}
}

func TestNamespaced_ObjectsStayDistinctInAnyNamespace(t *testing.T) {
	for _, watched := range []string{system, "default", "2024"} {
		seen := map[string]bool{}
		for _, u := range template(t, strings.Replace(namespacedValues, "crawling", "'"+watched+"'", 1)) {
			key := u.GetKind() + " " + u.GetNamespace() + "/" + u.GetName()
			if seen[key] {
				t.Errorf("with the namespace %s, the chart has %s twice", watched, key)
			}
			seen[key] = true
		}
		if key := "RoleBinding " + watched + "/" + name + "-watched"; !seen[key] {
			t.Errorf("the chart has no %s", key)
		}
	}
}

func TestRBAC_WithoutCreateOnlyRolesAndBindingsAreLeftOut(t *testing.T) {
	const common = "discovery: {token: {existingSecret: token}}\nmonitoring: {podMonitor: {enabled: true}}\n"
	const somePods = "providers: {kubernetes: {enabled: true, namespaces: [a, b], createNamespaces: true}}\n"
	for _, values := range []string{"providers: {kubernetes: {enabled: true}}", somePods, somePods + namespacedValues} {
		file := valuesFile(t, common+values)
		got := decode(t, mustHelm(t, "template", name, operatorChart, "--values", file, "--set", "rbac.create=false"))
		if diff := cmp.Diff(template(t, common+values).withoutRBAC(), got); diff != "" {
			t.Errorf("with %s (-want +got):\n%s", values, diff)
		}
	}
}

func (o objects) withoutRBAC() (out objects) {
	for _, u := range o {
		if u.GroupVersionKind().Group != rbacv1.GroupName {
			out = append(out, u)
		}
	}
	return out
}

func TestRBAC_ValuesThatCannotWorkGiveOneClearError(t *testing.T) {
	without := func(flag string) string { return strings.Replace(namespacedValues, flag, "log-level: 0", 1) }
	pods := func(block string) string {
		return namespacedValues + "providers: {kubernetes: {enabled: true, namespaces: [a, b]}, entries: [{name: pods, type: kubernetes" + block + "}]}"
	}

	for _, c := range []struct{ values, says string }{
		{"rbac: {namespaced: crawling}", "at '/rbac/namespaced': got string, want boolean"},
		{"rbac: {create: 'false'}", "at '/rbac/create': got string, want boolean"},
		{"rbac: {create: false, aggregateToView: true}", "rbac.aggregateToView: rbac.create is off"},
		{"rbac: {namespaced: true}", "flags.namespace: rbac.namespaced grants permissions in one namespace"},
		{"{rbac: {namespaced: true}, flags: null}", "flags.namespace: rbac.namespaced grants permissions in one namespace"},
		{strings.Replace(namespacedValues, "crawling", "'a,b'", 1), `flags.namespace: "a,b" is not a valid namespace name`},
		{without("metrics-secure: true"), "flags.metrics-secure: rbac.namespaced needs this value"},
		{without("gc-allow-namespaced: true"), "flags.gc-allow-namespaced: rbac.namespaced needs this value"},
		{namespacedValues + "providers: {kubernetes: {enabled: true}}", "providers.kubernetes.namespaces: an empty list grants access to the Secrets of all namespaces"},
		{pods(""), `providers.entries[0] (pods): type kubernetes needs the block "kubernetes"`},
		{pods(", kubernetes: {}"), "providers.entries[0] (pods) would list Pods in all namespaces"},
		{pods(", kubernetes: {namespaces: a}"), "providers.entries[0] (pods) would list Pods in all namespaces"},
		{pods(", kubernetes: {namespace: c}"), "providers.entries[0] (pods) creates Pods in the namespace c: add it to providers.kubernetes.namespaces"},
		{pods(", kubernetes: {namespaces: [a, c]}"), "providers.entries[0] (pods) creates Pods in the namespace c: add it to providers.kubernetes.namespaces"},
	} {
		wantOneError(t, c.values, c.says)
	}

	for _, values := range []string{
		pods(", kubernetes: {namespace: a}"),
		pods(", kubernetes: {namespaces: [a, b]}"),
		pods(", kubernetes: {kubeconfig: /etc/other/kubeconfig}"),
		"{rbac: {create: false}, providers: {entries: [{name: pods, type: kubernetes, kubernetes: {}}]}}",
	} {
		template(t, values)
	}
}
