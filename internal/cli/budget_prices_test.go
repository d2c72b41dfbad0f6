package cli

import (
	"context"
	"runtime"
	"testing"

	kuberuntime "k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCreateBudget_RefusesACostThatCannotHold(t *testing.T) {
	c := fakeCluster(t)
	for name, spec := range map[string]struct {
		size  v1alpha1.ProxyPoolSpec
		price *v1alpha1.Price
	}{
		"free":   {v1alpha1.ProxyPoolSpec{Replicas: new(int32(2))}, nil},
		"vms":    {v1alpha1.ProxyPoolSpec{Replicas: new(int32(10))}, &v1alpha1.Price{PerHour: "0.125"}},
		"scaled": {v1alpha1.ProxyPoolSpec{Autoscaling: &v1alpha1.Autoscaling{MinReplicas: 2, MaxReplicas: 9}}, &v1alpha1.Price{PerHour: "0.25", PerGB: "1"}},
	} {
		pool := &v1alpha1.ProxyPool{Namespace: "default", Name: name, Spec: spec.size}
		pool.Spec.Template.Spec.Price = spec.price
		if err := c.Create(t.Context(), pool); err != nil {
			t.Fatal(err)
		}
	}

	const create = "create budget b --no-wait "
	runSteps(t, c, []step{
		{create + "--limit 5/day --pool free", exit.Invalid, `would limit nothing.*--price-per-gb.*50G/day`},
		{create + "--limit 99/day --pool vms", exit.Invalid, `would limit nothing`},
		{create + "--limit 1/day --pool vms", exit.Invalid, `(?s)30 a day.*pool vms has 10 proxies.*would limit nothing`},
		{create + "--limit 1/day", exit.Invalid, `42 a day.*pool vms has 10 proxies.*pool scaled has 2 proxies.*--replicas`},
		{create + "--limit 1000/month", exit.Invalid, `1\d\d\d a month`},
		{"get budgets", 0, `There are no budgets`},

		{create + "--limit 42/day", 0, `Created`},
		{"get budgets", 0, `PRINCIPALS +HOURLY-COST\nb .* 42/day .* 42/day\n`},
		{create + "--limit 1G/day", 0, `Updated`},
		{create + "--limit 1/day --principal team", 0, `Updated`},
		{create + "--limit 0/day --pool free", 0, `Updated`},
		{create + "--limit 5/day", exit.Invalid, `would limit nothing`}, // It keeps the selector.
		{"get budgets", 0, `PRINCIPALS\nb .* 0/day `},
		{create + "--limit 5/day --pool later", 0, `Updated`},
	})
}

// clusterWithDryRuns is fakeCluster, except that it does not store the dry run of an apply.
func clusterWithDryRuns(t *testing.T) kube.Client {
	return interceptor.NewClient(fakeCluster(t).(kube.WithWatch), interceptor.Funcs{
		Apply: func(ctx context.Context, c kube.WithWatch, o kuberuntime.ApplyConfiguration, options ...kube.ApplyOption) error {
			if len(new(kube.ApplyOptions).ApplyOptions(options).DryRun) > 0 {
				return nil
			}
			return c.Apply(ctx, o, options...)
		},
	})
}

func TestApplyAndEdit_RefuseANewOrChangedCostWithoutAPrice(t *testing.T) {
	dir := t.TempDir()
	file := func(name, kind, spec string) string {
		return " -f " + writeFile(t, dir, name,
			"{apiVersion: crawl.example.com/v1alpha1, kind: "+kind+", metadata: {name: a}, spec: {"+spec+"}}")
	}
	const external = "mode: External, endpoint: {host: 127.0.0.1, port: 1}"
	free, paid := file("free.yaml", "Proxy", external), file("paid.yaml", "Proxy", external+", price: {perGB: '4'}")
	five, six := file("5.yaml", "Budget", "period: Day, maxCost: '5'"), file("6.yaml", "Budget", "period: Day, maxCost: '6'")
	const refusal = `budget a would limit nothing.*proxy a.*price.perGB`

	c := clusterWithDryRuns(t)
	runSteps(t, c, []step{
		{"apply" + five + free, exit.Invalid, refusal + `.*nothing was applied`},
		{"apply" + free, 0, `applied`},
		{"apply --dry-run" + five, exit.Invalid, refusal},
		{"get budgets", 0, `There are no budgets`},
		{"apply" + five + paid, 0, `Budget a applied`},
		{"apply" + six + free, exit.Invalid, refusal},
		// The stored Budget prevents no other change.
		{"apply" + five + free, 0, `does not count proxy a`},
		{"apply" + five, 0, `Budget a applied`},
	})

	if runtime.GOOS != "windows" {
		t.Setenv("TMPDIR", dir)
		t.Setenv("VISUAL", `sed -i.bak '/maxCost/s/5/7/'`)
		runSteps(t, c, []step{{"edit budget a", exit.Invalid, refusal + `.*\nYour file is kept`}})
	}
	runSteps(t, c, []step{{"get budgets", 0, ` 5/day `}})
}

func TestApplyAndEdit_RefuseANewOrChangedCostBelowTheHourlyPrices(t *testing.T) {
	dir := t.TempDir()
	file := func(name, kind, spec string) string {
		return " -f " + writeFile(t, dir, name,
			"{apiVersion: crawl.example.com/v1alpha1, kind: "+kind+", metadata: {name: a}, spec: {"+spec+"}}")
	}
	pool := func(replicas string) string {
		return file("pool"+replicas+".yaml", "ProxyPool",
			"replicas: "+replicas+", template: {spec: {provider: own, price: {perHour: '0.125', perGB: '1'}}}")
	}
	five := file("5.yaml", "Budget", "period: Day, maxCost: '5'")

	c := clusterWithDryRuns(t)
	runSteps(t, c, []step{
		{"apply" + five + pool("10"), exit.Invalid, `budget a cannot hold.*30 a day.*pool a has 10 proxies.*nothing was applied`},
		{"apply" + five + pool("1"), 0, `Budget a applied`},
		// The stored Budget prevents no other change.
		{"apply" + five + pool("10"), 0, `ProxyPool a applied`},
	})

	if runtime.GOOS != "windows" {
		t.Setenv("TMPDIR", dir)
		t.Setenv("VISUAL", `sed -i.bak '/maxCost/s/5/7/'`)
		runSteps(t, c, []step{{"edit budget a", exit.Invalid, `budget a cannot hold.*\nYour file is kept`}})
	}
	runSteps(t, c, []step{{"get budgets", 0, ` 5/day `}})
}
