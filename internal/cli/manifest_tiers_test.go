package cli

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// pricedManifest returns a Proxy and a pool with these fields in their specs.
func pricedManifest(name, fields string) string {
	return fmt.Sprintf(`---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: %[1]s}
spec: {mode: External, endpoint: {host: 127.0.0.1, port: 1}, %[2]s}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: %[1]s}
spec: {template: {spec: {provider: own, %[2]s}}}
`, name, fields)
}

func TestApply_OnlyANewObjectGetsItsTierFromItsPrice(t *testing.T) {
	c := fakeCluster(t)
	stored := metav1.ObjectMeta{Name: "stored", Namespace: "default"}
	for _, o := range []kube.Object{&v1alpha1.Proxy{ObjectMeta: stored}, &v1alpha1.ProxyPool{ObjectMeta: stored}} {
		if err := c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}

	for _, s := range []struct {
		name, fields string
		tier         int32
	}{
		{"free", "price: {perGB: 0, perHour: 1}", 0},
		{"stored", "price: {perGB: 4}", 0},
		{"stated", "price: {perGB: 4}, tier: 0", 0},
		{"unblocker", "price: {perRequest: 0.001}", 2},
		{"paid", "price: {perGB: 4}", 1},
		{"paid", "price: {perGB: 4}", 1},
		{"paid", "price: {perGB: 4}, tier: 5", 5},
		{"paid", "price: {perGB: 3}", 5},
		{"paid", "price: {perGB: 3}, tier: 0", 0},
	} {
		file := writeFile(t, t.TempDir(), "objects.yaml", pricedManifest(s.name, s.fields))
		runSteps(t, c, []step{{"apply -f " + file, 0, `applied`}})

		var proxy v1alpha1.Proxy
		var pool v1alpha1.ProxyPool
		for _, into := range []kube.Object{&proxy, &pool} {
			if err := c.Get(t.Context(), kube.ObjectKey{Namespace: "default", Name: s.name}, into); err != nil {
				t.Fatal(err)
			}
		}
		if proxy.Spec.Tier != s.tier || pool.Spec.Template.Spec.Tier != s.tier {
			t.Errorf("%s with %s: the Proxy has the tier %d and the pool %d, want %d",
				s.name, s.fields, proxy.Spec.Tier, pool.Spec.Template.Spec.Tier, s.tier)
		}
	}
}

func TestManifests_StateTierZeroBesideAPrice(t *testing.T) {
	const vendor = "create vendor acme --preset oxylabs --endpoint 127.0.0.1:1 --no-auth --price-per-gb 4 --tier 0"
	runSteps(t, fakeCluster(t), []step{
		{"create pool de --price-per-gb 4 --tier 0 --dry-run", 0, `tier: 0`},
		{"create pool de --price-per-gb 4 --tier 0 --no-wait -o yaml", 0, `tier: 0`},
		{"get pools -o yaml", 0, `tier: 0`},
		{strings.Replace(vendor, "--no-auth", "--dry-run", 1), 0, `tier: 0`},
	})
}
