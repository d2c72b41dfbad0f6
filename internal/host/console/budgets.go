package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

type budgetRow struct {
	*v1alpha1.Budget
	// Spent and Limit are ready to be shown, as costs or as sizes.
	Spent, Limit string
	// Used and Allowed are the same as numbers.
	Used, Allowed int64
}

// listBudgets returns the most spent first, and none if the cluster has no such kind.
func (c *Console) listBudgets(ctx context.Context) ([]budgetRow, error) {
	budgets, err := c.readBudgets(ctx)
	if meta.IsNoMatchError(err) {
		return nil, nil
	}

	rows := make([]budgetRow, len(budgets))
	for i := range budgets {
		rows[i] = newBudgetRow(&budgets[i])
	}
	slices.SortStableFunc(rows, func(a, b budgetRow) int { return cmp.Compare(b.fraction(), a.fraction()) })
	return rows, err
}

func (c *Console) readBudgets(ctx context.Context) ([]v1alpha1.Budget, error) {
	if c.o.Kube == nil {
		return apiobjects.Budgets(ctx, c.o.API, c.o.Namespace)
	}

	return listPermitted(ctx, c, func(in kube.InNamespace) ([]v1alpha1.Budget, error) {
		var list v1alpha1.BudgetList
		err := c.o.Kube.List(ctx, &list, in)
		return list.Items, err
	})
}

func newBudgetRow(b *v1alpha1.Budget) budgetRow {
	spent, limit := diagnosis.Spending(b)
	if b.Spec.MaxBytes != "" {
		return budgetRow{b, size(float64(spent)), size(float64(limit)), spent, limit}
	}
	return budgetRow{b, money.Amount(spent).Brief(), money.Amount(limit).String(), spent, limit}
}

func (b budgetRow) fraction() float64 { return (float64(b.Used) + 1) / (float64(b.Allowed) + 1) }

// Share is as in epx get budgets.
func (b budgetRow) Share() string { return diagnosis.SpentShare(b.Budget) }

// BeganInPeriod reports whether the Budget has missed the traffic from the start of its period.
func (b budgetRow) BeganInPeriod() bool {
	return !b.Refill().IsZero() && b.Status.PeriodStart.Before(&b.CreationTimestamp)
}

// State follows the operator's verdict, and not the amounts, which it writes less often.
func (b budgetRow) State() badge {
	switch exhausted := meta.FindStatusCondition(b.Status.Conditions, v1alpha1.BudgetConditionExhausted); {
	case exhausted == nil || exhausted.Status == metav1.ConditionUnknown:
		return badge{"Unknown", "idle"}
	case exhausted.Reason == v1alpha1.BudgetReasonReserved:
		return badge{"Reserved", "bad"}
	case exhausted.Status == metav1.ConditionTrue:
		return badge{"Spent", "bad"}
	case exhausted.Reason == v1alpha1.BudgetReasonNearlySpent:
		return badge{"Nearly spent", "warn"}
	}
	return badge{"Available", "ok"}
}

// Problems are the conditions that say why the Budget may not limit what it should.
func (b budgetRow) Problems() []metav1.Condition {
	return slices.DeleteFunc(slices.Clone(b.Status.Conditions), func(c metav1.Condition) bool {
		return c.Type == v1alpha1.BudgetConditionExhausted || c.Status != metav1.ConditionFalse
	})
}

// Refill is the end of the current period. It is zero for the Budget of a run.
func (b budgetRow) Refill() time.Time {
	end, _ := budget.Period(b.Spec.Period).Refill(time.Now())
	return end
}

// Tags returns the selector as key=value, sorted.
func (b budgetRow) Tags() (tags []string) {
	for _, key := range slices.Sorted(maps.Keys(b.Spec.Selector)) {
		tags = append(tags, key+"="+string(b.Spec.Selector[key]))
	}
	return tags
}
