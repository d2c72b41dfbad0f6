package manifest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

func fields(t *testing.T, text string) (m map[string]any) {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte(text))
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestMerge_TheSpecBecomesWhatTheFileSays(t *testing.T) {
	const rotated = "template: {metadata: {annotations: {crawl.example.com/replace: x}}}"
	for _, c := range []struct{ kind, manager, managed, live, file, want, kept string }{
		{
			"Budget", "epx", "{f:selector: {f:source: {}}}", "{selector: {source: a}}",
			"{selector: {pool: b}}", "{selector: {pool: b}}", "",
		},
		{"Proxy", "epx-vendor", "{f:tier: {}}", "{tier: 1}", "{}", "{}", ""},
		{"Proxy", "epx-import", "{f:tier: {}}", "{tier: 1}", "{}", "{}", ""},
		{"ProxyPool", "epx-console", "{f:replicas: {}}", "{replicas: 1}", "{autoscaling: {}}", "{autoscaling: {}}", ""},
		{"ProxyPool", "epx", "{}", "{" + rotated + "}", "{replicas: 1}", "{replicas: 1, " + rotated + "}", ""},
		{"Proxy", "epx-console", "{f:cordoned: {}}", "{cordoned: true}", "{}", "{cordoned: true}", "spec.cordoned"},
		{"Proxy", "helm", "{f:tier: {}}", "{tier: 1}", "{tier: 2}", "{tier: 2}", ""},
		{"Proxy", "helm", "{f:tier: {}}", "{tier: 1}", "{tier: null}", "{tier: null}", ""},
		{"Proxy", "helm", "{f:mode: {}}", "{mode: Managed}", "{}", "{}", ""},
		{"Proxy", "helm", "{f:attributes: {}}", "{attributes: {a: x}}", "{}", "{}", ""},
		{
			"Proxy", "helm", "{f:attributes: {.: {}, f:a: {}}}",
			"{attributes: {a: x, b: z}}", "{}", "{attributes: {a: x}}", "spec.attributes.a",
		},
		{"Site", "helm", "{f:rules: {}}", "{rules: [{result: ok}]}", "{}", "{rules: [{result: ok}]}", "spec.rules"},
		{
			"Budget", "helm", `{f:principals: {'v:"a"': {}}}`, "{principals: [a, b]}",
			"{principals: [c]}", "{principals: [c, a]}", "spec.principals[a]",
		},
		{
			"ProxyPool", "helm",
			`{f:placements: {'k:{"name":"a"}': {f:weight: {}}, 'k:{"name":"b"}': {.: {}, f:name: {}}}}`,
			"{placements: [{name: a, weight: 2}, {name: b}, {name: c}]}",
			"{placements: [{name: a}]}", "{placements: [{name: a, weight: 2}, {name: b}]}",
			"spec.placements[a].weight spec.placements[b]",
		},
	} {
		live := fields(t,
			fmt.Sprintf("{kind: %s, metadata: {managedFields: [{manager: %s, fieldsV1: {f:spec: %s}}]}, spec: %s}",
				c.kind, c.manager, c.managed, c.live))
		got, kept := merge(&unstructured.Unstructured{Object: live}, &unstructured.Unstructured{
			Object: fields(t, "spec: "+c.file),
		})
		var paths []string
		for _, k := range kept {
			paths = append(paths, k.Path)
		}

		if !reflect.DeepEqual(got.Object["spec"], fields(t, c.want)) || strings.Join(paths, " ") != c.kept {
			t.Errorf("%+v: got %v and %v", c, got.Object["spec"], kept)
		}
	}
}

func TestMerge_RemovesOnlyTheLabelsOfEarlierFiles(t *testing.T) {
	live := fields(t, `metadata: {labels: {released: a, applied: a, created: a}, managedFields: [
  {manager: epx, operation: Apply, fieldsV1: {f:metadata: {f:labels: {f:released: {}}}}},
  {manager: epx-apply, operation: Update, fieldsV1: {f:metadata: {f:labels: {f:applied: {}}}}},
  {manager: epx, operation: Update, fieldsV1: {f:metadata: {f:labels: {f:created: {}}}}}]}`)
	got, _ := merge(&unstructured.Unstructured{Object: live}, &unstructured.Unstructured{
		Object: fields(t, "metadata: {labels: {new: a}}"),
	})
	if want := map[string]string{"created": "a", "new": "a"}; !reflect.DeepEqual(got.GetLabels(), want) {
		t.Errorf("got %v, want %v", got.GetLabels(), want)
	}
}

