// Package budgetstatus converts Budgets for the budget.Book, and decides their status. It does no I/O.
package budgetstatus

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
)

// Facts are the inputs from which the status of one Budget is decided.
type Facts struct {
	Spec *budget.Spec
	// Account says what the Budget has spent. It is nil while the stored accounts are not loaded.
	Account  *budget.Status
	Coverage Coverage
	Storage  keeper.State
	// AmountsDue says that the status may be written even if only the spent amounts have changed.
	AmountsDue bool
	Now        time.Time
}

// Plan is a status to write, and the Warning Events to record once that has succeeded.
type Plan struct {
	Status   v1alpha1.BudgetStatus
	Warnings []Warning
}

// Warning is the text of an Event.
type Warning struct{ Reason, Note string }

// Decide returns the status to write for b and the Events to record, or nil if there is nothing to
// write now.
func Decide(b *v1alpha1.Budget, f Facts) *Plan {
	if f.Account == nil && f.Storage != keeper.Unavailable {
		return nil // the Budget's stored spending is about to be loaded
	}

	p := &Plan{Status: *b.Status.DeepCopy()}
	p.Status.ObservedGeneration = b.Generation
	conditions := []metav1.Condition{effective(f)}
	if f.Spec.Period != budget.Run { // That period is meant to end with the process.
		conditions = append(conditions, durable(f))
	}
	if f.Account != nil {
		p.Status.PeriodStart = new(metav1.NewTime(f.Account.PeriodStart))
		p.Warnings = warnings(b, f)
		state := exhausted(b, f, levelOf(f))
		if f.Account.Reserved {
			state = reserved()
		}
		conditions = slices.Insert(conditions, 0, state)
	}

	for _, c := range conditions {
		c.ObservedGeneration = b.Generation
		c.LastTransitionTime = metav1.NewTime(f.Now)
		meta.SetStatusCondition(&p.Status.Conditions, c)
	}

	progressOf(b, f).Set(&p.Status.Conditions, b.Generation, f.Now)
	urgent := !equality.Semantic.DeepEqual(p.Status, b.Status)
	if f.Account != nil {
		p.Status.SpentCost = f.Account.Spent.Cost.String()
		p.Status.SpentBytes = f.Account.Spent.Bytes
	}

	if urgent || f.AmountsDue && !equality.Semantic.DeepEqual(p.Status, b.Status) {
		return p
	}
	return nil
}

// level says how much of a Budget's limit is spent.
type level uint8

const (
	available level = iota
	nearlySpent
	spent
)

func levelOf(f Facts) level {
	switch {
	case f.Account.Remaining == 0:
		return spent
	case f.Account.Remaining <= f.Spec.Limit/5:
		return nearlySpent
	}
	return available
}

// announcedLevel returns the level of spending that the Budget's status already shows for the
// current period.
func announcedLevel(b *v1alpha1.Budget, f Facts) level {
	c := meta.FindStatusCondition(b.Status.Conditions, v1alpha1.BudgetConditionExhausted)
	switch {
	case c == nil || b.Status.PeriodStart == nil || !b.Status.PeriodStart.Time.Equal(f.Account.PeriodStart):
		return available
	case c.Reason == v1alpha1.BudgetReasonSpent:
		return spent
	case c.Reason == v1alpha1.BudgetReasonNearlySpent, c.Reason == v1alpha1.BudgetReasonReserved:
		return nearlySpent
	}
	return available
}

// warnings returns one Warning for each level of spending that the Budget has reached since its
// status was last written.
func warnings(b *v1alpha1.Budget, f Facts) (out []Warning) {
	for l := announcedLevel(b, f) + 1; l <= levelOf(f); l++ {
		c := exhausted(b, f, l)
		out = append(out, Warning{c.Reason, c.Message})
	}
	return out
}
