// Package doctor implements epx doctor, which checks each link from the API to a site, finds out
// how a site blocks, or checks a provider.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Options are the inputs of epx doctor.
type Options struct {
	*factory.Factory
	given cmdline.Given
	// args has the URL, if there is one.
	args      []string
	selection route.Selection
	// comparison has the flags of --compare.
	comparison comparisonFlags
	// provider has the flags of --provider.
	provider providerCheckFlags
}

// New returns the command epx doctor.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "doctor [URL]",
		Short: "Check each link from the API to a site",
		Long: `Check the API, the token, the lease store and the disk of epx up, the selector,
the proxies' health, cooldowns and the gateway, and then fetch URL through it.
With epx up or a cluster, URL defaults to the proxies' probe URL. The command
stops at the first broken link, names the cause and exits with 1.

With --compare, find out how a site blocks. It fetches URL with and without
inspection through a few exits of up to eight pools, lists or vendors, and tries
mirror where only inspection is refused. If the gateway has learned a rate, 24
more requests show whether the limit is per address. Nothing is retried or
banned, but Budgets, maxTier and a Site's rates apply. It prints a finding and
the next step, and exits with 1 unless the URL works.

With --provider, the operator checks a cloud's credentials, permissions,
firewall, quota, location, machine type, stock and image, with calls that cost
nothing. Other providers show their health check. --create also rents one VM,
fetches URL through it, deletes it and prints a report without secrets, account
IDs or addresses. It exits with 1 if a check fails.`,
		Example: `  epx doctor --attr country=de https://shop.example/
  epx doctor --compare --header 'User-Agent: shop-crawler' https://shop.example/item/7
  epx doctor --provider hetzner --region fsn1 --create > report.txt`,
		Args:              cmdline.AtMostOneArgument,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.args = args
			return run(cmd.Context(), o)
		},
	}

	o.selection.Register(f, cmd)
	o.comparison.register(cmd)
	o.provider.register(f, cmd)
	return cmd
}

func run(ctx context.Context, o *Options) (err error) {
	d := &doctor{Options: o}
	if len(o.args) > 0 {
		if d.site, err = url.Parse(o.args[0]); err != nil || d.site.Hostname() == "" ||
			d.site.Scheme != "http" && d.site.Scheme != "https" {
			return exit.Usagef("URL must begin with http:// or https://")
		}
	}

	if err := d.provider.check(o.given, d.site != nil); err != nil {
		return err
	}
	if d.provider.name != "" {
		return d.checkProvider(ctx)
	}
	if _, err := d.selection.Selector(); err != nil {
		return err
	}
	if d.comparison.enabled {
		return d.compare(ctx)
	}
	if d.comparison.given() {
		return exit.Usagef("--header and --inspect-allow-http need --compare")
	}
	return d.checkLinks(ctx)
}

// checkLinks stops at the first broken link.
func (d *doctor) checkLinks(ctx context.Context) error {
	var findings []finding
	var result error
	for _, check := range []struct {
		name string
		run  func(context.Context) (string, error)
	}{
		{"api", d.checkAPI}, {"token", d.checkToken}, {"storage", d.checkStorage}, {"providers", d.checkProviders},
		{"selector", d.checkSelector}, {"health", d.checkHealth},
		{"cooldowns", d.checkCooldowns}, {"gateway", d.checkGateway}, {"site", d.checkSite},
	} {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		message, err := "not checked while the pool is scaled to zero", error(nil)
		if d.asleep == "" || check.name == "gateway" { // A request would start an instance, which can cost money.
			message, err = check.run(limited)
		}
		cancel()
		if ctx.Err() != nil {
			return ctx.Err()
		}

		f := finding{check.name, "ok", message}
		if errors.As(err, &warningError{}) {
			f.Result, f.Message = "warning", err.Error()
		} else if err != nil {
			f.Result, f.Message, result = "failed", err.Error(), exit.Silent(exit.Failed)
		}

		if findings = append(findings, f); d.Format == output.Text {
			fmt.Fprintf(d.Out, "%-8s %-10s %s\n", f.Result, f.Check, output.Printable(f.Message, ""))
		}
		if result != nil {
			break
		}
	}
	return cmp.Or(d.Print(findings, func() {}), result)
}

const (
	checkTimeout = 20 * time.Second
	// maxProblems is how many problems of providers and pools fit in one finding.
	maxProblems = 3
)

// finding is the result of one check, and the form of epx doctor -o json.
type finding struct {
	Check string `json:"check"`
	// Result is ok, warning or failed.
	Result  string `json:"result"`
	Message string `json:"message"`
}

// warningError is a fault that does not stop a crawl.
type warningError struct{ error }

// doctor checks the links from the API to a site in order. Each check uses what the earlier ones found.
type doctor struct {
	*Options
	// site is what the last check fetches.
	site *url.URL

	client  *factory.API
	proxies []client.Proxy
	pools   []v1alpha1.ProxyPool
	// asleep names a matching pool that is scaled to zero, if no proxy matches.
	asleep  string
	gateway *route.Gateway
	dial    through.DialFunc
}
