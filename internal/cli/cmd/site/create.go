// Package site implements epx create site and epx get sites.
package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// CreateOptions are the inputs of epx create site.
type CreateOptions struct {
	*factory.Factory
	given   cmdline.Given
	name    string
	waiting await.Flags
	// spec has the fields that a flag sets directly.
	spec       v1alpha1.SiteSpec
	from       string
	hosts      []string
	expect     expectFlags
	cooldown   time.Duration
	maxTries   int32
	noLearning bool
	dryRun     bool
}

// NewCreate returns the command epx create site.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "site NAME",
		Short: "Describe how a site blocks requests, and limit their rate",
		Long: `Describe how a site shows that it blocks a request. The rules apply to inspected
requests through the proxies of the same namespace. Each rule flag can be
repeated, and the first that matches decides. Without any, 403 and the known
challenge headers are bans, and 429 is a rate limit. To combine conditions in
one rule, print the Site with --dry-run, edit it and use epx apply.

The rates hold across all gateways. An uninspected tunnel counts as one request.`,
		Example: `  epx create site shop.example --banned-text 'id="captcha"'
  epx create site books.example --expect 'class="price"' --expect-path /book/
  epx create site api.example --expect-pattern '"price": ?\d' --expect-path /items/ --expect '"hits"' --expect-path /search
  epx create site news.example --rate 20/s --rate-per-exit 30/m
  epx create site everywhere --host '*' --robots examplebot --refuse image,font,media
  epx create site storefronts --hosts-with-header 'X-Powered-By:Storefront'
  epx create site shop --host shop.example --host shop-cdn.example --forbidden-path /account/ --cooldown 30m`,
		Args:              cmdline.OneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.name = args[0]
			return runCreate(cmd.Context(), o)
		},
	}

	o.waiting.Register(cmd)
	flags := cmd.Flags()
	flags.StringSliceVar(&o.hosts, "host", nil,
		"`HOST` with its subdomains, an address, or * for every other host; can be repeated (default: NAME, if it has a dot)")
	flags.StringVar(&o.from, "from", "",
		"start with the settings of this `SITE`, except its hosts and insecureSkipVerify; new rules come first")
	flags.Func("hosts-with-header",
		"instead of --host: the hosts that send this header, as `NAME[:TEXT]`, may share one limit; allows no other setting",
		o.setHostsWithHeader)
	registerRuleFlags(flags, &o.spec.Rules)
	o.expect.register(flags)
	flags.DurationVar(&o.cooldown, "cooldown", 0,
		"how long a banned exit is not used for the site (default: the operator's --cooldown-window)")
	flags.Int32Var(&o.maxTries, "max-tries", site.DefaultMaxTries,
		"maximum `NUMBER` of tries for a request; 1 turns retries and control requests off")
	flags.StringVar(&o.spec.ControlPath, "control-path", "",
		"`PATH` of a page that shows whether an exit is banned (default: one that was fetched recently)")
	flags.Func("repeat-posts", "path `PREFIX` of POSTs that only read and may be sent again, such as /graphql; can be repeated", func(list string) error {
		for _, prefix := range splitPaths(list) {
			o.spec.RepeatablePosts = append(o.spec.RepeatablePosts, v1alpha1.PathPrefix(prefix))
		}
		return nil
	})

	flags.Func("refuse", "`KINDS` of request that get 403 instead of an exit: image, font, media, style, script, or all", func(kinds string) error {
		for kind := range strings.SplitSeq(kinds, ",") {
			kind = strings.ToLower(strings.TrimSpace(kind))
			if !slices.Contains([]site.Resource{
				site.Image, site.Font, site.Media, site.Style, site.Script, site.Everything,
			}, site.Resource(kind)) {
				return errors.New("each kind must be image, font, media, style, script or all")
			}
			o.spec.Refuse = append(o.spec.Refuse, v1alpha1.ResourceKind(kind))
		}
		return nil
	})

	flags.Func("robots", "obey robots.txt as the crawler with this `NAME`, such as examplebot", func(name string) error {
		o.spec.Robots = &v1alpha1.SiteRobots{UserAgent: name}
		return nil
	})

	flags.BoolVar(&o.spec.Mirror, "mirror", false,
		"show the site the client's own TLS handshake and HTTP/2 under inspection")
	flags.BoolVar(&o.spec.Streaming, "streaming", false,
		"pass bodies on as they arrive, resume none, and start no second try beside a silent one")
	flags.BoolVar(&o.spec.Passthrough, "passthrough", false, "never inspect TLS connections to the site")
	flags.BoolVar(&o.spec.InsecureSkipVerify, "insecure-skip-verify", false,
		"accept any certificate of the site under inspection, if the operator allows that")
	flags.Func("rate",
		"highest `RATE` of requests through all exits together, such as 20/s, 0.5/s, 30/m, 100/h or 7/2s",
		manifest.SetRate(&o.spec.RateLimit.Total))
	flags.Func("rate-per-exit", "highest `RATE` of requests through each exit",
		manifest.SetRate(&o.spec.RateLimit.PerExit))
	flags.BoolVar(&o.noLearning, "no-learning", false,
		"learn no rate, and pause or ban no exit on suspicion; retries, stated rates and Retry-After still apply")
	flags.Func("max-tier",
		"highest `TIER` of the proxies that the site may use, from 0 to 9 (default: every tier)",
		pricing.SetTier(&o.spec.MaxTier))
	flags.BoolVar(&o.dryRun, "dry-run", false, "print the Site instead of creating it; epx apply --dry-run checks it")
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) error {
	object, err := o.site()
	if err != nil {
		return err
	}

	if o.given("from") {
		if object.Spec, err = o.withCopiedSettings(ctx, object.Spec); err != nil {
			return err
		}
	}

	output.Warn(o.Notes, advice.SiteWarnings(object)...)
	if o.dryRun {
		return o.PrintManifest(object)
	}

	store, err := served.Open(o.Installation)
	if err != nil {
		return err
	}
	if store != nil {
		return o.createOnServe(ctx, store, object)
	}
	return o.create(ctx, object)
}

