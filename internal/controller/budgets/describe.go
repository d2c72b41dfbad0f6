package budgets

import (
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
)

// Describe returns the Budget of spec with the status that it has now. The status is empty while the stored accounts are being loaded.
func Describe(spec *budget.Spec, book *budget.Book, proxies *fleet.Store, storage keeper.State, now time.Time) v1alpha1.Budget {
	b := objectOf(spec)
	f := facts{spec: spec, coverage: coverageOf(spec, proxies), storage: storage, amountsDue: true, now: now}
	if account, loaded := book.Status(spec, now); loaded {
		f.account = &account
	}
	if p := decide(&b, f); p != nil {
		b.Status = p.status
	}
	return b
}

// objectOf is the inverse of SpecOf.
func objectOf(spec *budget.Spec) v1alpha1.Budget {
	out := v1alpha1.BudgetSpec{Selector: map[string]v1alpha1.AttributeValue{}, Principals: spec.Principals, Period: v1alpha1.BudgetPeriod(spec.Period)}
	for key, value := range spec.Selector {
		out.Selector[key] = v1alpha1.AttributeValue(value)
	}
	if spec.Measure == budget.Bytes {
		out.MaxBytes = v1alpha1.Size(resource.NewQuantity(spec.Limit, resource.DecimalSI).String())
	} else {
		out.MaxCost = v1alpha1.Amount(money.Amount(spec.Limit).String())
	}
	return v1alpha1.Budget{ObjectMeta: metav1.ObjectMeta{Namespace: spec.Namespace, Name: spec.Name}, Spec: out}
}