func TestParse_TakesTheOutputOfGet(t *testing.T) {
	objects, err := Parse([]byte(`
- {apiVersion: crawl.example.com/v1alpha1, kind: ProxyPool, metadata: {name: p, uid: x}, status: {replicas: 1}}
- {apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: s}, spec: {maxTries: 1}}
---
- {namespace: default, name: a, mode: External, phase: Ready, cordoned: true, tier: 0, price: {perGB: "4.5"}}
- {apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: s}, spec: {maxTries: 2}}
`))
	objects = Ordered(objects)
	if err != nil || fmt.Sprint(objects) != "[Site s Proxy a ProxyPool p]" {
		t.Fatalf("got %v and %v", objects, err)
	}
	if tries := child(objects[0].Object, "spec")["maxTries"]; tries != int64(2) {
		t.Errorf("got maxTries %v, want that of the last Site", tries)
	}

	live := &unstructured.Unstructured{
		Object: fields(t, "spec: {mode: External, tier: 1, price: {perGB: '4.50', perHour: '0'}}"),
	}
	want := fields(t, "spec: {mode: External, cordoned: true, price: {perGB: '4.50', perHour: '0'}}")
	if got := withRow(live, objects[1].Unstructured); !objects[1].Row || !reflect.DeepEqual(got.Object, want) {
		t.Errorf("got %v, want %v", got.Object, want)
	}

	for _, text := range []string{"[]", "[1]", "[[]]", "- {leaseID: zzz}", "- {name: 1, mode: External}"} {
		if objects, err := Parse([]byte(text)); err == nil || strings.Contains(err.Error(), "zzz") {
			t.Errorf("%s gives %v and %v", text, objects, err)
		}
	}
}

func TestParse_TakesEveryEscapeOfJSON(t *testing.T) {
	const site = `{"apiVersion": "crawl.example.com\/v1alpha1", "kind": "Site", "metadata": {"name": "s"}, "spec": {"controlPath": "\ud83d\ude00"%s}}`
	if _, err := Parse(fmt.Appendf(nil, site, "")); err != nil {
		t.Error(err)
	}
	if _, err := Parse(fmt.Appendf(nil, site, `, "controlPath": "/"`)); err == nil {
		t.Error("a repeated key was accepted")
	}
}

func TestParse_TakesValuesAsFlagsDo(t *testing.T) {
	for _, c := range []struct{ kind, spec, want string }{
		{"Budget", "{maxCost: 12.5, period: day}", "{maxCost: '12.5', period: Day}"},
		{"Budget", "{maxCost: 20}", "{maxCost: '20'}"},
		{"Budget", "{maxCost: '4.50', maxBytes: null}", "{maxCost: '4.50', maxBytes: null}"},
		{"Budget", "{period: week}", "{period: week}"},
		{"Budget", "{maxBytes: 1.5 gb}", "{maxBytes: 1.5G}"},
		{"Budget", "{maxBytes: 5000000000}", "{maxBytes: '5000000000'}"},
		{"Site", "{rateLimit: {total: 9 / s, perExit: 7/2 Minutes}}", "{rateLimit: {total: 9/s, perExit: 7/2m}}"},
		{"Site", "{rateLimit: {total: 1.4/s, perExit: 0.0/s}}", "{rateLimit: {total: 84/m, perExit: 0.0/s}}"},
		{"Site", "{rateLimit: {total: 9/M, perExit: 30 / m}}", "{rateLimit: {total: 9/M, perExit: 30/m}}"},
		{"Proxy", "{price: {perGB: 4, perHour: 0.000000006}}", "{price: {perGB: '4', perHour: '0.000000006'}, tier: 1}"},
		{
			"ProxyPool", "{template: {spec: {price: {perHour: 0.006}}}}",
			"{template: {spec: {price: {perHour: '0.006'}}}}",
		},
	} {
		objects, err := Parse(fmt.Appendf(nil,
			"{apiVersion: crawl.example.com/v1alpha1, kind: %s, metadata: {name: a}, spec: %s}",
			c.kind, c.spec))
		if err != nil {
			t.Fatal(err)
		}
		if got := child(objects[0].Object, "spec"); !reflect.DeepEqual(got, fields(t, c.want)) {
			t.Errorf("%s: got %#v, want %s", c.spec, got, c.want)
		}
	}
}
