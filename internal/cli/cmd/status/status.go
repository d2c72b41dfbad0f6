// Package status implements epx status.
package status

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
)

// Options are the inputs of epx status.
type Options struct {
	*factory.Factory
	check bool
}

// New returns the command epx status.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show capacity, traffic and what needs attention",
		Long: `Show capacity, traffic and what needs attention. The console and --notify-url
have the same list. It has what costs pages or money, or soon will.

A site needs attention if its crawl stands still, it blocks at least half of a
pool or list, it seems to send an unknown block page, or a rule rejects all its
responses. It also does if a request has waited ten seconds for anything but
pacing, if clients time out in its queue or keep rejecting the CA, or if a fifth
of its inspected requests in the last five to ten minutes, and at least ten,
ended blocked.

Unhealthy proxies need attention if they are at least half of a list or of all
proxies, or if one is Managed, has an hourly price, or is a vendor.

The list also has failing pools and providers, unowned proxies, exhausted vendor
accounts, and budgets that are 80% spent, miss traffic or name no principal with
a token. It says when no uncordoned proxy has become healthy yet, all gateways
are silent for 20 seconds, the operator cannot read from Kubernetes, or the disk
is full. It names a failing lease store, file reload, list refresh or
--notify-url, and a write of the operator that Kubernetes is rejecting.

The rest needs no attention: a few dead entries of a list, a blocked list or pool
whose pages other proxies get, paced sites, other conclusions about sites, hosts
of a broad crawl that have served no page, unusual proxies, and settings of a
Site that cannot apply without inspection.`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}

	cmd.Flags().BoolVar(&o.check, "check", false, "exit with 1 if anything needs attention")
	f.AddRunFlag(cmd, factory.OnlyWithFlag)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	s, err := report.ReadStatus(ctx, o.Installation)
	if err != nil {
		return report.WithDiskProblem(o.Installation, err)
	}

	s.Probes = report.ReadProbeTraffic(ctx, o.Installation)
	err = o.Print(s, func() { report.PrintStatus(o.Installation, o.Out, s) })
	if err == nil && o.check && len(s.Problems) > 0 {
		return exit.Silent(exit.Failed)
	}
	return err
}
