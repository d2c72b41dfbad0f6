package budgetstatus

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// exhausted returns the Budget's Exhausted condition for the level l. The message leaves out the
// spent amount, because every change of a condition is written to the status at once.
func exhausted(b *v1alpha1.Budget, f Facts, l level) metav1.Condition {
	field, limit := "maxCost", string(b.Spec.MaxCost)
	if f.Spec.Measure == budget.Bytes {
		field, limit = "maxBytes", string(b.Spec.MaxBytes)
	}

	end, refills := f.Spec.Period.Refill(f.Account.PeriodStart)
	refill := end.Format(time.RFC3339)
	c := metav1.Condition{Type: v1alpha1.BudgetConditionExhausted, Status: metav1.ConditionFalse}
	switch l {
	case available:
		c.Reason = v1alpha1.BudgetReasonAvailable
		c.Message = fmt.Sprintf("less than 80%% of %s is spent; the Budget refills at %s", limit, refill)
	case nearlySpent:
		c.Reason = v1alpha1.BudgetReasonNearlySpent
		c.Message = fmt.Sprintf("at least 80%% of %s is spent; raise spec.%s if the rest will not last until %s",
			limit, field, refill)
	case spent:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.BudgetReasonSpent
		c.Message = fmt.Sprintf("all of %s is spent, so the traffic that the Budget covers is stopped until %s; raise spec.%s to resume it sooner",
			limit, refill, field)
	}

	if !refills {
		c.Message = fmt.Sprintf(runMessages[l], limit)
	}
	return c
}

// runMessages are those of the Exhausted condition for the --budget of epx run, which neither
// refills nor can be raised.
var runMessages = map[level]string{
	available:   "less than 80%% of %s is spent",
	nearlySpent: "at least 80%% of %s is spent; the run stops once all of it is",
	spent:       "all of %s is spent, so the run stops",
}

func reserved() metav1.Condition {
	return metav1.Condition{
		Type: v1alpha1.BudgetConditionExhausted, Status: metav1.ConditionTrue, Reason: v1alpha1.BudgetReasonReserved,
		Message: "all that is left is reserved for a gateway that has stopped reporting; traffic resumes within five minutes, or when the limit is raised",
	}
}

func effective(f Facts) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.BudgetConditionEffective, Status: metav1.ConditionFalse}
	switch {
	case !f.Coverage.matches && len(f.Spec.Selector) == 0:
		c.Reason = v1alpha1.BudgetReasonNoProxies
		c.Message = "the namespace has no proxies; create the Budget in the namespace of the proxies that it should limit"
	case !f.Coverage.matches:
		c.Reason = v1alpha1.BudgetReasonNoProxies
		c.Message = "no proxy of the namespace has all attributes of spec.selector; compare it with spec.attributes of the proxies"
	case f.Spec.Measure == budget.Cost && f.Coverage.unpriced != nil:
		c.Reason = v1alpha1.BudgetReasonNoPrice
		c.Message = noPriceMessage(f.Coverage, f.Spec.Period)
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.BudgetReasonInUse
		c.Message = "the Budget counts the traffic of every proxy that it covers"
	}
	return c
}

// unnamedList is the Source of the proxies from the single, unnamed proxy list of epx run and epx serve.
const unnamedList = "list"

// noPriceMessage says which proxy has no price per GB, and how to set one. For a member of a pool
// or a list it names the pool or the list, because they would undo an edit of the member.
func noPriceMessage(c Coverage, period budget.Period) string {
	subject, remedy := "the proxy "+c.unpriced.Key.Name, "set its spec.price.perGB"
	switch {
	case c.unpriced.Pool != "":
		subject, remedy = "the pool "+c.unpriced.Pool, "set its spec.template.spec.price.perGB"
	case c.unpriced.Source == unnamedList:
		subject, remedy = "the list", "pass --price-per-gb with it"
	case c.unpriced.Source != "":
		subject, remedy = "the list "+c.unpriced.Source, "pass --price-per-gb with the list"
	}

	if period == budget.Run {
		return fmt.Sprintf("%s has no price per GB, so its traffic does not count; if it is not free, %s", subject, remedy)
	}
	return fmt.Sprintf("%s has no price per GB, so its traffic does not count towards maxCost; %s, narrow spec.selector, or use maxBytes",
		subject, remedy)
}

func durable(f Facts) metav1.Condition {
	c := metav1.Condition{
		Type:   v1alpha1.BudgetConditionDurable,
		Status: metav1.ConditionFalse,
		Reason: v1alpha1.BudgetReasonStoreUnavailable,
	}

	const remedy = "; restore the store of --lease-store, whose error is in the operator's log"
	switch {
	case f.Storage == keeper.NoStore:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.BudgetReasonNoLeaseStore
		c.Message = "what has been spent survives a restart of the operator, which resumes from this status"
	case f.Account == nil:
		c.Message = "what has been spent cannot be loaded, so gateways stop the traffic that the Budget covers once their reserves end" + remedy
	case f.Storage == keeper.Unavailable:
		c.Message = "what is being spent cannot be saved, so a restart of the operator would forget it" + remedy
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = v1alpha1.BudgetReasonStored
		c.Message = "what has been spent survives a restart of the operator"
	}
	return c
}

// progressOf returns whether the Budget works as its spec asks. A spent Budget counts as working.
// So does a Budget that covers no proxies, because their pool may be scaled to zero.
func progressOf(b *v1alpha1.Budget, f Facts) progress.State {
	if c := effective(f); c.Reason == v1alpha1.BudgetReasonNoPrice {
		return progress.StalledUnlessCured(&c, b.Status.Conditions, b.Generation, f.Now)
	}
	if f.Account == nil {
		return progress.Reconciling(new(durable(f)))
	}
	return progress.Done()
}
