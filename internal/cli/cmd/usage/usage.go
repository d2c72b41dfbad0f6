// Package usage implements epx usage, which reports traffic and its cost.
package usage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var groupings = []string{
	string(client.UsageBySite), string(client.UsageByGroup), string(client.UsageByPrincipal),
	string(client.UsageByDay), string(client.UsageByHour),
}

// isByTime reports whether the rows of a report are in the order of time, and not of cost.
func isByTime(by client.UsageBy) bool { return by == client.UsageByDay || by == client.UsageByHour }

// tableRows is the default of --limit for a table. It lets the largest costs fit on a screen.
const tableRows = 20

// Options are the inputs of epx usage.
type Options struct {
	*factory.Factory
	given                  cmdline.Given
	since, until, by, site string
	limit                  int
}

// New returns the command epx usage.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "usage",
		Short: "Show pages, traffic and cost by site, group, principal, day or hour",
		Long: `Show the traffic through gateways and its cost, with the largest cost first, or
by UTC time. A group is a pool, an imported source or a single proxy. The operator
keeps hourly totals for two days and daily totals for the last 35 days on which it
has run. It widens the range to whole hours or days.

PAGES counts the inspected requests that got a normal response, and BLOCKED is
the share of inspected requests that ended banned or rate limited. A tunnel
without inspection counts as one request, with its bytes and cost, but has no
pages. COST/1000 divides the whole cost of a row by its pages. REFUSED counts
what a Site or a token did not allow, which is not among the REQUESTS.
BLOCKED-TRIES includes the blocks that retries have hidden from the crawler, and
LATENCY is the mean time of an inspected request, with its waits and retries.
Unlike in epx top, it leaves out failed requests.
All of it counts for the group of the last try. latencyMillis is the sum.
FAILED counts errors, bodies that broke off and requests whose client left. They
are not pages, but their bytes are billed.

The hourly price of a proxy is divided among that hour's requests. The row (idle)
has the hours without requests, and (probes) the health probes. A row whose
traffic had no price above 0 has an unknown cost. -o csv and -o json give exact
amounts.`,
		Example: `  epx usage --since 7d --by site --limit 5
  epx usage --by group --site shop.example
  epx usage --since 2030-01-01 --until 2030-02-01 --by principal -o csv`,
		Args:        cmdline.NoArguments,
		Annotations: map[string]string{factory.PrintsCSV: "true"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.given = cmd.Flags().Changed
			return run(cmd.Context(), o)
		},
	}

	cmd.Flags().StringVar(&o.since, "since", "24h",
		"begin at this `TIME`: an age such as 12h or 7d, a date in UTC, or RFC 3339")
	cmd.Flags().StringVar(&o.until, "until", "", "end before this `TIME` (default now)")
	cmd.Flags().StringVar(&o.by, "by", groupings[0], "print a row for each `KIND`: "+output.Either(groupings))
	cmd.Flags().StringVar(&o.site, "site", "", "count only the requests for this `HOST`")
	cmd.Flags().IntVar(&o.limit, "limit", 0,
		fmt.Sprintf("print only this `NUMBER` of the costliest rows or latest times; 0 prints all (default %d in a table, except by time)",
			tableRows))
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(groupings, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func run(ctx context.Context, o *Options) error {
	if o.Namespace() != "" {
		return exit.Usagef("usage is not kept by namespace; use --by group, whose names begin with it")
	}

	q, err := o.resolve(time.Now())
	if err != nil {
		return err
	}
	if !o.given("limit") && o.Format == output.Text && !isByTime(q.by) {
		q.limit = tableRows
	}
	return o.printBill(ctx, q)
}

// query is what the checked flags ask for.
type query struct {
	since, until time.Time
	by           client.UsageBy
	// site is empty for all.
	site string
	// limit is 0 for all rows.
	limit int
}

func (o *Options) resolve(now time.Time) (q query, err error) {
	q.by = client.UsageBy(o.by)
	if !slices.Contains(groupings, o.by) {
		return q, exit.Usagef("--by must be %s", output.Either(groupings))
	}
	if q.site, err = cmdline.CanonicalTarget(o.site); err != nil {
		return q, exit.Usagef("--site must be a host name such as shop.example, or an address")
	}

	q.limit = o.limit
	if q.limit < 0 {
		return q, exit.Usagef("--limit must be 0 or more")
	}
	if q.since, err = cmdline.PastTime("--since", o.since, now); err != nil {
		return q, err
	}
	if q.since.After(now) {
		return q, exit.Usagef("--since is in the future")
	}
	if o.until == "" {
		return q, nil
	}

	if q.until, err = cmdline.PastTime("--until", o.until, now); err != nil {
		return q, err
	}
	if !q.since.Before(q.until) {
		return q, exit.Usagef("--until must be later than --since, which is %s", o.since)
	}
	return q, nil
}

func (o *Options) printBill(ctx context.Context, q query) error {
	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	report, err := c.SiteUsageReport(ctx, q.site, q.by, q.since, q.until)
	if err != nil {
		return err
	}

	groups := report
	if q.by != client.UsageByGroup {
		if groups, err = c.UsageReport(ctx, client.UsageByGroup, q.since, q.until); err != nil {
			return err
		}
	}

	bill, err := billOf(report, q.by, unpricedGroups(groups))
	if err != nil {
		return err
	}

	bill.keep(q.limit)
	w := o.Out
	switch {
	case o.Format == output.CSV:
		err = bill.writeCSV(w)
	case o.Format != output.Text || !bill.beginsAfter(q.until):
		// A total of 0 would read as if there had been no traffic.
		err = o.Print(bill, func() { bill.writeTable(w, o.Notes) })
	}

	bill.noteGaps(o.Notes, q.since, q.until)
	if err == nil && q.site != "" && q.by == client.UsageByGroup {
		return o.noteUngrouped(ctx, c.Client, q, report)
	}
	return err
}

// noteUngrouped says if the site has had requests that its report by group lacks.
func (o *Options) noteUngrouped(ctx context.Context, c *client.Client, q query, byGroup client.UsageReport) error {
	// The present hour is left out, because a crawl adds to it between two reports.
	until := byGroup.Until.Truncate(time.Hour)
	if !byGroup.Since.Before(until) {
		return nil
	}

	var requests [2]int64
	for i, by := range []client.UsageBy{client.UsageBySite, client.UsageByGroup} {
		report, err := c.SiteUsageReport(ctx, q.site, by, byGroup.Since, until)
		if err != nil {
			return err
		}
		for _, row := range report.Usage {
			requests[i] += row.Connections
		}
	}
	if missing := requests[0] - requests[1]; missing > 0 {
		fmt.Fprintf(o.Notes, "The rows lack %s of %s, which an earlier release or a broad crawl has not kept by group.\n",
			output.Counted(int(missing), "request", "requests"), q.site)
	}
	return nil
}
