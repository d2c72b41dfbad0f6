package cli

import (
	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
)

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

func (s *size) apply(cmd *cobra.Command, spec *v1alpha1.ProxyPoolSpec) error {
	hasMin, hasMax := cmd.Flags().Changed("min"), cmd.Flags().Changed("max")
	if min(s.replicas, s.least, s.most) < 0 {
		return usagef("--replicas, --min and --max must not be negative")
	}
	if !hasMin && !hasMax {
		spec.Replicas, spec.Autoscaling = &s.replicas, nil
		return nil
	}
	if spec.Autoscaling == nil {
		if !hasMax {
			return usagef("--min needs --max")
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

func (a *app) scaleCommand() *cobra.Command {
	var s size
	var w waiting
	cmd := &cobra.Command{
		Use:   "pool NAME",
		Short: "Change the size of a pool",
		Long:  "Change the size of a pool. --replicas turns autoscaling off, and --max turns it on.",
		Example: `  epx scale pool de --replicas 30
  epx scale pool de --min 5 --max 50`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.complete(&v1alpha1.ProxyPoolList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, namespace, err := a.kube(cmd.Context())
			if err != nil {
				return err
			}
			var pool v1alpha1.ProxyPool
			if err := get(cmd.Context(), c, namespace, args[0], &pool); err != nil {
				return err
			}
			before := pool.DeepCopy()
			if err := s.apply(cmd, &pool.Spec); err != nil {
				return err
			}
			a.warnAboutProvider(cmd.Context(), c, &pool)
			if err := c.Patch(cmd.Context(), &pool, kube.MergeFrom(before)); err != nil {
				return a.writeFailed(cmd.Context(), c, &pool, err)
			}
			change.Report(cmd.Context(), c, a.notes, change.Of(before, &pool))
			return a.awaitPool(cmd, c, &pool, w, "Scaled")
		},
	}
	s.register(cmd, 0)
	w.register(cmd)
	cmd.MarkFlagsOneRequired("replicas", "min", "max")
	return parent("scale", "Change the size of a pool", cmd)
}
