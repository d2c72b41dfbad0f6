package budget

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// GetOptions are the inputs of epx get budgets.
type GetOptions struct {
	*factory.Factory
	names []string
}

// NewGet returns the command epx get budgets.
func NewGet(f *factory.Factory) *cobra.Command {
	o := &GetOptions{Factory: f}
	return &cobra.Command{
		Use: "budgets [NAME...]", Aliases: []string{"budget"}, Short: "List budgets with what they have spent",
		Long: `List budgets with what they have spent and when they refill. The amounts can be
a few seconds old. A warning follows for each budget that is nearly spent, misses
traffic that it should count, or would be refilled by a restart of the operator.

A budget counts only traffic. If its proxies also have hourly prices,
HOURLY-COST shows what those add up to in a whole day or month.`,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.BudgetList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runGet(cmd.Context(), o)
		},
	}
}

func runGet(ctx context.Context, o *GetOptions) error {
	var all v1alpha1.BudgetList
	if err := o.Installation.Objects().List(ctx, &all); err != nil {
		return err
	}

	budgets, err := factory.Named(o.Installation, "budget", all.Items, o.names,
		func(b v1alpha1.Budget) (string, string) { return b.Namespace, b.Name })
	if err != nil {
		return err
	}

	for i := range budgets {
		objects.PrintableBudget(&budgets[i])
	}

	header, row := report.BudgetHeader, report.BudgetRow(o.Installation)
	if o.Format == output.Text && len(budgets) > 0 {
		header, row = output.WithColumns(budgets, header, row, "HOURLY-COST", hourlyCells(o.visibleInventory(ctx)))
	}

	err = output.List(o.Streams, budgets,
		"There are no budgets. "+o.Installation.Objects().HowToAdd(ctx, "budget"), header, row)
	if o.Format == output.Text {
		for i := range budgets {
			output.Warn(o.Notes, report.BudgetWarnings(o.Installation, &budgets[i])...)
		}
	}
	return err
}

// visibleInventory asks the HTTP API if Kubernetes does not list the pools and Proxies. It is empty
// if neither does.
func (o *GetOptions) visibleInventory(ctx context.Context) (all change.Inventory) {
	var pools v1alpha1.ProxyPoolList
	var proxies v1alpha1.ProxyList
	if c := o.Installation.Objects(); c.List(ctx, &pools) != nil || c.List(ctx, &proxies) != nil {
		pools.Items, proxies.Items = nil, nil
		if api, err := o.Installation.API(ctx); err == nil {
			proxies.Items, _ = served.ListProxies(ctx, api.Client, o.Installation.Namespace())
		}
	}

	for i := range pools.Items {
		all.Pools = append(all.Pools, &pools.Items[i])
	}
	for i := range proxies.Items {
		all.Proxies = append(all.Proxies, &proxies.Items[i])
	}
	return all
}

// hourlyCells says what the proxies of a Budget cost by the hour in one of its periods.
func hourlyCells(all change.Inventory) func(v1alpha1.Budget) (_ []any, set bool) {
	return func(b v1alpha1.Budget) ([]any, bool) {
		cost := all.HourlyCost(&b, time.Now())
		if cost == 0 || budget.Period(b.Spec.Period) == budget.Run {
			return []any{""}, false
		}
		return []any{cost.Brief() + "/" + strings.ToLower(string(b.Spec.Period))}, true
	}
}
