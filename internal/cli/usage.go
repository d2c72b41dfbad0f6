package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// printsCSV is the annotation of a command that accepts --output csv.
const printsCSV = "csv"

var usageGroupings = []string{
	string(client.UsageBySite), string(client.UsageByGroup), string(client.UsageByPrincipal), string(client.UsageByDay), string(client.UsageByHour),
}

// isByTime reports whether the rows of a report are in the order of time, and not of cost.
func isByTime(by client.UsageBy) bool { return by == client.UsageByDay || by == client.UsageByHour }

// tableRows is the default of --limit for a table. It lets the largest costs fit on a screen.
const tableRows = 20

type usageFlags struct {
	since, until, by, site string
	limit                  int
}

type usageOptions struct {
	since, until time.Time
	by           client.UsageBy
	// site is empty for all.
	site string
	// limit is 0 for all rows.
	limit int
}

func (a *app) usageCommand() *cobra.Command {
	var f usageFlags
	cmd := &cobra.Command{
		Use:   "usage",
		Short: "Show pages, traffic and cost by site, group, principal, day or hour",
		Long: `Show the traffic through gateways and its cost, with the largest cost first, or
by UTC time. A group is a pool, an imported source or a single proxy. The operator
keeps hourly totals for two days and daily totals for 35 days. It widens the range
to whole hours or days.

PAGES counts the inspected requests that got a normal response, and BLOCKED is
the share of inspected requests that ended banned or rate limited. A tunnel
without inspection counts as one request, with its bytes and cost, but has no
pages. COST/1000 divides the whole cost of a row by its pages. REFUSED counts
what a Site or a token did not allow, which is not among the REQUESTS.
BLOCKED-TRIES includes the blocks that retries have hidden from the crawler, and
LATENCY is the mean time of an inspected request, with its waits and retries.
All of it counts for the group of the last try. latencyMillis is the sum.
FAILED counts errors, bodies that broke off and requests whose client left. They
are not pages, but their bytes are billed.

The hourly price of a proxy is divided among that hour's requests. The row (idle)
has the hours without requests, and (probes) the health probes. A row whose
traffic had no price above 0 has an unknown cost. -o csv and -o json give exact
amounts.`,
		Example: `  epx usage --since 7d --by site --limit 5
  epx usage --by hour --site shop.example
  epx usage --since 2030-01-01 --until 2030-02-01 --by principal -o csv`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{printsCSV: "true"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.namespace != "" {
				return usagef("usage is not kept by namespace; use --by group, whose names begin with it")
			}
			o, err := f.resolve(time.Now())
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("limit") && a.output == "" && !isByTime(o.by) {
				o.limit = tableRows
			}
			return a.usage(cmd, o)
		},
	}
	cmd.Flags().StringVar(&f.since, "since", "24h", "begin at this `TIME`: an age such as 12h or 7d, a date in UTC, or RFC 3339")
	cmd.Flags().StringVar(&f.until, "until", "", "end before this `TIME` (default now)")
	cmd.Flags().StringVar(&f.by, "by", usageGroupings[0], "print a row for each `KIND`: "+either(usageGroupings))
	cmd.Flags().StringVar(&f.site, "site", "", "count only the requests for this `HOST`")
	cmd.Flags().IntVar(&f.limit, "limit", 0, fmt.Sprintf("print only this `NUMBER` of the costliest rows or latest times; 0 prints all (default %d in a table, except by time)", tableRows))
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(usageGroupings, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (f usageFlags) resolve(now time.Time) (o usageOptions, err error) {
	o.by = client.UsageBy(f.by)
	if !slices.Contains(usageGroupings, f.by) {
		return o, usagef("--by must be %s", either(usageGroupings))
	}
	if o.site, err = canonicalTarget(f.site); err != nil {
		return o, usagef("--site must be a host name such as shop.example, or an address")
	}
	if o.site != "" && o.by == client.UsageByGroup {
		return o, usagef("--site cannot be combined with --by group, because a site's usage is not kept by group")
	}
	o.limit = f.limit
	if o.limit < 0 {
		return o, usagef("--limit must be 0 or more")
	}
	if o.since, err = pastTime("--since", f.since, now); err != nil {
		return o, err
	}
	if o.since.After(now) {
		return o, usagef("--since is in the future")
	}
	if f.until == "" {
		return o, nil
	}
	if o.until, err = pastTime("--until", f.until, now); err != nil {
		return o, err
	}
	if !o.since.Before(o.until) {
		return o, usagef("--until must be later than --since, which is %s", f.since)
	}
	return o, nil
}

// pastTime reads an age, a date or a time.
func pastTime(flag, text string, now time.Time) (time.Time, error) {
	number, inDays := strings.CutSuffix(text, "d")
	if days, err := strconv.ParseUint(number, 10, 16); inDays && err == nil {
		return now.UTC().AddDate(0, 0, -int(days)), nil
	}
	if age, err := time.ParseDuration(text); err == nil && age >= 0 {
		return now.Add(-age), nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, usagef("%s must be an age such as 12h or 7d, a date such as 2030-01-31, or a time such as 2030-01-31T15:00:00Z", flag)
}

func (a *app) usage(cmd *cobra.Command, o usageOptions) error {
	c, err := a.api(cmd.Context())
	if err != nil {
		return err
	}
	report, err := c.SiteUsageReport(cmd.Context(), o.site, o.by, o.since, o.until)
	if errors.Is(err, client.ErrInvalidRequest) { // the flags have been checked
		return fmt.Errorf("this operator cannot report a time range by %s, so upgrade it: %w", o.by, err)
	}
	if err != nil {
		return err
	}
	groups := report
	if o.by != client.UsageByGroup {
		if groups, err = c.UsageReport(cmd.Context(), client.UsageByGroup, o.since, o.until); err != nil {
			return err
		}
	}
	bill, err := billOf(report, o.by, unpricedGroups(groups))
	if err != nil {
		return err
	}
	bill.keep(o.limit)
	w := cmd.OutOrStdout()
	switch {
	case a.output == printsCSV:
		err = bill.writeCSV(w)
	case a.output != "" || !bill.beginsAfter(o.until): // A total of 0 would read as if there had been no traffic.
		err = a.print(w, bill, func() { bill.writeTable(w, a.notes) })
	}
	bill.noteGaps(a.notes, o.since, o.until)
	return err
}
