//go:build linux

package main

import (
	"encoding/json"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// tenant runs epx in a namespace of its own, so that its Budgets cover no proxy of another test.
type tenant struct {
	*user
	namespace string
}

func (u *user) newTenant(namespace string) tenant {
	u.run("{apiVersion: v1, kind: Namespace, metadata: {name: "+namespace+"}}", "apply", "-f", "-").reads(u.t, 0)
	return tenant{u, namespace}
}

// do runs a command line whose arguments have no spaces.
func (n tenant) do(stdin, line string) result {
	return n.run(stdin, append(strings.Fields(line), "--namespace", n.namespace)...)
}

func (n tenant) apply(kind, name, spec string) result {
	return n.do("{apiVersion: crawl.example.com/v1alpha1, kind: "+kind+", metadata: {name: "+name+"}, spec: "+spec+"}",
		"apply -f -")
}

// wantSpec compares the stored spec with JSON whose keys are sorted.
func (n tenant) wantSpec(resource, name, want string) {
	n.t.Helper()
	var object struct{ Spec json.RawMessage }
	body := n.kubeGet("/apis/crawl.example.com/v1alpha1/namespaces/" + n.namespace + "/" + resource + "/" + name)
	if err := json.Unmarshal([]byte(body), &object); err != nil || string(object.Spec) != want {
		n.t.Errorf("%s %s has the spec %s (%v), want %s", resource, name, object.Spec, err, want)
	}
}

// patchAsHelm makes another tool the manager of some fields.
func (n tenant) patchAsHelm(resource, name, patch string) {
	n.t.Helper()
	objects := dynamic.NewForConfigOrDie(n.kubeConfig()).Resource(schema.GroupVersionResource{
		Group: v1alpha1.Group, Version: "v1alpha1", Resource: resource,
	})
	_, err := objects.Namespace(n.namespace).Patch(n.t.Context(), name,
		types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: "helm"})
	if err != nil {
		n.t.Fatal(err)
	}
}

func applyReplacesTheSpec(u *user) {
	n := u.newTenant("replace")
	n.do("", "create pool own --replicas 0 --no-auth --no-wait").reads(u.t, 0)
	n.do("", "rotate pool own --no-wait").reads(u.t, 0)
	r := n.apply("ProxyPool", "own",
		"{autoscaling: {maxReplicas: 1}, template: {spec: {provider: local, healthCheck: {url: '"+u.origin+"'}}}}")
	r.reads(u.t, 0, "pool own: spec.replicas: 0 -> (unset)")
	if strings.Contains(r.stderr, v1alpha1.AnnotationReplace) {
		u.t.Errorf("the request of epx rotate has changed, which replaces every member: %+v", r)
	}
	n.do("", "scale pool own --replicas 0 --no-wait").reads(u.t, 0)

	n.do("", "create budget b --attr source=acme --limit 1G/day --no-wait").reads(u.t,
		0, "the budget b covers no proxy")
	n.apply("Budget", "b", "{selector: {pool: own}, period: Day, maxCost: '5'}").reads(u.t,
		2, "no price for the traffic of pool own")
	n.apply("Budget", "b", "{selector: {pool: own}, period: Day, maxCost: '0'}").reads(u.t,
		0, "budget b: spec.selector.source: acme -> (unset)")
	n.wantSpec("budgets", "b", `{"maxCost":"0","period":"Day","selector":{"pool":"own"}}`)
	n.patchAsHelm("budgets", "b", `{"spec": {"principals": ["default"], "maxCost": "6"}}`)
	n.apply("Budget", "b", "{period: Day, maxBytes: 1G}").reads(u.t, 2,
		"keeps spec.maxCost, which helm manages", "nothing was applied")
	n.apply("Budget", "b", "{period: Day, maxBytes: 1G, maxCost: null, principals: [shop]}").reads(u.t, 0,
		"keeps spec.principals[default], which helm manages", "the principal shop has no token")
	n.wantSpec("budgets", "b", `{"maxBytes":"1G","period":"Day","principals":["shop","default"]}`)
	n.do("", "delete pool own").reads(u.t, 0, "the budget b covers no proxy")

	n.do("", "create site s --host s.example --passthrough --banned-status 401 --no-wait").reads(u.t, 0)
	n.apply("Site", "s", "{hosts: [s.example], maxTrys: 1}").reads(u.t, 2, ".spec.maxTrys")
	n.apply("Site", "s", "{hosts: [s.example]}").reads(u.t, 0, "site s: spec.passthrough: true -> (unset)")
	n.wantSpec("sites", "s", `{"hosts":["s.example"]}`)
}

