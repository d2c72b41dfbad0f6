package get

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
)

// PoolsOptions are the inputs of epx get pools.
type PoolsOptions struct {
	*factory.Factory
	names []string
}

// NewPools returns the command epx get pools.
func NewPools(f *factory.Factory) *cobra.Command {
	o := &PoolsOptions{Factory: f}
	return &cobra.Command{
		Use: "pools [NAME...]", Aliases: []string{"pool"}, Short: "List pools with their size and state",
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyPoolList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runPools(cmd.Context(), o)
		},
	}
}

func runPools(ctx context.Context, o *PoolsOptions) error {
	var all v1alpha1.ProxyPoolList
	if err := o.Installation.Objects().List(ctx, &all); err != nil {
		return err
	}

	pools, err := factory.Named(o.Installation, "pool", all.Items, o.names,
		func(p v1alpha1.ProxyPool) (string, string) { return p.Namespace, p.Name })
	if err != nil {
		return err
	}

	for i := range pools {
		pools[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
		pools[i].ManagedFields = nil
	}

	header, row := output.WithColumns(pools, report.PoolHeader,
		report.PoolRow(o.Installation), priceHeader, poolPriceCells)
	return output.List(o.Streams, pools, "There are no pools. Add one with epx create pool.", header, row)
}

const priceHeader = "TIER PER-GB PER-HOUR"

func poolPriceCells(p v1alpha1.ProxyPool) (cells []any, set bool) {
	spec := &p.Spec.Template.Spec
	if spec.Price == nil {
		return []any{spec.Tier, "", ""}, spec.Tier != 0
	}
	return []any{spec.Tier, spec.Price.PerGB, spec.Price.PerHour}, true
}
