package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestApplyAndEdit(t *testing.T) {
	c := fakeCluster(t)
	file := writeFile(t, t.TempDir(), "site.yaml",
		"{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: shop, namespace: team}, spec: {hosts: [shop.example]}}")
	runSteps(t, c, []step{
		{"apply", exit.Invalid, `"filename" not set`},
		{"apply -n other -f " + file, exit.Invalid, `metadata.namespace differs from --namespace`},
		{"apply -f " + file, 0, `shop applied`},
		{"get sites", 0, `team/shop +shop.example`},
		{"edit site shop", exit.NotFound, `there is no site shop in the namespace default`},
		{"edit shop", exit.Invalid, `must be followed by budget, pool, proxy, site or vendor`},
	})
}

func TestFiles_AWrongTypeNamesItsFieldAndLine(t *testing.T) {
	const own = "apiVersion: crawl.example.com/v1alpha1\nmetadata: {name: a}\nkind: "
	const secret = "apiVersion: v1\nmetadata: {name: a}\nkind: Secret\n"
	const namespace = "apiVersion: v1\nkind: Namespace\n\nmetadata: "
	for file, want := range map[string]string{
		own + "Site\nspec: {hosts: [a.example], refuse: image}":       "Site a: spec.refuse: must be a list",
		own + "Site\nspec: {rules: [{}, {match: {status: ['403']}}]}": "Site a: spec.rules[1].match.status[0]: must be a whole number",
		own + "Site\nspec: {robots: examplebot}":                      "Site a: spec.robots: must be a mapping",
		own + "Site\nspec: {mirror: 'true'}":                          "Site a: spec.mirror: must be true or false",
		own + "Site\nspec: {cooldown: [1m]}":                          "Site a: spec.cooldown: must be a string",
		own + "Proxy\nspec: {attributes: {country: no}}":              "Proxy a: spec.attributes.country: must be a string",
		own + "ProxyPool\nspec: {replicas: 1.5}":                      "ProxyPool a: spec.replicas: must be a whole number",
		own + "Budget\nspec: [271828]":                                "Budget a: spec: must be a mapping",
		own + "Budget\nspec: {maxCost: 123456789.123456789}":          "Budget a: spec.maxCost: must be a string",
		own + "ProxyPool\nspec: {template: 1}":                        "ProxyPool a: spec.template: must be a mapping",
		secret +
			"stringData: {password: 271828}": "Secret a: stringData.password: must be a string",
		secret + "stringData: user:271828": "Secret a: stringData: must be a mapping",
		secret + "immutable: '271828'":     "Secret a: immutable: must be true or false",
		namespace +
			"{name: a, labels: {paid: true}}": "Namespace a: metadata.labels.paid: must be a string",
		strings.Replace(namespace, "Namespace", "Secret", 1) +
			"{name: a, namespace: 271828}": "Secret a: metadata.namespace: must be a string",
	} {
		path := filepath.Join(t.TempDir(), "objects.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}

		for _, args := range [][]string{{"apply", "-f", path}, {"run", "-f", path, "--", "true"}} {
			code, _, stderr := offline(t, "", args...)
			hasLine := strings.Contains(stderr, ":4: ") || strings.Contains(stderr, "line 4: ")
			if code != exit.Invalid || !strings.Contains(stderr, want) || !hasLine ||
				strings.Contains(strings.ReplaceAll(stderr, path, ""), "271828") {
				t.Errorf("epx %s: exit code %d and %q, want 2, the line 4 and %q", args[0], code, stderr, want)
			}
		}
	}
}
