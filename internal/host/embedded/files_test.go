package embedded

import (
	"strings"
	"testing"
)

const (
	head   = "apiVersion: crawl.example.com/v1alpha1\n"
	shop   = head + "kind: Site\nmetadata:\n  name: shop\nspec:\n  hosts: [shop.example]\n"
	vendor = head +
		"kind: Proxy\nmetadata: {name: v}\nspec:\n  mode: External\n  endpoint: {host: v.example, port: 80}\n  auth:\n    secretRef: {name: v}\n"
	secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: v, labels: {crawl.example.com/proxy-auth: \"true\"}}\ntype: kubernetes.io/basic-auth\n" +
		"stringData: {username: user, password: hunter2}\n"
)

func decode(t *testing.T, contents ...string) (*Objects, error) {
	var files []File
	for i, content := range contents {
		files = append(files, File{Path: string(rune('a'+i)) + ".yaml", Data: []byte(content)})
	}
	return Decode(t.Context(), files, "default")
}

func TestDecode_CompletesTheObjectsOfSeveralFiles(t *testing.T) {
	all, err := decode(t, vendor+"---\n"+shop, secret+"---\n"+shop+"---\n"+head+
		"kind: Budget\nmetadata: {name: b, namespace: team}\nspec: {period: day, maxCost: 5}\n")
	if err != nil {
		t.Fatal(err)
	}
	if len(all.Sites) != 1 || all.Sites[0].Namespace != "default" ||
		all.Budgets[0].Namespace != "team" || all.Budgets[0].Spec.MaxCost != "5" ||
		all.Proxies[0].Spec.Endpoint.Scheme != "http" || string(all.Secrets[0].Data["password"]) != "hunter2" {
		t.Errorf("got %+v", all)
	}
}

func TestDecode_NamesTheFileTheLineAndTheField(t *testing.T) {
	for _, c := range []struct{ file, want string }{
		{
			shop + "  rules:\n  - result: banned\n    match: {status: [403]}\n  - result: gone\n    match: {status: [410]}\n",
			"b.yaml:10: Site shop: spec.rules[1].result: Unsupported value",
		},
		{
			"# first\n" + secret + "---\n" + shop + "  ratelimit: {total: 1/s}\n",
			"b.yaml:14: Site shop: spec.ratelimit: unknown field",
		},
		{strings.Replace(shop, "hosts", "host", 1), "b.yaml:6: Site shop: spec.host: unknown field"},
		{shop + "  mirror: true\n  passthrough: true\n", "b.yaml:7: Site shop: spec.mirror: "},
		{strings.Replace(shop, "name: shop", "name: Shop_1", 1), "b.yaml:4: Site Shop_1: metadata.name: "},
		{
			shop + "---\n" + shop + "  maxTries: 2\n",
			"b.yaml:11: Site shop: metadata.name: another Site in b.yaml has the same name",
		},
		{
			shop + "---\n" + shop + "\tmirror: true\n",
			"b.yaml: document 2 is not valid YAML or repeats a key near line 14",
		},
		{vendor, "b.yaml:8: Proxy v: spec.auth.secretRef.name: no file has the Secret v"},
		{
			vendor + "---\n" + strings.Replace(secret, "username", "user", 1),
			`b.yaml:8: Proxy v: spec.auth.secretRef.name: Secret "v" has no key "username"`,
		},
		{strings.Replace(secret, "stringData", "stringdata", 1), "b.yaml:5: Secret v: stringdata: unknown field"},
		{
			head + "kind: Proxy\nmetadata: {name: p}\nspec: {provider: local}\n",
			"b.yaml:4: Proxy p: spec.mode: a Managed Proxy is created at a provider, which needs epx up",
		},
		{
			head + "kind: ProxyPool\nmetadata: {name: p}\nspec: {}\n",
			"b.yaml:2: ProxyPool p: kind: a pool creates proxies, which needs epx up",
		},
		{"", "b.yaml: the file contains no object"},
	} {
		_, err := decode(t, strings.ReplaceAll(shop, "shop", "other"), c.file)
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(vendor + "---\n" + secret + "---\n" + shop)
	f.Fuzz(func(t *testing.T, file string) {
		if all, err := decode(t, file); (all == nil) == (err == nil) {
			t.Errorf("got %v and the error %v", all, err)
		}
	})
}

func TestSitesWithoutLearning_CoverEveryHostOfEveryNamespace(t *testing.T) {
	all, err := decode(t, vendor+"---\n"+secret,
		head+"kind: Site\nmetadata: {name: all, namespace: team}\nspec: {hosts: ['*'], maxTries: 2}\n",
		head+"kind: Site\nmetadata: {name: shops}\nspec: {hostsWithHeader: {name: X-Shop}}\n")
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, s := range sitesWithoutLearning(all, "team") {
		got = append(got, s.Namespace+"/"+s.Name+"="+string(s.Spec.Learning))
	}

	if want := "team/all=Disabled default/shops= default/no-learning=Disabled"; strings.Join(got, " ") != want {
		t.Errorf("the Sites are %v, want %s", got, want)
	}
}
