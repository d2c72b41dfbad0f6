// Package importlist implements epx import.
package importlist

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// Options are the inputs of epx import.
type Options struct {
	*factory.Factory
	// args has the location of the list, if there is one.
	args []string
	list importer.Import
}

// New returns the command epx import.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "import [FILE|URL|-] --source NAME",
		Short: "Import a vendor's proxy list as External Proxies",
		Long: `Import a proxy list from a file, a URL or standard input. Each entry becomes an
External Proxy with the attribute source=NAME, and each distinct credential
becomes a Secret. The list can be lines, CSV or JSON. If any entry is invalid or
ambiguous, nothing is applied. --skip-invalid leaves out the invalid entries.

Importing the same list again changes nothing, and your own edits to a Proxy are
kept. Proxies that have left the list stay until you pass --prune. The tier and
the prices stay until you give others, and new entries get those of the source's
newest Proxy. A price of 0 ends the charge. An import that would remove an
attribute by which a Budget covers a Proxy, or change it by --attr, needs --force.

With --refresh, epx up repeats the import with all of its flags and variables,
which it keeps in the data directory. A refresh deletes a Proxy that has left the
list when it fails or has been missing three times.

These environment variables keep secrets off the command line:

  ` + importer.EnvURL + `            the URL of the list, if there is no argument
  ` + importer.EnvAuthorization + `  the Authorization header for the download
  ` + importer.EnvCredentials + `    user:pass for entries without credentials`,
		Example: `  # Import a file
  epx import vendor.txt --source acme --attr country=de

  # See how a list is read, without a cluster
  epx import vendor.csv --dry-run -o json

  # Refresh from the vendor and delete the Proxies that have left the list
  export ` + importer.EnvURL + `='https://vendor.example/list?token=...'
  epx import --source acme --prune

  # Let epx up keep the list current
  epx import --source acme --refresh 1h`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("give one list, not %d; put a URL in quotes", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.args = args
			if err := cmdline.SetDefaults(cmd.Flags(), f.Installation.Demo().ProbeFlags()); err != nil {
				return err
			}
			return run(cmd.Context(), o)
		},
	}

	o.list.Register(cmd.Flags())
	listflags.RegisterCompletions(cmd)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	return o.list.Run(ctx, importer.Env{
		Kube:         o.Installation.Kube,
		SavedImports: o.Installation.SavedImports,
		Output:       string(o.Format),
		Stdin:        o.In,
		Stdout:       o.Out,
		Stderr:       o.Notes,
	}, o.args)
}
