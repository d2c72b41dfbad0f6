package cli

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
)

func (a *app) getBudgetsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "budgets [NAME...]", Aliases: []string{"budget"}, Short: "List budgets with what they have spent",
		Long: `List budgets with what they have spent and when they refill. The amounts can be
a few seconds old. A warning follows for each budget that is nearly spent, misses
traffic that it should count, or would be refilled by a restart of the operator.`,
		ValidArgsFunction: a.complete(&v1alpha1.BudgetList{}), RunE: a.getBudgets,
	}
}

func (a *app) getBudgets(cmd *cobra.Command, names []string) error {
	var all v1alpha1.BudgetList
	if err := a.listVisible(cmd.Context(), &all); err != nil {
		return err
	}
	budgets, err := named(a, "budget", all.Items, names, func(b v1alpha1.Budget) (string, string) { return b.Namespace, b.Name })
	if err != nil {
		return err
	}
	for i := range budgets {
		printableBudget(&budgets[i])
	}
	err = list(a, cmd.OutOrStdout(), budgets, "There are no budgets. Add one with epx create budget.", budgetHeader, a.budgetRow)
	if a.output == "" {
		for i := range budgets {
			warn(a.notes, a.budgetWarnings(&budgets[i])...)
		}
	}
	return err
}

const budgetHeader = "NAME SPENT LIMIT SHARE REFILLS STATE SELECTOR PRINCIPALS"

func (a *app) budgetRow(b v1alpha1.Budget) []any {
	spent, share, refills := "", "", ""
	if start := b.Status.PeriodStart; start != nil {
		spent, share = spending(&b)
		_, end := budget.Period(b.Spec.Period).Around(start.Time)
		refills = remaining(end)
	}
	state := "Pending"
	if c := currentCondition(&b, v1alpha1.BudgetConditionExhausted); c != nil {
		state = c.Reason
	}
	for _, c := range budgetFaults(&b) {
		state += "," + c.Reason
	}
	selector := map[string]string{}
	for key, value := range b.Spec.Selector {
		selector[key] = string(value)
	}
	limit := pricing.LimitOf(&b.Spec)
	return []any{a.displayName(b.Namespace, b.Name), spent, limit.String(), share, refills, state, pairs(selector), strings.Join(b.Spec.Principals, ",")}
}

// spending returns what b has spent in the unit of its limit, and as a share of it. Admission has checked the limit.
func spending(b *v1alpha1.Budget) (spent, share string) {
	if b.Spec.MaxBytes != "" {
		limit, _ := resource.ParseQuantity(string(b.Spec.MaxBytes))
		return volume(b.Status.SpentBytes), percent(b.Status.SpentBytes, limit.Value())
	}
	limit, _ := money.Parse(string(b.Spec.MaxCost))
	cost, _ := money.Parse(b.Status.SpentCost)
	// Small amounts keep all their digits, so that they do not look like nothing.
	const cent = money.Unit / 100
	shown := cost
	if cost >= money.Unit {
		shown -= cost % cent
	}
	return shown.String(), percent(int64(cost), int64(limit))
}

// forgottenSpending says what is lost with a deleted Budget.
func forgottenSpending(b *v1alpha1.Budget) string {
	spent, share := spending(b)
	limit := pricing.LimitOf(&b.Spec)
	return fmt.Sprintf("the deleted budget %s had spent %s of %s (%s), and a new one begins at zero", b.Name, spent, &limit, share)
}

// percent rounds down, so that only a spent Budget shows 100%.
func percent(part, whole int64) string {
	if whole == 0 {
		return "100%"
	}
	n := new(big.Int).Mul(big.NewInt(part), big.NewInt(100))
	return n.Quo(n, big.NewInt(whole)).String() + "%"
}

// volume uses the decimal suffixes of a limit.
func volume(bytes int64) string {
	value, suffix := float64(bytes), ""
	for _, next := range []string{"k", "M", "G", "T"} {
		if value >= 1000 {
			value /= 1000
			suffix = next
		}
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0") + suffix
}

// currentCondition returns nil unless the condition is about the current spec.
func currentCondition(b *v1alpha1.Budget, kind string) *metav1.Condition {
	if c := meta.FindStatusCondition(b.Status.Conditions, kind); c != nil && c.ObservedGeneration == b.Generation {
		return c
	}
	return nil
}

// budgetFaults returns the conditions that say why b limits less than it should.
func budgetFaults(b *v1alpha1.Budget) (faults []*metav1.Condition) {
	for _, kind := range []string{v1alpha1.BudgetConditionEffective, v1alpha1.BudgetConditionDurable} {
		if c := currentCondition(b, kind); c != nil && c.Status == metav1.ConditionFalse {
			faults = append(faults, c)
		}
	}
	return faults
}

// budgetWarnings says what needs attention about b.
func (a *app) budgetWarnings(b *v1alpha1.Budget) []string { return textsOf(a.budgetProblems(*b)) }

func (a *app) budgetProblems(budgets ...v1alpha1.Budget) (problems []attention.Item) {
	for i := range budgets {
		b := &budgets[i]
		conditions := budgetFaults(b)
		if c := currentCondition(b, v1alpha1.BudgetConditionExhausted); c != nil && c.Reason != v1alpha1.BudgetReasonAvailable {
			conditions = slices.Insert(conditions, 0, c)
		}
		name := "budget " + a.displayName(b.Namespace, b.Name)
		for _, c := range conditions {
			subject := name
			if c.Type != v1alpha1.BudgetConditionExhausted {
				subject = "that " + name + " is not " + c.Type
			}
			problems = append(problems, attention.Item{Subject: subject, Reason: c.Reason, Text: name + ": " + c.Message})
		}
	}
	return problems
}

// visibleBudgets leaves out what the user may not read. The result is not nil, so that it is [] in JSON.
func (a *app) visibleBudgets(ctx context.Context, c *api) []v1alpha1.Budget {
	var all v1alpha1.BudgetList
	_ = a.listOf(ctx, c, &all) // objectProblems reports an API server that fails.
	for i := range all.Items {
		printableBudget(&all.Items[i])
	}
	return append([]v1alpha1.Budget{}, all.Items...)
}

// budgetShares says in one line how much the first few budgets have spent. It is empty without any.
func (a *app) budgetShares(budgets []v1alpha1.Budget) string {
	var shares []string
	for i := range budgets[:min(len(budgets), mostNamed)] {
		b := &budgets[i]
		_, share := spending(b)
		limit := pricing.LimitOf(&b.Spec)
		shares = append(shares, fmt.Sprintf("%s %s of %s", a.displayName(b.Namespace, b.Name), share, &limit))
	}
	if len(shares) == 0 {
		return ""
	}
	return "Budgets: " + strings.Join(shares, ", ")
}
