// Package provider implements epx create provider, which adds a cloud to the providers file of epx
// up or updates it.
//
// A run completes the provider from the cloud's responses and checks it there before it touches the
// file. New credentials get a new file, so replacing the providers file is the only step that the
// operator sees, and the only one to undo.
package provider

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

// NewCreate returns the command epx create provider.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "provider NAME --type TYPE --source-range ADDRESS",
		Short: "Add a cloud account to the providers file of epx up",
		Long: `Add a cloud account to the providers file of epx up. The command checks the
credentials with the cloud, copies them into the data directory, and waits until
a running operator uses the provider. If that fails, the file stays as it was.
It reads these variables:

` + variablesHelp() + `
A Hetzner project gets an SSH key with a label that identifies it, unless it has
one. A Google login, and an AWS profile with temporary credentials, are named
instead of copied, so that the operator uses each new login.

Running the command again updates the provider from the flags that you pass and
from the variables for credentials and endpoints. All other keys and comments stay.
Moving it to another account, project, region or endpoint needs --type.`,
		Example: `  HCLOUD_TOKEN=... epx create provider hetzner --type hetzner --source-range "$MY_ADDRESS"

  # After your address has changed
  epx create provider hetzner --source-range "$MY_ADDRESS"`,
		Args:              cmdline.OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.flags = cmd.Flags()
			o.name = args[0]
			return runCreate(cmd.Context(), o)
		},
	}

	o.register(cmd)
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) error {
	host, err := providersHost(o.Installation)
	if err != nil {
		return err
	}
	if err := o.complete(); err != nil {
		return err
	}
	r := creation{CreateOptions: o, host: host}
	return r.create(ctx)
}
