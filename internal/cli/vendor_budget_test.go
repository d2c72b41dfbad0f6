package cli

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func acmeBudget(t *testing.T, limit string, principals ...string) *v1alpha1.Budget {
	t.Helper()
	var v vendorFlags
	v.prices.PerGB = "4"
	if err := v.limit.Set(limit); err != nil {
		t.Fatal(err)
	}
	b, err := v.budget("acme")
	if err != nil {
		t.Fatal(err)
	}
	b.Namespace = "ns"
	b.Spec.Principals = principals
	return b
}

func TestCreateVendor_LimitsAllPrincipalsOrWarns(t *testing.T) {
	const warning = "the budget acme covers only the traffic of nobody, and no budget limits all traffic of acme; remove spec.principals"
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{
		"0.2/day": "budget acme: spec.principals",
		"20/day":  warning, // It repeats the first --budget, so the lowered Budget stays.
		"":        warning,
	} {
		earlier := acmeBudget(t, "20/day", "nobody")
		earlier.Spec.MaxCost = "10"
		c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(earlier).Build()
		o := &vendorOptions{proxy: &v1alpha1.Proxy{
			TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion().String(), Kind: "Proxy"},
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "acme"},
			Spec:       v1alpha1.ProxySpec{Attributes: earlier.Spec.Selector, Price: &v1alpha1.Price{PerGB: "4"}},
		}}
		o.prices.PerGB = "4"
		if flag != "" {
			o.budget = acmeBudget(t, flag)
		}
		var notes strings.Builder
		p, _, err := writeVendor(t.Context(), c, &notes, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		warn(&notes, vendorWarnings(o, nil, p, budgetsCovering(t.Context(), c, p))...)
		var stored v1alpha1.Budget
		if err := c.Get(t.Context(), kube.ObjectKeyFromObject(earlier), &stored); err != nil {
			t.Fatal(err)
		}
		limitsAll := len(stored.Spec.Principals) == 0
		if got := notes.String(); !strings.Contains(got, want) || strings.Contains(got, "Warning") == limitsAll {
			t.Errorf("--budget %q leaves the principals %q and prints %q, want %q", flag, stored.Spec.Principals, got, want)
		}
	}
}

func TestCreateBudget_NamesTheScopeThatItKeeps(t *testing.T) {
	before := acmeBudget(t, "20/day", "nobody")
	var wanted v1alpha1.Budget
	kept := strings.Join(keepScope(before, &wanted), " and ")
	if kept != "the proxies with source=acme and the traffic of nobody" || len(wanted.Spec.Selector) != 1 || len(wanted.Spec.Principals) != 1 {
		t.Errorf("got %q and %+v", kept, wanted.Spec)
	}
	if kept := keepScope(before, acmeBudget(t, "5/day", "team")); kept != nil {
		t.Errorf("with a selector and principals of its own, it keeps %q", kept)
	}
}
