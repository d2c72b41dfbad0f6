// Package pool implements epx create pool, epx scale and epx rotate.
package pool

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/billing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// CreateOptions are the inputs of epx create pool.
type CreateOptions struct {
	*factory.Factory
	given   cmdline.Given
	name    string
	size    size
	waiting await.Flags

	provider, cloudInit, authSecret, probeURL string
	placement                                 v1alpha1.Placement
	fallbackType                              string
	attributes                                cmdline.Attributes
	prices                                    pricing.Flags
	port, maxLeases, afterBans, maxPerHour    int32
	maxAge, probeInterval                     time.Duration
	observeExit, noAuth, tls, dryRun          bool
}

// NewCreate returns the command epx create pool.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "pool NAME",
		Short: "Create a pool of proxies and wait until it is ready",
		Long: `Create a pool of proxies and wait until it is ready. The proxies get generated
credentials, in the Secret NAME-auth. For the fields that have no flag, print
the pool with --dry-run, edit it and use epx apply. A dry run leaves out the
Secrets that exist.`,
		Example: `  epx create pool de --provider hetzner --region fsn1 --replicas 3 --attr country=de --rotate-after-bans 1
  epx create pool burst --min 0 --max 50`,
		Args:              cmdline.OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.name = args[0]
			return runCreate(cmd.Context(), o)
		},
	}

	o.size.register(cmd, 1)
	o.waiting.Register(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.provider, "provider", "", "`NAME` of a provider in the providers file (default: the only one)")
	flags.Var(&o.attributes, "attr", "attribute by which crawlers select these proxies; can be repeated")
	flags.StringVar(&o.placement.Region, "region", "", "the provider's `REGION`")
	flags.StringVar(&o.placement.Zone, "zone", "", "the provider's `ZONE` or host")
	flags.StringVar(&o.placement.MachineType, "machine-type", "", "the provider's machine `TYPE`")
	flags.StringVar(&o.fallbackType, "fallback-machine-type", "",
		"machine `TYPE` for new proxies while the first type cannot be created, for example because it is sold out")
	flags.StringVar(&o.placement.Image, "image", "", "the provider's `IMAGE`")
	flags.StringVar(&o.cloudInit, "cloud-init", "",
		"cloud-init `FILE` that installs the proxy on a VM, or none (default on VMs: the built-in Squid template, also named default)")
	flags.Int32Var(&o.port, "port", 0, "`PORT` on which the proxies listen (default 3128)")
	flags.StringVar(&o.authSecret, "auth-secret", "",
		"take the credentials from the Secret `NAME` instead of generating them")
	flags.BoolVar(&o.noAuth, "no-auth", false,
		"give the proxies no credentials; the provider must restrict their clients")
	flags.BoolVar(&o.tls, "tls", false,
		"encrypt the connections to the proxies, with a certificate that is generated into the Secret NAME-tls "+
			"(default: on for VMs whose cloud-init template can use it; a dry run adds no certificate unasked)")
	flags.Int32Var(&o.maxLeases, "max-concurrent-leases", 0,
		"maximum `NUMBER` of concurrent leases on each proxy (default: no limit)")
	o.prices.Register(flags)
	flags.Int32Var(&o.afterBans, "rotate-after-bans", 0, "replace a proxy after this `NUMBER` of reported bans")
	flags.DurationVar(&o.maxAge, "rotate-after", 0, "replace a proxy at this age")
	flags.Int32Var(&o.maxPerHour, "rotate-max-per-hour", 0,
		"maximum `NUMBER` of replacements per hour (default: the pool's size, and at least 10)")
	flags.StringVar(&o.probeURL, "probe-url", "",
		"`URL` that health checks fetch through each proxy (default "+v1alpha1.DefaultProbeURL+")")
	flags.DurationVar(&o.probeInterval, "probe-interval", 0, "time between health checks (default 30s)")
	flags.BoolVar(&o.observeExit, "observe-exit", false,
		"learn each exit address and country from --probe-url, which must return the caller's address")
	flags.BoolVar(&o.dryRun, "dry-run", false,
		"print the objects instead of creating them; epx apply --dry-run checks them")
	cmd.MarkFlagsMutuallyExclusive("auth-secret", "no-auth")
	_ = cmd.RegisterFlagCompletionFunc("provider", f.CompleteNames(&v1alpha1.ProviderHealthList{}))
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) error {
	if len(validation.IsDNS1123Label(o.name)) > 0 {
		return exit.Usagef("NAME must be lowercase letters, digits and hyphens, and begin and end with a letter or digit")
	}

	pool, err := o.pool()
	if err != nil {
		return err
	}

	if o.dryRun && o.provider != "" {
		return o.printObjects(ctx, pool)
	}

	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}
	if pool.Spec.Template.Spec.Provider, err = objects.ChooseProvider(ctx, c, o.provider); err != nil {
		return err
	}
	if o.dryRun {
		return o.printObjects(ctx, pool)
	}

	secrets, err := o.completeTemplate(ctx, pool)
	if err != nil {
		return err
	}

	pool.Namespace = namespace
	if err := c.Create(ctx, pool.DeepCopy(), kube.DryRunAll, objects.StrictFields); apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("the pool %s already exists; change it with epx scale or epx edit, or choose another name",
			o.name)
	} else if err != nil {
		return err
	}

	advice.WarnAboutProvider(ctx, o.Notes, c, pool)
	for _, secret := range secrets {
		secret.Namespace = namespace
		if err := ensureSecret(ctx, c, secret); err != nil {
			return err
		}
	}

	if err := c.Create(ctx, pool); err != nil {
		return billing.WriteFailed(ctx, o.Installation, c, pool, err)
	}
	advice.NoteRotationLimit(o.Notes, pool, "--rotate-max-per-hour")
	return awaitPool(ctx, o.Factory, c, pool, o.waiting, "Created")
}

// printObjects leaves out the Secrets that exist, because new values would replace the instances
// that use them.
func (o *CreateOptions) printObjects(ctx context.Context, pool *v1alpha1.ProxyPool) error {
	secrets, err := o.completeTemplate(ctx, pool)
	if err != nil {
		return err
	}

	var items []any
	for _, secret := range secrets {
		c, namespace, err := o.Installation.Kube(ctx)
		if err == nil {
			err = c.Get(ctx, kube.ObjectKey{Namespace: namespace, Name: secret.Name},
				&metav1.PartialObjectMetadata{TypeMeta: secret.TypeMeta})
		}

		if err == nil {
			fmt.Fprintf(o.Notes, "Leaving out the Secret %s, which exists in the namespace %s and keeps its values.\n",
				secret.Name, namespace)
			continue
		}

		if !apierrors.IsNotFound(err) {
			fmt.Fprintf(o.Notes,
				"Cannot tell whether the Secret %s exists. If it does, remove it from the output, because new values can replace the proxies.\n",
				secret.Name)
		}
		items = append(items, secret)
	}

	items = append(items, map[string]any{
		"apiVersion": pool.APIVersion,
		"kind":       pool.Kind,
		"metadata":   pool.ObjectMeta,
		"spec":       pool.Spec,
	})
	return o.PrintManifests(items...)
}
