package report

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// BudgetHeader names the columns of BudgetRow.
const BudgetHeader = "NAME SPENT LIMIT SHARE REFILLS STATE SELECTOR PRINCIPALS"

// BudgetRow returns the row function of a table of Budgets.
func BudgetRow(in *factory.Installation) func(v1alpha1.Budget) []any {
	return func(b v1alpha1.Budget) []any { return budgetCells(in, b) }
}

func budgetCells(in *factory.Installation, b v1alpha1.Budget) []any {
	spent, share, refills := "", "", ""
	if start := b.Status.PeriodStart; start != nil {
		spent, share = Spending(&b)
		if end, ok := budget.Period(b.Spec.Period).Refill(start.Time); ok {
			refills = output.Remaining(end)
		}
	}

	state := "Pending"
	if c := objects.BudgetCondition(&b, v1alpha1.BudgetConditionExhausted); c != nil {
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
	return []any{
		in.DisplayName(b.Namespace, b.Name), spent, limit.String(), share, refills,
		state, output.Pairs(selector), strings.Join(b.Spec.Principals, ","),
	}
}

// Spending returns what b has spent in the unit of its limit, and as a share of it.
func Spending(b *v1alpha1.Budget) (spent, share string) {
	amount, _ := diagnosis.Spending(b)
	if b.Spec.MaxBytes != "" {
		return output.Volume(amount), diagnosis.SpentShare(b)
	}
	return money.Amount(amount).Brief(), diagnosis.SpentShare(b)
}

// budgetFaults returns the conditions that say why b limits less than it should.
func budgetFaults(b *v1alpha1.Budget) (faults []*metav1.Condition) {
	for _, kind := range []string{v1alpha1.BudgetConditionEffective, v1alpha1.BudgetConditionDurable} {
		if c := objects.BudgetCondition(b, kind); c != nil && c.Status == metav1.ConditionFalse {
			faults = append(faults, c)
		}
	}
	return faults
}

// BudgetName returns the words for b in a message, such as "budget daily", or the flag that has made b.
func BudgetName(in *factory.Installation, b *v1alpha1.Budget) string {
	if b.Name == budget.RunName {
		return b.Name
	}
	return "budget " + in.DisplayName(b.Namespace, b.Name)
}

// BudgetWarnings says what needs attention about b.
func BudgetWarnings(in *factory.Installation, b *v1alpha1.Budget) []string {
	return textsOf(budgetProblems(in, *b))
}

func budgetProblems(in *factory.Installation, budgets ...v1alpha1.Budget) (problems []attention.Item) {
	withToken := in.LocalPrincipals()
	for i := range budgets {
		b := &budgets[i]
		conditions := budgetFaults(b)
		if c := objects.BudgetCondition(b, v1alpha1.BudgetConditionExhausted); c != nil &&
			c.Reason != v1alpha1.BudgetReasonAvailable {
			conditions = slices.Insert(conditions, 0, c)
		}

		name := BudgetName(in, b)
		for _, c := range conditions {
			subject := name
			switch c.Type {
			case v1alpha1.BudgetConditionEffective:
				subject = "the coverage of " + name
			case v1alpha1.BudgetConditionDurable:
				subject = "the storage of " + name
			}

			text := name + ": " + c.Message
			if c.Type != v1alpha1.BudgetConditionDurable { // The others advise a change of the spec.
				text += whereToEdit(in, b)
			}

			item := aboutObject(attention.Budget, b.Namespace+"/"+b.Name, subject, text)
			item.Reason = c.Reason
			item.Minor = c.Status != metav1.ConditionTrue // Only a Budget that is Exhausted stops traffic.
			problems = append(problems, item)
		}

		hasToken := func(principal string) bool { return slices.Contains(withToken, principal) }
		if withToken != nil && len(b.Spec.Principals) > 0 && !slices.ContainsFunc(b.Spec.Principals, hasToken) {
			text := fmt.Sprintf("%s: none of its principals (%s) has a token, so it limits nothing; compare spec.principals with epx get tokens%s",
				name, strings.Join(b.Spec.Principals, ", "), whereToEdit(in, b))
			problems = append(problems,
				minor(aboutObject(attention.Budget, b.Namespace+"/"+b.Name, "the principals of "+name, text)))
		}
	}
	return problems
}

// whereToEdit returns the last clause of advice about b. It is empty unless the installation is on
// this host, because a cluster's Budgets often come from other tools.
func whereToEdit(in *factory.Installation, b *v1alpha1.Budget) string {
	dir, up := in.Host()
	if up == nil {
		return ""
	}
	if file := dir.Advice().File(v1alpha1.KindBudget, b.Namespace, b.Name); file != "" {
		return "; to change it, edit " + file
	}
	return "; to change it, run epx edit budget " + b.Namespace + "/" + b.Name
}

// visibleBudgets leaves out what the user may not read. The result is not nil, so that it is [] in JSON.
func visibleBudgets(ctx context.Context, c *factory.API) []v1alpha1.Budget {
	var all v1alpha1.BudgetList
	_ = c.Objects().List(ctx, &all) // ObjectProblems reports an API server that fails.
	for i := range all.Items {
		objects.PrintableBudget(&all.Items[i])
	}
	return append([]v1alpha1.Budget{}, all.Items...)
}

// budgetShares says in one line how much the first few budgets have spent. It is empty without any.
func budgetShares(in *factory.Installation, budgets []v1alpha1.Budget) string {
	var shares []string
	for i := range budgets[:min(len(budgets), mostNamed)] {
		b := &budgets[i]
		_, share := Spending(b)
		limit := pricing.LimitOf(&b.Spec)
		shares = append(shares, fmt.Sprintf("%s %s of %s", in.DisplayName(b.Namespace, b.Name), share, &limit))
	}

	if len(shares) == 0 {
		return ""
	}
	return "Budgets: " + strings.Join(shares, ", ")
}
