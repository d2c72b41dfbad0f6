package provider

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

const (
	defaultMaxInstances = 20
	whichAddress        = "pass the public IPv4 address of this host, and of any crawler that leases proxies from elsewhere"
)

// CreateOptions are the inputs of epx create provider.
type CreateOptions struct {
	*factory.Factory
	flags *pflag.FlagSet

	name, kind   string
	sourceRanges []string
	maxInstances int
	timeout      time.Duration
	dryRun       bool

	// complete sets the rest.
	networks   []netip.Prefix
	setsMax    bool
	cloudFlags map[string][]string
}

func (o *CreateOptions) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.kind, "type", "", "`TYPE` of a new provider: "+typeNames())
	f.StringSliceVar(&o.sourceRanges, "source-range", nil,
		"public IPv4 `ADDRESS` or network that the firewall lets reach the proxies, such as this host's; can be repeated, and replaces the earlier ones")
	registerCloudFlags(f)
	f.IntVar(&o.maxInstances, "max-instances", 0, "maximum `NUMBER` of VMs, or 0 for no limit (default 20)")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "how long to wait for the cloud, and then for the operator")
	f.BoolVar(&o.dryRun, "dry-run", false, "print the provider instead of saving it; this only reads from the cloud")
	_ = cmd.RegisterFlagCompletionFunc("type",
		cobra.FixedCompletions(slices.Sorted(slices.Values(cloudNames())), cobra.ShellCompDirectiveNoFileComp))
}

// complete checks what does not depend on the file. It quotes no value that could be a token in the
// wrong place.
func (o *CreateOptions) complete() (err error) {
	o.setsMax = o.flags.Changed("max-instances")
	switch {
	case len(validation.IsDNS1123Label(o.name)) > 0:
		return exit.Usagef("NAME must be at most 63 lowercase letters, digits and hyphens, and begin and end with a letter or digit")
	case o.flags.Changed("type") && catalog.Lookup(o.kind).Cloud == nil:
		return exit.Usagef("--type must be %s; add other types to the providers file with an editor", typeNames())
	case o.flags.Changed("source-range") && len(o.sourceRanges) == 0:
		return exit.Usagef("--source-range is empty; %s", whichAddress)
	case o.maxInstances < 0:
		return exit.Usagef("--max-instances must not be negative")
	case o.timeout <= 0:
		return exit.Usagef("--timeout must be positive")
	}

	if o.cloudFlags, err = readCloudFlags(o.flags); err != nil {
		return err
	}
	o.networks, err = parseNetworks(o.sourceRanges)
	return err
}

func parseNetworks(texts []string) (networks []netip.Prefix, err error) {
	for _, text := range texts {
		if text = strings.TrimSpace(text); !strings.Contains(text, "/") {
			text += "/32"
		}
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, exit.Usagef("--source-range must be an address or a network in CIDR notation; %s", whichAddress)
		}
		if !network.Addr().Is4() {
			return nil, exit.Usagef("--source-range: the VMs have only IPv4 addresses; %s", whichAddress)
		}
		if err := provider.CheckClients(network); err != nil {
			return nil, exit.Usagef("--source-range: %w", err)
		}

		if !slices.Contains(networks, network) {
			networks = append(networks, network)
		}
	}

	// Private networks can be right on gcp, with addressType: internal. The command knows that only
	// from the file.
	if err := provider.CheckPublicClients(networks); errors.Is(err, provider.ErrDocumentationRange) {
		return nil, exit.Usagef("--source-range: %w; %s", err, whichAddress)
	}
	return networks, nil
}
