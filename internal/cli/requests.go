package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// requestsInterval is the pause between two polls of epx requests --follow. After each quietPolls without a request, it looks for a crawl
// that has stalled.
const (
	requestsInterval = 500 * time.Millisecond
	quietPolls       = 30
)

var requestResults = []string{
	string(gatewayapi.OK), string(gatewayapi.Banned), string(gatewayapi.RateLimited), string(gatewayapi.Relayed), string(gatewayapi.Failed),
}

func (a *app) requestsCommand() *cobra.Command {
	var q client.RequestsQuery
	var follow bool
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "Show recent requests with their tries, exits and results",
		Long: `Show the requests that have ended last in all gateways, the oldest first. Below
each are its tries, with the exit, the result and the rule that decided it.

Only inspected requests are ok, banned or rate_limited. Other traffic is
relayed, and an HTTPS tunnel shows as one CONNECT when it closes. A request is
failed if the site did not respond, or an inspected site had a server error. An
error with which the site is known to limit the rate is rate_limited instead. A
forbidden URL is shown as forbidden, but is banned for --result and in JSON.

A request also fails if its body breaks off or its client leaves. Tries are listed
in the order in which they ended. A second try ran beside a silent or slow one,
and a resumed try asked for the rest of a body. A try that another has overtaken
is shown as canceled, but is failed for --result and in JSON.

Notes on standard error say what the gateway has concluded about the sites, and
count its control requests and the requests that still wait.

You see your own requests, or everyone's with an observer's token. Queries,
header fields and bodies are never kept. A gateway that restarts forgets its
requests. With --follow, -o json prints one object per line.`,
		Example: `  epx requests --site shop.example --result banned
  epx requests --follow -o json | jq -r .path`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.namespace != "" {
				return usagef("requests are not kept by namespace; use --site or --session")
			}
			if err := checkRequestsQuery(q, cmd.Flags().Changed); err != nil {
				return err
			}
			c, err := a.api(cmd.Context())
			if err != nil {
				return err
			}
			out := newRequestPrinter(cmd.OutOrStdout(), a.notes, a.output, time.Now())
			sites := siteNotes{
				w: a.notes, site: q.Site, installation: diagnosis.InstallationOf(c.hasKube),
				read: func(ctx context.Context) (troubledSites, error) {
					return readTroubledSites(ctx, c.Client, "", a.shorten)
				},
				problems: func(ctx context.Context) (topNotes, error) { return a.topProblems(ctx, c) },
			}
			page, err := c.Requests(cmd.Context(), q)
			switch {
			case errors.Is(err, client.ErrNotFound):
				return errors.New("this operator does not list recent requests; upgrade it and the gateways")
			case err != nil:
				return err
			case follow:
				return followRequests(cmd.Context(), c.Client, q, page, out, sites)
			}
			out.noteGateways(page)
			if len(page.Requests) == 0 && page.Gateways > page.SilentGateways {
				fmt.Fprintln(a.notes, "No recent request matches.")
			}
			requests := escapeRequests(page.Requests)
			return a.print(out.w, requests, func() {
				fmt.Fprint(out.w, out.text(requests))
				sites.write(cmd.Context(), page.Requests)
			})
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing requests as they end")
	f.StringVar(&q.Site, "site", "", "only requests for this `HOST` and its subdomains")
	f.StringVar(&q.Result, "result", "", "only requests that had this `RESULT` in the end or in a try: "+either(requestResults))
	f.StringVar(&q.Session, "session", "", "only requests of the session with this `ID`")
	f.IntVar(&q.Limit, "limit", 20, "begin with the last `N` requests, at most 1000")
	_ = cmd.RegisterFlagCompletionFunc("result", cobra.FixedCompletions(requestResults, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func checkRequestsQuery(q client.RequestsQuery, given func(flag string) bool) error {
	_, badSite := client.CanonicalTarget(q.Site)
	switch {
	case given("site") && badSite != nil:
		return usagef("--site must be a host name such as shop.example, or an IP address")
	case given("result") && !slices.Contains(requestResults, q.Result):
		return usagef("--result must be %s", either(requestResults))
	case given("session") && !gatewayapi.ValidSession(q.Session):
		return usagef("--session must be 1 to 64 letters, digits and characters of -_.~")
	case q.Limit < 1 || q.Limit > gatewayapi.MaxRecent:
		return usagef("--limit must be between 1 and %d", gatewayapi.MaxRecent)
	}
	return nil
}

// followRequests prints page and the later requests until ctx ends.
func followRequests(ctx context.Context, c *client.Client, q client.RequestsQuery, page *client.RecentRequests, out *requestPrinter, sites siteNotes) error {
	q.Limit = gatewayapi.MaxRecent
	for quiet := 1; ; quiet++ {
		if len(page.Requests) > 0 {
			quiet = 0
		} else if quiet%quietPolls == 0 {
			sites.write(ctx, nil)
		}
		out.noteGateways(page)
		if err := out.stream(escapeRequests(page.Requests)); err != nil {
			return err
		}
		q.Continue = page.Continue
		var err error
		if page, err = nextRequests(ctx, c, q, out); page == nil {
			return err
		}
		if len(page.Requests) == q.Limit {
			fmt.Fprintln(out.notes, "Some requests were skipped, because there are too many; select fewer with --site, --result or --session.")
		}
	}
}

// nextRequests waits for as long as the operator is away. It returns neither a page nor an error if ctx ends.
func nextRequests(ctx context.Context, c *client.Client, q client.RequestsQuery, out *requestPrinter) (*client.RecentRequests, error) {
	for {
		select {
		case <-ctx.Done():
			return nil, nil
		case <-time.After(requestsInterval):
		}
		page, err := c.Requests(ctx, q)
		if err == nil || errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrInvalidRequest) {
			return page, err
		}
		if ctx.Err() == nil {
			out.noteOutage(err)
		}
	}
}
