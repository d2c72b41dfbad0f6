package objects

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

const maxCloudInitBytes = 256 << 10

// The values of --cloud-init that name no file.
const (
	CloudInitDefault = "default"
	CloudInitNone    = "none"
)

// IsCloud reports whether a type of provider rents VMs from a public cloud.
func IsCloud(providerType string) bool {
	return catalog.Lookup(providerType).Cloud != nil
}

// VMOptions say how CompleteVM sets up a VM.
type VMOptions struct {
	// CloudInit is a file, CloudInitDefault or CloudInitNone. If it is empty, the provider's type
	// decides.
	CloudInit string
	NoAuth    bool
	// DryRun says that the result is only printed.
	DryRun bool
}

// CompleteVM gives the members of a pool their cloud-init, and the placement defaults of their
// provider's type. The template is copied into the pool, so a newer epx or a changed Secret
// replaces no member, and deleting the pool leaves nothing behind.
func CompleteVM(ctx context.Context, f *factory.Factory, vm VMOptions, spec *v1alpha1.ProxyTemplateSpec) error {
	providerType := catalog.Lookup(ProviderType(ctx, f.Installation, spec.Provider))
	choice := vm.CloudInit
	if choice == "" {
		switch {
		case providerType.Instance != catalog.VM:
			return nil
		case providerType.Name == "":
			// A placement suggests VMs, which would cost money and never serve without a template.
			if spec.Placement != nil && !vm.DryRun {
				return exit.Usagef("cannot read the type of the provider %s from its ProviderHealth; pass --cloud-init default if it runs VMs, or else --cloud-init none",
					spec.Provider)
			}
			fmt.Fprintf(f.Notes,
				"Cannot read the type of the provider %s. If it runs VMs, the pool needs --cloud-init default.\n",
				output.Printable(spec.Provider, ""))
			return nil
		}
		choice = CloudInitDefault
	}

	template, err := cloudInitTemplate(f.In, choice, vm.NoAuth)
	if err != nil {
		return err
	}

	defaults := ptr.Deref(providerType.Cloud, catalog.Cloud{})
	if template == nil {
		defaults.Image = "" // The default image contains no proxy.
	}

	at := ptr.Deref(spec.Placement, v1alpha1.Placement{})
	switch {
	case vm.DryRun: // The printed pool can still get placements.
	case providerType.Cloud == nil: // Only the provider knows which placements it takes.
	case !providerType.Cloud.Zonal && (at.Region == "" || at.Zone != ""):
		return exit.Usagef("a provider of the type %s needs --region and takes no --zone", providerType.Name)
	case providerType.Cloud.Zonal && at.Zone == "":
		return exit.Usagef("a provider of the type %s needs --zone", providerType.Name)
	}

	at.MachineType, at.Image = cmp.Or(at.MachineType, defaults.MachineType), cmp.Or(at.Image, defaults.Image)
	spec.CloudInit, spec.Placement = template, UnlessZero(at)
	return nil
}

// cloudInitTemplate returns the template that a value of --cloud-init stands for, which is nil for none.
func cloudInitTemplate(stdin io.Reader, choice string, noAuth bool) (*v1alpha1.CloudInit, error) {
	switch {
	case choice == CloudInitNone:
		return nil, nil
	case choice == CloudInitDefault && noAuth:
		return nil, exit.Usagef("--no-auth needs --cloud-init FILE or --cloud-init none, because the default template requires credentials")
	case choice == CloudInitDefault:
		return &v1alpha1.CloudInit{Inline: config.CloudInit}, nil
	}

	text, err := cmdline.ReadFile(stdin, choice, maxCloudInitBytes)
	if err != nil {
		return nil, exit.Usagef("--cloud-init: %w", err)
	}
	if len(text) == 0 {
		return nil,
			exit.Usagef("--cloud-init: the file is empty; pass --cloud-init none if the image contains the proxy")
	}
	return &v1alpha1.CloudInit{Inline: string(text)}, nil
}
