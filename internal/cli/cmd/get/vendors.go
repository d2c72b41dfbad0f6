package get

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// VendorsOptions are the inputs of epx get vendors.
type VendorsOptions struct {
	*factory.Factory
	names []string
}

// NewVendors returns the command epx get vendors.
func NewVendors(f *factory.Factory) *cobra.Command {
	o := &VendorsOptions{Factory: f}
	return &cobra.Command{
		Use: "vendors [NAME...]", Aliases: []string{"vendor"},
		Short:             "List the vendors of epx create vendor with their prices and budgets",
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runVendors(cmd.Context(), o)
		},
	}
}

func runVendors(ctx context.Context, o *VendorsOptions) error {
	var all v1alpha1.ProxyList
	if err := o.Installation.Objects().List(ctx, &all, kube.HasLabels{v1alpha1.LabelVendor}); err != nil {
		return err
	}

	vendors, err := factory.Named(o.Installation, "vendor", all.Items, o.names,
		func(p v1alpha1.Proxy) (string, string) { return p.Namespace, p.Name })
	if err != nil {
		return err
	}

	var budgets v1alpha1.BudgetList
	if err := o.Installation.Objects().List(ctx, &budgets); err != nil && !objects.BudgetsUnavailable(err) {
		return err
	}

	for i := range vendors {
		vendors[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
		vendors[i].ManagedFields = nil
	}

	row := func(p v1alpha1.Proxy) []any {
		endpoint := ptr.Deref(p.Spec.Endpoint, v1alpha1.Endpoint{})
		return []any{
			o.Installation.DisplayName(p.Namespace, p.Name), vendorState(&p),
			net.JoinHostPort(endpoint.Host, fmt.Sprint(endpoint.Port)), p.Spec.Tier,
			ptr.Deref(p.Spec.Price, v1alpha1.Price{}).PerGB,
			strings.Join(coveringNames(budgets.Items, &p), ","), output.Pairs(p.Spec.AttributeMap()),
		}
	}
	header, row := output.WithColumns(vendors, "NAME STATE ENDPOINT TIER PER-GB BUDGETS ATTRIBUTES", row, "PER-REQUEST", func(p v1alpha1.Proxy) ([]any, bool) {
		price := ptr.Deref(p.Spec.Price, v1alpha1.Price{}).PerRequest
		return []any{price}, price != ""
	})
	return output.List(o.Streams, vendors,
		"There are no vendors. "+o.Installation.Objects().HowToAdd(ctx, "vendor"), header, row)
}

func vendorState(p *v1alpha1.Proxy) string {
	if p.Spec.Cordoned {
		return readyReason(p.Status.Conditions) + ",Cordoned"
	}
	return readyReason(p.Status.Conditions)
}

func readyReason(conditions []metav1.Condition) string {
	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionReady); c != nil {
		return c.Reason
	}
	return "Pending"
}

func coveringNames(budgets []v1alpha1.Budget, p *v1alpha1.Proxy) (names []string) {
	for _, b := range budgets {
		if b.Namespace == p.Namespace && change.Selects(&b, p.Spec.Attributes) {
			names = append(names, b.Name)
		}
	}
	return names
}
