package vendors

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// budget returns nil without --budget.
func (o *CreateOptions) budget(name string) *v1alpha1.Budget {
	if o.limit == (pricing.Limit{}) {
		return nil
	}

	b := objects.NewBudget(name, map[string]string{attributeSource: name}, o.limit)
	b.Labels = map[string]string{v1alpha1.LabelVendor: name}
	b.Annotations = map[string]string{change.AnnotationVendorBudget: o.limit.String()}
	return b
}

// existingVendorBudget returns the Budget of an earlier run, or nil. That Budget stays without
// --budget, so that a forgotten flag lifts no limit.
func existingVendorBudget(ctx context.Context, c kube.Client, wanted *vendor) (*v1alpha1.Budget, error) {
	b, err := objects.ExistingBudget(ctx, c, kube.ObjectKeyFromObject(wanted.proxy))
	switch {
	case wanted.budget == nil && objects.BudgetsUnavailable(err):
		return nil, nil
	case b == nil:
		return nil, err
	case b.Labels[v1alpha1.LabelVendor] == b.Name:
		return b, nil
	case wanted.budget != nil:
		return nil, fmt.Errorf("the budget %s exists and does not belong to this vendor; leave out --budget, and change it with epx create budget", b.Name)
	}
	return nil, nil
}

// limitStays reports whether the Budget of an earlier run keeps its limit. It does without
// --budget, when wanted is nil, and also if the same --budget as last time would undo a stricter
// limit that the user has set since.
func limitStays(earlier, wanted *v1alpha1.Budget) bool {
	if earlier == nil || wanted == nil {
		return earlier != nil
	}
	given := pricing.LimitOf(&wanted.Spec)
	return earlier.Annotations[change.AnnotationVendorBudget] == given.String() &&
		!given.Within(pricing.LimitOf(&earlier.Spec))
}

func noteKeptLimit(w io.Writer, earlier, wanted *v1alpha1.Budget) {
	limit := pricing.LimitOf(&earlier.Spec)
	if wanted == nil {
		fmt.Fprintf(w, "The budget of %s stays. Remove it with epx delete budget %s.\n", &limit, earlier.Name)
		return
	}

	given := pricing.LimitOf(&wanted.Spec)
	fmt.Fprintf(w,
		"The budget of %s stays, because it was set after --budget %s. To go back, run epx create budget %s --limit %[2]s.\n",
		&limit, &given, earlier.Name)
}

// budgetsCovering returns the Budgets that cover p. A user who may not list Budgets gets none.
func budgetsCovering(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) []v1alpha1.Budget {
	var all v1alpha1.BudgetList
	_ = c.List(ctx, &all, kube.InNamespace(p.Namespace))
	return slices.DeleteFunc(all.Items, func(b v1alpha1.Budget) bool { return !change.Selects(&b, p.Spec.Attributes) })
}

// vendorWarnings names the flags that the user may have forgotten. before is nil for a new vendor.
func vendorWarnings(wanted *vendor, before, after *v1alpha1.Proxy, budgets []v1alpha1.Budget) (warnings []string) {
	add := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if slices.ContainsFunc(change.Of(before, after).Settings(), func(s change.Setting) bool {
		return s.New == change.Unset
	}) {
		add("the settings that are now %s had no flag in this command; to change only some settings, use epx edit vendor %s",
			change.Unset, after.Name)
	}

	if after.Spec.Tier == 0 && wanted.prices.Tier == nil && wanted.prices.PerGB == "" {
		add("%s has no price per GB and no tier, so it shares all traffic with your other proxies; "+
			"pass --price-per-gb or --tier 1 to use it only where those are blocked", after.Name)
	}
	return append(warnings, unlimitedWarnings(after.Name, budgets)...)
}

// unlimitedWarnings says whose traffic through a vendor is not limited by the Budgets that cover it.
func unlimitedWarnings(vendor string, budgets []v1alpha1.Budget) (warnings []string) {
	if len(budgets) == 0 {
		return []string{
			fmt.Sprintf("no budget limits the traffic of %s; set one with --budget, as in 50G/month", vendor),
		}
	}

	for _, b := range budgets {
		if len(b.Spec.Principals) == 0 {
			return nil
		}

		remedy := "set one with --budget"
		if b.Name == vendor {
			remedy = "remove spec.principals with epx edit budget " + b.Name
		}

		warnings = append(warnings,
			fmt.Sprintf("the budget %s covers only the traffic of %s, and no budget limits all traffic of %s; %s",
				b.Name, strings.Join(b.Spec.Principals, ", "), vendor, remedy))
	}
	return warnings
}

// awaitCoverage waits until the operator says that a Budget, which was created before its proxy,
// covers one.
func (o *CreateOptions) awaitCoverage(
	ctx context.Context, c kube.Client, wanted *v1alpha1.Budget, timeout time.Duration,
) error {
	return await.Until(ctx, o.Factory, timeout, func(ctx context.Context) (await.Progress, error) {
		var b v1alpha1.Budget
		err := c.Get(ctx, kube.ObjectKeyFromObject(wanted), &b)
		effective := objects.BudgetCondition(&b, v1alpha1.BudgetConditionEffective)
		return await.Progress{
			Done: effective != nil && effective.Reason != v1alpha1.BudgetReasonNoProxies,
			Text: "the Budget does not cover the vendor yet",
		}, err
	})
}