func applyTakesTheOutputOfGet(u *user) {
	n := u.newTenant("again")
	// The pool has no member, and the vendor has neither templates nor credentials.
	vendor, _, _ := u.withVendor("v")
	for _, line := range []string{
		"create pool p --replicas 0 --no-auth", "create site s.example --cooldown 1h",
		"create vendor v --no-auth --price-per-gb 4 --budget 5/day --endpoint " + vendor.Address.String(),
	} {
		n.do("", line+" --no-wait").reads(u.t, 0)
	}

	eventually.True(u.t, "the operator listing the vendor", func() bool { return n.do("", "get proxies v").code == 0 })
	for _, line := range []string{
		"pools -o yaml", "sites -o yaml", "budgets -o json", "vendors -o yaml", "proxies -o yaml",
	} {
		if r := n.do(n.do("", "get "+line).stdout, "apply -f -"); r.code != 0 ||
			!strings.Contains(r.stdout, " applied") || strings.Contains(r.stderr, "->") {
			u.t.Errorf("applying the output of epx get %s: %+v, want no change", line, r)
		}
	}

	row := strings.Replace(n.do("", "get proxies v -o yaml").stdout, "tier: 1", "tier: 2", 1)
	n.do(row, "apply -f -").reads(u.t, 0, "proxy v: spec.tier: 1 -> 2")
	n.do("", "delete vendor v").reads(u.t, 0)
	n.do(row, "apply -f -").reads(u.t, 4, "not found")
	u.expect(0, "local   local", "get", "providers")
}

func editChangesAnObject(u *user) {
	n := u.newTenant("edit")
	n.do("", "create site s --host s.example --max-tries 2 --no-wait").reads(u.t, 0)
	n.patchAsHelm("sites", "s", `{"spec": {"passthrough": true}}`)
	edit := func(editor string) result {
		return tenant{u.in(u.t, "EDITOR="+editor, "TMPDIR="+u.t.TempDir()), n.namespace}.do("", "edit site s")
	}
	if r := edit("true"); r.stdout != "The site s is unchanged.\n" {
		u.t.Errorf("without a change: %+v", r)
	}
	edit("false").reads(u.t, 1, "the editor has failed")
	edit("sed -i 's/name: s/name: t/'").reads(u.t, 2, "metadata.name")
	edit("sed -i 's/maxTries: 2/maxTries: 3/; /passthrough/d'").reads(u.t, 0, "site s: spec.maxTries: 2 -> 3")
	n.wantSpec("sites", "s", `{"hosts":["s.example"],"maxTries":3}`)
	edit("sed -i '$a\\  rateLimit: {total: 9 / s}'").reads(u.t, 0, "spec.rateLimit.total: (unset) -> 9/s")

	rejected := edit("sed -i 's/maxTries: 3/maxTries: 99/'")
	rejected.reads(u.t, 2, "spec.maxTries", "Your file is kept")
	_, path, _ := strings.Cut(rejected.stderr, "apply -f ")
	n.do("", "apply -f "+strings.Trim(path, "'\n")).reads(u.t, 2, "Invalid value: 99")
}

