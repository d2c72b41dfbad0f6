package change_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// object reads "KIND NAME FIELDS", where FIELDS is the spec or the data of a Secret. It returns nil
// for "".
func object(t *testing.T, text string) client.Object {
	t.Helper()
	if text == "" {
		return nil
	}

	parts := strings.SplitN(text, " ", 3)
	o := map[string]client.Object{
		"pool": &v1alpha1.ProxyPool{}, "proxy": &v1alpha1.Proxy{}, "site": &v1alpha1.Site{},
		"budget": &v1alpha1.Budget{}, "Secret": &corev1.Secret{},
	}[parts[0]]

	field := "spec: "
	if parts[0] == "Secret" {
		field = "data: "
	}
	if err := yaml.UnmarshalStrict([]byte(field+parts[2]), o); err != nil {
		t.Fatal(err)
	}

	o.SetNamespace("default")
	o.SetName(parts[1])
	return o
}

func report(t *testing.T, stored []string, edits ...change.Edit) string {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	cluster := fake.NewClientBuilder().WithScheme(scheme)
	for _, text := range stored {
		cluster.WithObjects(object(t, text))
	}

	var out strings.Builder
	change.Report(t.Context(), cluster.Build(), &out, edits...)
	return strings.TrimSpace(out.String())
}

func TestReport_NamesEachSettingAndNoSecret(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{"proxy a {rotating: {maxAge: 1h}}", "proxy a {rotating: {maxAge: 60m}}", ""},
		{"", "proxy a {tier: 1}", ""},
		{
			"proxy a {attributes: {kind: resi}, price: {perGB: '4'}}", "proxy a {tier: 1, price: {perGB: '5'}}",
			"proxy a: spec.attributes.kind: resi -> (unset)\nproxy a: spec.price.perGB: 4 -> 5\nproxy a: spec.tier: (unset) -> 1",
		},
		{"site s {hosts: [a]}", "site s {hosts: [a, b]}", `site s: spec.hosts: ["a"] -> ["a","b"]`},
		{
			"site s {rules: [{match: {bodyContains: <b>}, result: banned}, {result: ok}]}",
			"site s {rules: [{result: ok}]}",
			`site s: spec.rules[]: {"match":{"bodyContains":"<b>"},"result":"banned"} -> (unset)`,
		},
		{
			"site s {rules: [{result: banned}, {result: ok}]}", "site s {rules: [{result: ok}, {result: banned}]}",
			`site s: spec.rules: [{"match":{},"result":"banned"},{"match":{},"result":"ok"}] -> [{"match":{},"result":"ok"},{"match":{},"result":"banned"}]`,
		},
		{"site s {}", `site s {controlPath: "\e[2J"}`, `site s: spec.controlPath: (unset) -> "\x1b[2J"`},
		{"Secret k {password: enp6}", "Secret k {password: eXl5}", "Secret k: data.password: (hidden) -> (hidden)"},
		{
			"proxy a {rotating: {password: 'zzz-{id}'}}", "proxy a {rotating: {password: '{password}-{id}'}}",
			"proxy a: spec.rotating.password: (hidden) -> {password}-{id}",
		},
		{
			"proxy a {}", "proxy a {healthCheck: {url: 'http://u:zzz@h/p?key=zzz'}}",
			"proxy a: spec.healthCheck.url: (unset) -> http://(hidden)@h/p?(hidden)",
		},
		{
			"pool p {}", "pool p {template: {spec: {cloudInit: {inline: zzz}}}}",
			"pool p: spec.template.spec.cloudInit.inline: (unset) -> (3 bytes)",
		},
	} {
		if got := report(t, nil, change.Edit{Before: object(t, c.before), After: object(t, c.after)}); got != c.want {
			t.Errorf("from %s to %s:\ngot  %s\nwant %s", c.before, c.after, got, c.want)
		}
	}
}

func TestReport_PrintsTheSameChangeOnce(t *testing.T) {
	var edits []change.Edit
	for name := range strings.FieldsSeq("a b c d e") {
		edits = append(edits, change.Edit{
			Before: object(t, "proxy "+name+" {tier: 1}"), After: object(t, "proxy "+name+" {tier: 2}"),
		})
	}

	if got, want := report(t, nil, edits...), "proxy a, proxy b, proxy c and 2 more: spec.tier: 1 -> 2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReport_WarnsIfABudgetCoversLess(t *testing.T) {
	const (
		vendor = "proxy acme {attributes: {source: acme, kind: resi}, price: {perGB: '4'}}"
		pool   = "pool own {placements: [{name: a, attributes: {country: de}}, {name: b, attributes: {country: de}}]}"
		cost   = "budget cost {selector: {kind: resi}, maxCost: '20'}"
		volume = "budget volume {selector: {country: de}, maxBytes: 1G}"
		all    = "budget all {maxBytes: 1G}"
	)

	for _, c := range []struct{ before, after, want string }{
		{vendor, "proxy acme {attributes: {source: acme, kind: resi}, price: {perGB: '5'}}", ""},
		{
			vendor, "proxy acme {attributes: {source: acme}, price: {perGB: '4'}}",
			"the budget cost no longer covers proxy acme. the budget cost covers no proxy.",
		},
		{
			vendor, "proxy acme {attributes: {source: acme, kind: resi}}",
			"the budget cost limits a cost, so without a price per GB it does not count proxy acme.",
		},
		{vendor, "", "the budget cost covers no proxy."},
		{
			pool, "pool own {placements: [{name: a, attributes: {country: de}}, {name: b}]}",
			"the budget volume no longer covers pool own.",
		},
		{all, "budget all {selector: {pool: own}, maxBytes: 1G}", "the budget all no longer covers proxy acme."},
		{
			all, "budget all {maxCost: '5'}",
			"the budget all limits a cost, so without a price per GB it does not count pool own.",
		},
		{all, "budget all {principals: [shop], maxBytes: 1G}", "the budget all now covers only the traffic of shop."},
		{
			"budget all {principals: [a, b]}", "budget all {principals: [b, c]}",
			"the budget all no longer covers the traffic of a.",
		},
		{
			cost, "budget cost {selector: {pool: own}, maxCost: '20'}",
			"the budget cost no longer covers proxy acme. the budget cost limits a cost, so without a price per GB it does not count pool own.",
		},
		{volume, "budget volume {maxBytes: 1G}", ""},
		{"", "budget new {selector: {source: typo}}", "the budget new covers no proxy."},
	} {
		text := report(t, []string{vendor, pool, cost, volume, all}, change.Edit{
			Before: object(t, c.before), After: object(t, c.after),
		})
		got := strings.Join(strings.Split(strings.ReplaceAll(text, "\n", " "), "Warning: ")[1:], "")
		if got != c.want {
			t.Errorf("from %s to %s:\ngot  %s\nwant %s", c.before, c.after, got, c.want)
		}
	}
}
