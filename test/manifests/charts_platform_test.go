package manifests

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"
)

func TestPlatform_UserIDs(t *testing.T) {
	render := func(values string) string {
		return mustHelm(t, "template", name, operatorChart, "--values", valuesFile(t, allParts+values), "--set", "gateway.tls.existingSecret=tls")
	}
	chosen := render("runAsUser: 1000680000")
	omitted := render("omitUserIDs: true")

	for _, field := range []string{"runAsUser", "runAsGroup", "fsGroup"} {
		if n := strings.Count(chosen, field+": 1000680000"); n != 2 {
			t.Errorf("%d Deployments have the chosen %s, want 2", n, field)
		}
		if strings.Contains(omitted, field) {
			t.Errorf("%s is not omitted", field)
		}
	}
}

func TestPlatform_CommonLabels(t *testing.T) {
	const specific = "{labels: {team: own}}"
	values := valuesFile(t, "commonLabels: {team: common, unit: '7'}\npodLabels: {team: own}\n"+
		"monitoring: {podMonitor: "+specific+", rules: "+specific+", dashboard: "+specific+"}")
	o := decode(t, mustHelm(t, "template", name, operatorChart, "--values", valuesFile(t, allParts), "--values", values))

	for _, u := range o {
		labels := u.GetLabels()
		want := "common"
		if u.GetKind() == "PodMonitor" || u.GetKind() == "PrometheusRule" || labels["grafana_dashboard"] != "" {
			want = "own"
		}
		if labels["unit"] != "7" || labels["team"] != want {
			t.Errorf("%s %s has the labels %v", u.GetKind(), u.GetName(), labels)
		}
	}
	for _, deployment := range []string{name, "egress-proxies-gateway"} {
		spec := find[appsv1.Deployment](t, o, "Deployment", deployment).Spec
		if labels := spec.Template.Labels; labels["unit"] != "7" || labels["team"] != "own" || len(spec.Selector.MatchLabels) != 2 {
			t.Errorf("%s has the Pod labels %v and the selector %v", deployment, labels, spec.Selector)
		}
	}
}

func TestPlatform_ExistingServiceAccount(t *testing.T) {
	out := mustHelm(t, "template", name, operatorChart, "--set", "serviceAccount.existingName=mine,providers.kubernetes.enabled=true")
	bound := strings.Count(out, "- kind: ServiceAccount\n  name: \"mine\"")
	if all := strings.Count(out, "kind: ServiceAccount"); bound != 3 || all != bound {
		t.Errorf("%d bindings name the account, of %d service accounts and subjects", bound, all)
	}
	if got := decode(t, out).deployment(t).Spec.Template.Spec.ServiceAccountName; got != "mine" {
		t.Errorf("the operator runs as %q", got)
	}
}

func TestPlatform_GatewayHasItsOwnSettings(t *testing.T) {
	o := template(t, "{nodeSelector: {a: b}, gateway: {enabled: true, autoscaled: true, nodeSelector: {c: d}, extraEnv: [{name: TZ, value: UTC}]}}")
	spec := find[appsv1.Deployment](t, o, "Deployment", "egress-proxies-gateway").Spec
	pod := spec.Template.Spec
	if spec.Replicas != nil || !maps.Equal(pod.NodeSelector, map[string]string{"c": "d"}) || env(t, &pod.Containers[0], "TZ") != "UTC" {
		t.Errorf("the gateway's spec is %+v", spec)
	}
}

func TestPlatform_ViewReadsEveryKindOnlyOnRequest(t *testing.T) {
	const label = "rbac.authorization.k8s.io/aggregate-to-view"
	if strings.Contains(mustHelm(t, "template", name, operatorChart), label) {
		t.Error("the role view is extended by default")
	}

	files, err := filepath.Glob(filepath.Join(root, "config/crd/*_*.yaml"))
	must(t, err)
	var plurals []string
	for _, file := range files {
		_, plural, _ := strings.Cut(filepath.Base(file), "_")
		plurals = append(plurals, strings.TrimSuffix(plural, ".yaml"))
	}

	role := find[rbacv1.ClusterRole](t, template(t, "rbac: {aggregateToView: true}"), "ClusterRole", "egress-proxies-view")
	rule := role.Rules[0]
	if role.Labels[label] != "true" || !slices.Equal(rule.Resources, plurals) || !slices.Equal(rule.Verbs, []string{"get", "list", "watch"}) {
		t.Errorf("the role is %+v", role)
	}
}

func TestPlatform_AParentChartMaySetEnabled(t *testing.T) {
	for _, chart := range []string{operatorChart, crdsChart} {
		mustHelm(t, "template", name, chart, "--set", "enabled=true")
	}
}
