// Package vendors implements epx create vendor and epx get presets.
package vendors

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// CreateOptions are the inputs of epx create vendor.
type CreateOptions struct {
	*factory.Factory
	given   cmdline.Given
	name    string
	waiting await.Flags
	// setting is a given flag that needs --endpoint, or empty.
	setting string
	// rotating has the fields that a flag sets directly. They override the preset's.
	rotating                          v1alpha1.Rotating
	preset, endpoint, credentialsFile string
	siteCA                            string
	probeURL, checkURL                string
	attributes                        cmdline.Attributes
	prices                            pricing.Flags
	limit                             pricing.Limit
	maxAge, probeInterval             time.Duration
	responseTimeout                   time.Duration
	idLength, maxLeases               int32
	alphanumeric, noAuth, dryRun      bool
	showSecrets                       bool
	// address is --endpoint as readEndpoint has parsed it. It can have credentials.
	address proxylist.Entry
}

// NewCreate returns the command epx create vendor.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "vendor NAME [--endpoint URL]",
		Short: "Add a vendor's endpoint with many exits",
		Long: `Add a residential or mobile vendor's endpoint as a rotating Proxy with the
attribute source=NAME, and wait for its first health check. The account's
user:pass comes from --endpoint, --credentials-file or ` + preset.EnvCredentials + `,
and goes into the Secret NAME-auth.

Other flags override the preset. Without {id} in a template and without --ports,
the vendor is taken to choose another exit for each connection. A RESPONSE is a
status, which can be followed by a part of the reason phrase or by HEADER: TEXT.

Running the command again replaces the vendor's settings with the new flags, and
prints what changes. The credentials, the tier, the prices and the budget stay
unless you give new ones, and so do other fields that you have set on the Proxy,
such as a cordon. A price of 0 ends the charge, and a default tier follows the
prices. Repeating the same --budget does not undo a lower limit, and an --attr by
which a Budget covers the vendor must be repeated. To change one setting, use
epx edit. Without --endpoint, the command replaces only the credentials.`,
		Example: `  epx create vendor acme --preset oxylabs --endpoint gate.vendor.example:7777 --credentials-file acme.txt \
    --price-per-gb 4 --budget 20/day
  epx create vendor other --endpoint socks5://gate.other.example:1080 --credentials-file other.txt \
    --username-template '{username}[-country-{country}]-session-{id}' --choice country=de,us \
    --exhausted '407 X-Error: traffic limit'`,
		Args:              cmdline.OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.name = args[0]
			o.setting = settingFlag(cmd.LocalFlags())
			if err := cmdline.SetDefaults(cmd.Flags(), f.Installation.Demo().ProbeFlags()); err != nil {
				return err
			}
			return runCreate(cmd.Context(), o)
		},
	}

	o.register(cmd)
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) (err error) {
	if !o.given("endpoint") {
		return renew(ctx, o)
	}

	wanted := &vendor{preset: o.preset, budget: o.budget(o.name)}
	if wanted.proxy, err = o.proxy(o.name); err != nil {
		return err
	}
	if wanted.check, err = o.check(); err != nil {
		return err
	}

	if wanted.budget != nil {
		output.Warn(o.Notes, advice.SmallVolumeWarnings(wanted.budget)...)
	}
	if o.dryRun && o.checkURL != "" {
		output.Warn(o.Notes, "--check-url is skipped with --dry-run, because it needs the vendor in a running gateway")
	}
	if o.dryRun {
		return o.printObjects(wanted)
	}
	if o.showSecrets {
		return exit.Usagef("--show-secrets needs --dry-run")
	}

	if wanted.credentials, err = o.credentials(&wanted.proxy.Spec); err != nil {
		return err
	}
	return o.create(ctx, wanted)
}

// printObjects prints the objects of a dry run.
func (o *CreateOptions) printObjects(wanted *vendor) error {
	if err := o.setPrices(wanted, nil); err != nil {
		return err
	}

	var items []any
	if o.showSecrets && !o.noAuth {
		data, err := o.credentials(&wanted.proxy.Spec)
		if err != nil {
			return err
		}
		if data == nil {
			return errNoVendorCredentials
		}
		items = append(items, vendorSecretManifest(wanted.proxy, data))
	}

	if wanted.budget != nil {
		items = append(items, wanted.budget)
	}
	if len(items) > 0 {
		return o.PrintManifests(append(items, manifestOf(wanted.proxy))...)
	}
	return o.PrintManifest(manifestOf(wanted.proxy))
}

// manifestOf leaves out the status.
func manifestOf(p *v1alpha1.Proxy) map[string]any {
	return map[string]any{"apiVersion": p.APIVersion, "kind": p.Kind, "metadata": p.ObjectMeta, "spec": p.Spec}
}
