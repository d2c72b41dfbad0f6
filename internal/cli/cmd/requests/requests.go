// Package requests implements epx requests.
package requests

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/requests/listing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var requestResults = []string{
	string(gatewayapi.OK), string(gatewayapi.Banned), string(gatewayapi.RateLimited),
	string(gatewayapi.Relayed), string(gatewayapi.Failed),
}

// Options are the inputs of epx requests.
type Options struct {
	*factory.Factory
	given  cmdline.Given
	query  client.RequestsQuery
	follow bool
}

// New returns the command epx requests.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "Show recent requests with their tries, exits and results",
		Long: `Show the requests that have ended last in all gateways, the oldest first. Below
each are its tries, with the exit, the result and the rule that decided it. WAIT
is the time in queues and pauses, and FETCH that of the tries and the body.

Only inspected requests are ok, banned or rate_limited. Other traffic is
relayed, and an HTTPS tunnel shows as one CONNECT when it closes. A request is
failed if the site did not respond, its body broke off, its client left, or an
inspected site had a server error that is no known rate limit.

Tries are listed as they ended. A second try ran beside a silent or slow one, and
a resumed try asked for the rest of a body. For --result and in JSON, a forbidden
URL is banned, and a try that was canceled for a quicker one is failed. JSON also
names the rule behind each retry and stop, and lists the gateway's own requests.

Notes on standard error say what the gateway has concluded about the sites, and
count its control requests and the requests that still wait.

You see your own requests, or everyone's with an observer's token. Queries,
header fields and bodies are never kept. A gateway that restarts forgets its
requests. With --follow, -o json prints one object per line.`,
		Example: `  epx requests --site shop.example --result banned
  epx requests --follow -o json | jq -r .path`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.given = cmd.Flags().Changed
			return run(cmd.Context(), o)
		},
	}

	flags := cmd.Flags()
	flags.BoolVarP(&o.follow, "follow", "f", false, "keep printing requests as they end")
	flags.StringVar(&o.query.Site, "site", "", "only requests for this `HOST` and its subdomains")
	flags.StringVar(&o.query.Result, "result", "",
		"only requests that had this `RESULT` in the end or in a try: "+output.Either(requestResults))
	flags.StringVar(&o.query.Session, "session", "", "only requests of the session with this `ID`")
	flags.IntVar(&o.query.Limit, "limit", 20, "begin with the last `N` requests, at most 1000")
	_ = cmd.RegisterFlagCompletionFunc("result",
		cobra.FixedCompletions(requestResults, cobra.ShellCompDirectiveNoFileComp))
	f.AddRunFlag(cmd, factory.OnlyWithFlag)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	if o.Namespace() != "" {
		return exit.Usagef("requests are not kept by namespace; use --site or --session")
	}
	if err := checkQuery(o.query, o.given); err != nil {
		return err
	}

	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	out := listing.NewPrinter(o.Out, o.Notes, o.Format, time.Now())
	sites := siteNotes{
		w: o.Notes, site: o.query.Site, installation: c.Advice(),
		read: func(ctx context.Context) (report.TroubledSites, error) {
			return report.ReadTroubledSites(ctx, c.Client, "", o.Installation.Shorten)
		},
		problems: func(ctx context.Context) (report.Headlines, error) {
			return report.ReadHeadlines(ctx, o.Installation, c)
		},
	}

	page, err := c.Requests(ctx, o.query)
	switch {
	case err != nil:
		return err
	case o.follow:
		return followRequests(ctx, c.Client, o.query, page, out, sites)
	}

	out.NoteGateways(page)
	if len(page.Requests) == 0 && page.Gateways > page.SilentGateways {
		fmt.Fprintln(o.Notes, "No recent request matches.")
	}

	requests := listing.Escape(page.Requests)
	return o.Print(requests, func() {
		fmt.Fprint(o.Out, out.Text(requests))
		sites.write(ctx, page.Requests)
	})
}

func checkQuery(q client.RequestsQuery, given func(flag string) bool) error {
	_, badSite := client.CanonicalTarget(q.Site)
	switch {
	case given("site") && badSite != nil:
		return exit.Usagef("--site must be a host name such as shop.example, or an IP address")
	case given("result") && !slices.Contains(requestResults, q.Result):
		return exit.Usagef("--result must be %s", output.Either(requestResults))
	case given("session") && !gatewayapi.ValidSession(q.Session):
		return exit.Usagef("--session must be 1 to 64 letters, digits and characters of -_.~")
	case q.Limit < 1 || q.Limit > gatewayapi.MaxRecent:
		return exit.Usagef("--limit must be between 1 and %d", gatewayapi.MaxRecent)
	}
	return nil
}
