package budgetstatus

import (
	"cmp"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// SpecOf converts b into the form that the budget.Book enforces. It relies on admission, which has
// validated the limit. A limit that did not parse would be 0, and so allow no traffic.
func SpecOf(b *v1alpha1.Budget) *budget.Spec {
	spec := &budget.Spec{
		ID:         string(b.UID),
		Namespace:  b.Namespace,
		Name:       b.Name,
		Principals: b.Spec.Principals,
		Period:     budget.Period(b.Spec.Period),
	}
	spec.Selector = make(map[string]string, len(b.Spec.Selector))
	for key, value := range b.Spec.Selector {
		spec.Selector[key] = string(value)
	}

	if b.Spec.MaxBytes != "" {
		size, _ := resource.ParseQuantity(string(b.Spec.MaxBytes))
		spec.Measure = budget.Bytes
		spec.Limit = size.Value()
	} else {
		cost, _ := money.Parse(string(b.Spec.MaxCost))
		spec.Measure = budget.Cost
		spec.Limit = int64(cost)
	}
	return spec
}

// objectOf is the inverse of SpecOf.
func objectOf(spec *budget.Spec) v1alpha1.Budget {
	out := v1alpha1.BudgetSpec{
		Selector:   map[string]v1alpha1.AttributeValue{},
		Principals: spec.Principals,
		Period:     v1alpha1.BudgetPeriod(spec.Period),
	}
	for key, value := range spec.Selector {
		out.Selector[key] = v1alpha1.AttributeValue(value)
	}

	if spec.Measure == budget.Bytes {
		out.MaxBytes = v1alpha1.Size(resource.NewQuantity(spec.Limit, resource.DecimalSI).String())
	} else {
		out.MaxCost = v1alpha1.Amount(money.Amount(spec.Limit).String())
	}
	return v1alpha1.Budget{Namespace: spec.Namespace, Name: spec.Name, Spec: out}
}

// Publish sets specs as the Budgets of book, unless book already has the same list. Every new list
// is sent to every gateway, so a mere change of a Budget's status must not publish a new list.
func Publish(book *budget.Book, specs []*budget.Spec) {
	slices.SortFunc(specs, func(a, b *budget.Spec) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	if known := book.Budgets(); known == nil || !reflect.DeepEqual(known.All, specs) {
		book.SetBudgets(specs)
	}
}
