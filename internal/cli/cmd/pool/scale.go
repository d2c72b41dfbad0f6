package pool

import (
	"context"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/billing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// ScaleOptions are the inputs of epx scale pool.
type ScaleOptions struct {
	*factory.Factory
	given   cmdline.Given
	name    string
	size    size
	waiting await.Flags
}

// NewScale returns the command epx scale pool.
func NewScale(f *factory.Factory) *cobra.Command {
	o := &ScaleOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "pool NAME",
		Short: "Change the size of a pool",
		Long:  "Change the size of a pool. --replicas turns autoscaling off, and --max turns it on.",
		Example: `  epx scale pool de --replicas 30
  epx scale pool de --min 5 --max 50`,
		Args:              cmdline.OneName,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyPoolList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.name = args[0]
			return runScale(cmd.Context(), o)
		},
	}

	o.size.register(cmd, 0)
	o.waiting.Register(cmd)
	cmd.MarkFlagsOneRequired("replicas", "min", "max")
	return cmdline.Parent("scale", "Change the size of a pool", cmd)
}

func runScale(ctx context.Context, o *ScaleOptions) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	var pool v1alpha1.ProxyPool
	if err := objects.Get(ctx, c, namespace, o.name, &pool); err != nil {
		return err
	}

	before := pool.DeepCopy()
	if err := o.size.apply(o.given, &pool.Spec); err != nil {
		return err
	}

	advice.WarnAboutProvider(ctx, o.Notes, c, &pool)
	if err := c.Patch(ctx, &pool, kube.MergeFrom(before)); err != nil {
		return billing.WriteFailed(ctx, o.Installation, c, &pool, err)
	}
	change.Report(ctx, c, o.Notes, change.Of(before, &pool))
	return awaitPool(ctx, o.Factory, c, &pool, o.waiting, "Scaled")
}

// size holds the flags for a fixed or an autoscaled pool.
type size struct{ replicas, least, most int32 }

func (s *size) register(cmd *cobra.Command, replicas int32) {
	f := cmd.Flags()
	f.Int32Var(&s.replicas, "replicas", replicas, "fixed `NUMBER` of proxies")
	f.Int32Var(&s.least, "min", 0, "scale with the load, down to this `NUMBER` of proxies")
	f.Int32Var(&s.most, "max", 0, "scale with the load, up to this `NUMBER` of proxies")
	cmd.MarkFlagsMutuallyExclusive("replicas", "min")
	cmd.MarkFlagsMutuallyExclusive("replicas", "max")
}

func (s *size) apply(given cmdline.Given, spec *v1alpha1.ProxyPoolSpec) error {
	hasMin, hasMax := given("min"), given("max")
	if min(s.replicas, s.least, s.most) < 0 {
		return exit.Usagef("--replicas, --min and --max must not be negative")
	}
	if !hasMin && !hasMax {
		spec.Replicas, spec.Autoscaling = &s.replicas, nil
		return nil
	}

	if spec.Autoscaling == nil {
		if !hasMax {
			return exit.Usagef("--min needs --max")
		}
		spec.Replicas, spec.Autoscaling = nil, &v1alpha1.Autoscaling{}
	}

	if hasMin {
		spec.Autoscaling.MinReplicas = s.least
	}
	if hasMax {
		spec.Autoscaling.MaxReplicas = s.most
	}
	return nil
}
