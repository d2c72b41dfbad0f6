package cli

import (
	"context"
	"fmt"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
)

// budget returns nil without --budget.
func (v *vendorFlags) budget(name string) (*v1alpha1.Budget, error) {
	switch {
	case v.limit == pricing.Limit{}:
		return nil, nil
	case v.limit.MaxCost != "" && !v.prices.Metered():
		return nil, usagef("--budget %s is a cost, so it needs --price-per-gb; to limit the volume instead, use a size, as in 50G/month", &v.limit)
	}
	b := newBudget(name, map[string]string{attributeSource: name}, v.limit)
	b.Labels = map[string]string{v1alpha1.LabelVendor: name}
	return b, nil
}

// existingVendorBudget returns the Budget of an earlier run, or nil. That Budget stays without --budget, so that a forgotten flag lifts
// no limit, and for the same reason a limit on the cost must not lose its price.
func existingVendorBudget(ctx context.Context, c kube.Client, o *vendorOptions) (*v1alpha1.Budget, error) {
	b, err := existingBudget(ctx, c, kube.ObjectKeyFromObject(o.proxy))
	switch {
	case o.budget == nil && withoutBudgets(err):
		return nil, nil
	case b == nil:
		return nil, err
	case b.Labels[v1alpha1.LabelVendor] == b.Name:
		if o.budget == nil && b.Spec.MaxCost != "" && !o.metered {
			return nil, usagef("--price-per-gb is required, because the budget %s limits the vendor's cost; epx delete budget %[1]s lifts the limit", b.Name)
		}
		return b, nil
	case o.budget != nil:
		return nil, fmt.Errorf("the budget %s exists and does not belong to this vendor; leave out --budget, and change it with epx create budget", b.Name)
	}
	return nil, nil
}

// noteAboutCosts says what a repeated command has done to the tier, the price and the Budget, where a flag may have been forgotten.
func (a *app) noteAboutCosts(o *vendorOptions, before, after *v1alpha1.Proxy, earlier *v1alpha1.Budget) {
	if before != nil && after.Spec.Tier < before.Spec.Tier {
		fmt.Fprintf(a.notes, "Warning: %s has moved from tier %d to tier %d, so it can get more traffic.\n", after.Name, before.Spec.Tier, after.Spec.Tier)
	}
	if before != nil && before.Spec.Price != nil && after.Spec.Price == nil {
		fmt.Fprintf(a.notes, "Warning: %s no longer has a price, because the command gave none.\n", after.Name)
	}
	if earlier != nil && o.budget == nil {
		limit := pricing.LimitOf(&earlier.Spec)
		fmt.Fprintf(a.notes, "The budget of %s stays. Remove it with epx delete budget %s.\n", &limit, earlier.Name)
	}
}

// vendorBudget returns the Budget that epx create vendor has made for p, or nil.
func vendorBudget(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) (*v1alpha1.Budget, error) {
	b, err := existingBudget(ctx, c, kube.ObjectKeyFromObject(p))
	if withoutBudgets(err) || b != nil && b.Labels[v1alpha1.LabelVendor] != p.Name {
		return nil, nil
	}
	return b, err
}
