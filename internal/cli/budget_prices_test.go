package cli

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
		pool := &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: spec.size}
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