func repeatedVendorNamesItsChanges(u *user) {
	_, customer, create := u.withVendor("meter")
	n := customer.newTenant("repeat")
	bare := strings.Join(create, " ") + " --no-wait "
	// Other subtests expect de to be the only country.
	vendor := bare + "--preset oxylabs --choice country=de "
	n.do("", vendor).reads(u.t, 0, "meter has no price per GB and no tier", "no budget limits the traffic of meter")
	const settings = " --attr kind=resi --max-concurrent-leases 5 --max-age 5m --no-exit 503"
	first := n.do("", vendor+"--price-per-gb 4 --budget 20/day"+settings)
	if first.code != 0 || strings.Contains(first.stderr, "Warning") {
		u.t.Errorf("got %+v, want no warning", first)
	}
	n.do("", "create budget resi --attr kind=resi --limit 1G/day --no-wait").reads(u.t, 0)
	n.do("", "create budget meter --limit 10/day --principal nobody --no-wait").reads(u.t,
		0, "still covers only the proxies with source=meter")
	n.do("", vendor+"--price-per-gb 4 --budget 21/day"+settings).reads(u.t, 0,
		"budget meter: spec.principals", "nobody")
	n.wantSpec("budgets", "meter", `{"maxCost":"21","period":"Day","selector":{"source":"meter"}}`)
	n.do("", vendor+"--price-per-gb 4 --budget 20/day"+settings).reads(u.t, 0)
	unquoted := "{apiVersion: crawl.example.com/v1alpha1, kind: Budget, metadata: {name: meter}, spec: {selector: {source: meter}, period: day, maxCost: 12.5}}"
	n.do(unquoted, "apply --dry-run -f -").reads(u.t, 0, "spec.maxCost: 20 -> 12.5")
	n.do("", "create budget meter --limit 0/day --no-wait").reads(u.t, 0, "budget meter: spec.maxCost: 20 -> 0")

	n.do("", bare+"--price-per-gb 5").reads(u.t, 2, "repeat its --preset")
	for _, attr := range []string{"", " --attr kind=dc"} {
		n.do("", vendor+"--price-per-gb 5"+attr).reads(u.t, 2, "the budget resi would no longer cover", "--attr kind=resi")
	}
	n.do("", "delete budget resi").reads(u.t, 0)
	again := n.do("other:zzz", vendor+"--price-per-gb 5 --budget 20/day --credentials-file -")
	again.reads(u.t, 0, "The budget of 0/day stays", "Secret meter-auth: data.password: (hidden) -> (hidden)",
		"proxy meter: spec.attributes.kind: resi -> (unset)",
		"spec.maxConcurrentLeases: 5 -> (unset)", "spec.price.perGB: 4 -> 5",
		`spec.rotating.errors[]: {"match":{"status":[503]},"meaning":"NoExit"} -> (unset)`,
		"spec.rotating.maxAge: 5m0s ->")
	if strings.Contains(again.stderr, "zzz") {
		u.t.Errorf("the password was printed: %+v", again)
	}
	row := strings.Fields(n.do("", "get vendors").stdout)
	if len(row) < 4 || !slices.Equal(row[len(row)-4:], []string{"1", "5", "meter", "source=meter"}) {
		u.t.Errorf("got %q, want the tier, the price, the Budget and the attributes", row)
	}
	n.do("", "delete vendor meter").reads(u.t, 0, "the deleted budget meter had spent ", " of 0/day (100%)")

	// A vendor without templates can lose its last setting.
	n.do("", bare+"--max-age 5m").reads(u.t, 0)
	n.do("", bare).reads(u.t, 0, "spec.rotating.maxAge: 5m0s -> (unset)")
	n.do("", vendor).reads(u.t, 0)
	n.do("", bare+"--preset zyte --price-per-request 0").reads(u.t, 0, "spec.rotating.username: customer-")
	n.do("", "delete vendor meter").reads(u.t, 0)
}
