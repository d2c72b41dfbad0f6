package budgets

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
)

// SpecOf returns the form in which b is applied. It relies on admission, which has checked the limit. One that did not parse would be 0, and so allow nothing.
func SpecOf(b *v1alpha1.Budget) *budget.Spec {
	spec := &budget.Spec{ID: string(b.UID), Namespace: b.Namespace, Name: b.Name, Principals: b.Spec.Principals, Period: budget.Period(b.Spec.Period)}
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

// facts are what the status of one Budget is decided from.
type facts struct {
	spec *budget.Spec
	// account is nil while the stored accounts are not loaded.
	account  *budget.Status
	coverage coverage
	storage  keeper.State
	// amountsDue says that the status may be written even if only the amounts have changed.
	amountsDue bool
	now        time.Time
}

// plan is a status to write, and the Warning Events to record once that has succeeded.
type plan struct {
	status   v1alpha1.BudgetStatus
	warnings []warning
}

type warning struct{ reason, note string }

// decide returns nil if there is nothing to write now.
func decide(b *v1alpha1.Budget, f facts) *plan {
	if f.account == nil && f.storage != keeper.Unavailable {
		return nil // the accounts are about to be loaded
	}
	p := &plan{status: *b.Status.DeepCopy()}
	p.status.ObservedGeneration = b.Generation
	conditions := []metav1.Condition{effective(f), durable(f)}
	if f.account != nil {
		p.status.PeriodStart = new(metav1.NewTime(f.account.PeriodStart))
		p.warnings = warnings(b, f)
		state := exhausted(b, f, levelOf(f))
		if f.account.Reserved {
			state = reserved()
		}
		conditions = slices.Insert(conditions, 0, state)
	}
	for _, c := range conditions {
		c.ObservedGeneration = b.Generation
		c.LastTransitionTime = metav1.NewTime(f.now)
		meta.SetStatusCondition(&p.status.Conditions, c)
	}
	progressOf(f).Set(&p.status.Conditions, b.Generation, f.now)
	urgent := !equality.Semantic.DeepEqual(p.status, b.Status)
	if f.account != nil {
		p.status.SpentCost = f.account.Spent.Cost.String()
		p.status.SpentBytes = f.account.Spent.Bytes
	}
	if urgent || f.amountsDue && !equality.Semantic.DeepEqual(p.status, b.Status) {
		return p
	}
	return nil
}

// level is how far a Budget is spent.
type level uint8

const (
	available level = iota
	nearlySpent
	spent
)

func levelOf(f facts) level {
	switch {
	case f.account.Remaining == 0:
		return spent
	case f.account.Remaining <= f.spec.Limit/5:
		return nearlySpent
	}
	return available
}

// announcedLevel returns the level that the status shows for the current period.
func announcedLevel(b *v1alpha1.Budget, f facts) level {
	c := meta.FindStatusCondition(b.Status.Conditions, v1alpha1.BudgetConditionExhausted)
	switch {
	case c == nil || b.Status.PeriodStart == nil || !b.Status.PeriodStart.Time.Equal(f.account.PeriodStart):
		return available
	case c.Reason == v1alpha1.BudgetReasonSpent:
		return spent
	case c.Reason == v1alpha1.BudgetReasonNearlySpent, c.Reason == v1alpha1.BudgetReasonReserved:
		return nearlySpent
	}
	return available
}

// warnings has one entry for each level that the Budget has reached since its status was written.
func warnings(b *v1alpha1.Budget, f facts) (out []warning) {
	for l := announcedLevel(b, f) + 1; l <= levelOf(f); l++ {
		c := exhausted(b, f, l)
		out = append(out, warning{c.Reason, c.Message})
	}
	return out
}
