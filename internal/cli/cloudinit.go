package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
)

const (
	maxCloudInitBytes = 256 << 10

	// The values of --cloud-init that name no file.
	cloudInitDefault = "default"
	cloudInitNone    = "none"
)

// placementDefaults holds, by provider type, a machine type and an image that run the default template. They are written into the
// pool, so changing them here replaces no instance.
var placementDefaults = map[string]v1alpha1.Placement{
	"aws":          {MachineType: "t4g.micro"}, // These three choose Ubuntu 24.04 themselves.
	"digitalocean": {MachineType: "s-1vcpu-1gb"},
	"hetzner":      {MachineType: "cx23"},
	"gcp":          {MachineType: "e2-micro", Image: "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64"},
}

// completeVM gives the members of a pool their cloud-init, and the placement defaults of their provider's type. The template is
// copied into the pool, so a newer epx or a changed Secret replaces no member, and deleting the pool leaves nothing behind.
func (a *app) completeVM(cmd *cobra.Command, p *poolFlags, spec *v1alpha1.ProxyTemplateSpec) error {
	providerType := a.providerType(cmd.Context(), spec.Provider)
	choice := p.cloudInit
	if choice == "" {
		switch providerType {
		case "local", "kubernetes":
			return nil
		case "":
			// A placement suggests VMs, which would cost money and never serve without a template.
			if spec.Placement != nil && !p.dryRun {
				return usagef("cannot read the type of the provider %s from its ProviderHealth; pass --cloud-init default if it runs VMs, or else --cloud-init none", spec.Provider)
			}
			fmt.Fprintf(a.notes, "Cannot read the type of the provider %s. If it runs VMs, the pool needs --cloud-init default.\n", printable(spec.Provider, ""))
			return nil
		}
		choice = cloudInitDefault
	}
	template, err := cloudInitTemplate(cmd, choice, p.noAuth)
	if err != nil {
		return err
	}
	if choice == cloudInitDefault && p.dryRun && spec.TLS == nil && a.mayHaveCloudInitV1(cmd) {
		fmt.Fprintln(a.notes, "Printing version 1 of the cloud-init template, because a pool with this name may use it and version 2 would replace its VMs.")
		template.Inline = config.CloudInitV1
	}
	defaults := placementDefaults[providerType]
	if template == nil {
		defaults.Image = "" // The default image contains no proxy.
	}
	at := ptr.Deref(spec.Placement, v1alpha1.Placement{})
	switch {
	case p.dryRun: // The printed pool can still get placements.
	case (providerType == "hetzner" || providerType == "digitalocean") && (at.Region == "" || at.Zone != ""):
		return usagef("a provider of the type %s needs --region and takes no --zone", providerType)
	case (providerType == "aws" || providerType == "gcp") && at.Zone == "":
		return usagef("a provider of the type %s needs --zone", providerType)
	}
	at.MachineType, at.Image = cmp.Or(at.MachineType, defaults.MachineType), cmp.Or(at.Image, defaults.Image)
	spec.CloudInit, spec.Placement = template, unlessZero(at)
	return nil
}

// mayHaveCloudInitV1 reports whether the output of a dry run may be applied to a pool that has the previous built-in template.
// It is true if the pool cannot be read.
func (a *app) mayHaveCloudInitV1(cmd *cobra.Command) bool {
	name := cmd.Flags().Arg(0)
	hasV1 := func(pool v1alpha1.ProxyPool) bool {
		return ptr.Deref(pool.Spec.Template.Spec.CloudInit, v1alpha1.CloudInit{}).Inline == config.CloudInitV1
	}
	c, namespace, err := a.kube(cmd.Context())
	if err != nil {
		return true
	}
	var pool v1alpha1.ProxyPool
	if err := c.Get(cmd.Context(), kube.ObjectKey{Namespace: namespace, Name: name}, &pool); !apierrors.IsNotFound(err) {
		return err != nil || hasV1(pool)
	}
	// The output names no namespace, so it may be applied in another one. A user who cannot list them all is taken to mean their own.
	var pools v1alpha1.ProxyPoolList
	if err := c.List(cmd.Context(), &pools, kube.MatchingFields{"metadata.name": name}); err != nil {
		return !apierrors.IsForbidden(err)
	}
	return slices.ContainsFunc(pools.Items, hasV1)
}

// providerType returns "" if the type cannot be read: a dry run needs no cluster, a user may lack the permission, and a new
// provider has no ProviderHealth until its first check ends.
func (a *app) providerType(ctx context.Context, name string) string {
	c, _, err := a.kube(ctx)
	if err != nil {
		return ""
	}
	return typeOfProvider(ctx, c, name)
}

func typeOfProvider(ctx context.Context, c kube.Client, name string) string {
	var health v1alpha1.ProviderHealth
	if c.Get(ctx, kube.ObjectKey{Name: name}, &health) != nil {
		return ""
	}
	return health.Status.Type
}

// cloudInitTemplate returns the template that a value of --cloud-init stands for, which is nil for none.
func cloudInitTemplate(cmd *cobra.Command, choice string, noAuth bool) (*v1alpha1.CloudInit, error) {
	switch {
	case choice == cloudInitNone:
		return nil, nil
	case choice == cloudInitDefault && noAuth:
		return nil, usagef("--no-auth needs --cloud-init FILE or --cloud-init none, because the default template requires credentials")
	case choice == cloudInitDefault:
		return &v1alpha1.CloudInit{Inline: config.CloudInit}, nil
	}
	text, err := readFile(cmd, choice, maxCloudInitBytes)
	if err != nil {
		return nil, usagef("--cloud-init: %w", err)
	}
	if len(text) == 0 {
		return nil, usagef("--cloud-init: the file is empty; pass --cloud-init none if the image contains the proxy")
	}
	return &v1alpha1.CloudInit{Inline: string(text)}, nil
}