func alreadyExists(s *v1alpha1.Site) error {
	return fmt.Errorf("the site %s already exists; change it with epx edit site %[1]s", s.Name)
}

func (o *CreateOptions) createOnServe(ctx context.Context, store *served.Store, s *v1alpha1.Site) error {
	s.Namespace = store.Namespace
	store.WaitAs(o.waiting)
	err := store.Change(ctx, func(all *served.Objects) error {
		edit, err := all.Put(ctx, s)
		if edit.Before != nil {
			return alreadyExists(s)
		}
		return err
	})
	if err != nil {
		return err
	}

	if err := store.ReadStatus(ctx, s); err != nil {
		return err
	}
	return o.announce(ctx, store, s)
}

func (o *CreateOptions) create(ctx context.Context, s *v1alpha1.Site) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	s.Namespace = namespace
	if err := c.Create(ctx, s, objects.StrictFields); apierrors.IsAlreadyExists(err) {
		return alreadyExists(s)
	} else if err != nil {
		return err
	}

	if !o.waiting.NoWait {
		err := await.Until(ctx, o.Factory, o.waiting.Timeout, func(ctx context.Context) (await.Progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(s), s)
			return await.Progress{
				Done: s.Status.ObservedGeneration >= s.Generation,
				Text: "the operator has not seen the Site yet",
			}, err
		})
		if err != nil {
			return err
		}
	}
	return o.announce(ctx, c, s)
}

// announce prints the new Site s, after warnings about what it does to others.
func (o *CreateOptions) announce(ctx context.Context, c change.Lister, s *v1alpha1.Site) error {
	for _, shadowed := range s.Status.Shadowed {
		fmt.Fprintf(o.Notes, "Warning: the site %s governs %s, because its name sorts first.\n",
			output.Printable(shadowed.By, ""), output.Printable(shadowed.Host, ""))
	}
	output.Warn(o.Notes, overridden(ctx, c, s)...)
	output.Warn(o.Notes, objects.NotApplied(s.Status.Conditions)...)
	return o.Print(printableSite(s), func() { fmt.Fprintf(o.Out, "Created the site %s.\n", s.Name) })
}
