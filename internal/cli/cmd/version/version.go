// Package version implements epx version.
package version

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// New returns the command epx version.
func New(f *factory.Factory) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of epx",
		Args:  cmdline.NoArguments,
		RunE:  func(*cobra.Command, []string) error { return run(f) },
	}
}

func run(f *factory.Factory) error {
	return f.Print(map[string]string{"version": version.Text(), "commit": version.Commit()}, func() {
		fmt.Fprintln(f.Out, version.Line("epx"))
	})
}
