// Package top implements epx top, a live view of the busiest sites, exits or principals.
package top

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// A live view asks for fewer rows than a single sample, because it asks every second.
const liveRows, sampleRows = 200, 1000

var views = []string{string(client.ActivityBySite), string(client.ActivityByExit), string(client.ActivityByPrincipal)}

// snapshot is the form of epx top -o json.
type snapshot struct {
	client.Activity
	report.Headlines
}

// Options are the inputs of epx top.
type Options struct {
	*factory.Factory
	given    cmdline.Given
	by, site string
}

// New returns the command epx top.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the busiest sites, exits or principals",
		Long: `Watch the busiest sites, exits or principals over about the last 30 seconds.
Without a terminal, or with --output, it prints one sample.

PAGES/S counts normal responses, including a browser's images and scripts. FAILED
counts the errors of the gateway, the site's server errors, bodies that broke off
and requests whose client left before it had the response. BANNED and LIMITED are
shares of all tries, so they include the blocks that retries hide from the
crawler. BANNED leaves out forbidden URLs. TRIES and LATENCY are means per
request. LATENCY includes queues, retries and failed requests, so an exit shows
FETCH instead, which is the time of the try that got the response. PACE is the
stated rate, or a learned one after a ~, and QUEUE counts the requests that wait.
COST/H is what an hour of such traffic costs. Only inspected requests show
blocks; for the others, PAGES/S counts tunnels. A narrow terminal leaves out some
columns.

The lines below a site say what it does to the crawl. Blocked groups, pools that
cannot replace their members, and budgets are named above the table.

The keys s, e and p switch the view, the arrow keys scroll, Enter shows the exits
of the selected site, Esc goes back, and q quits. While the operator is away, the
last sample stays on the screen with its age.`,
		Example: `  epx top
  epx top --run
  epx top --by exit --site shop.example
  epx top -o json | jq '.activity[0]'`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.given = cmd.Flags().Changed
			return run(cmd.Context(), o)
		},
	}

	cmd.Flags().StringVar(&o.by, "by", views[0], "show a row for each `KIND`: site, exit or principal")
	cmd.Flags().StringVar(&o.site, "site", "", "count only the requests for this `HOST`")
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(views, cobra.ShellCompDirectiveNoFileComp))
	f.AddRunFlag(cmd, factory.AlsoOnTerminal)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	if !slices.Contains(views, o.by) {
		return exit.Usagef("--by must be %s", output.Either(views))
	}
	host, err := cmdline.CanonicalTarget(o.site)
	if err != nil || host == "" && o.given("site") {
		return exit.Usagef("--site must be a host name such as shop.example, or an address")
	}
	return o.show(ctx, client.ActivityQuery{By: client.ActivityBy(o.by), Site: host, Exits: true})
}

func (o *Options) show(ctx context.Context, q client.ActivityQuery) error {
	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	// The first sample precedes the screen, so that a wrong token gives an ordinary error and exit
	// code.
	q.Limit = sampleRows
	var s snapshot
	if s.Activity, err = c.Activity(ctx, q); err != nil {
		return err
	}

	if o.Format == output.Text && isScreen(o.In, o.Out) {
		source := dataSource{activity: c.Activity, problems: func(ctx context.Context) (report.Headlines, error) {
			return report.ReadHeadlines(ctx, o.Installation, c)
		}}
		err := watch(ctx, source, newViewState(q, s.Activity, o.Installation.Shorten))
		if !errors.Is(err, errNoScreen) {
			return err
		}
		fmt.Fprintf(o.Notes, "Warning: %s.\n", output.Printable(err.Error(), ""))
	}

	if s.Headlines, err = report.ReadHeadlines(ctx, o.Installation, c); err != nil {
		return err
	}
	return o.Print(s, func() { printSnapshot(o.Out, table{q, &s.Activity, o.Installation.Shorten}, s.Headlines) })
}

func printSnapshot(w io.Writer, t table, notes report.Headlines) {
	fmt.Fprintln(w, output.Printable(t.summary(), ""))
	if notes.Budgets != "" {
		fmt.Fprintln(w, output.Printable(notes.Budgets, ""))
	}

	for _, problem := range notes.Problems {
		fmt.Fprintln(w, "!", output.Printable(problem, ""))
	}
	if len(t.activity.Rows) == 0 {
		return
	}

	header, rows := t.lines(math.MaxInt32)
	fmt.Fprintf(w, "\n%s\n", header)
	for _, lines := range rows {
		fmt.Fprintln(w, strings.Join(lines, "\n"))
	}

	if legend := t.legend(); legend != "" {
		fmt.Fprintf(w, "\n%s\n", legend)
	}
}

// isScreen reports whether a person can watch out and type into in.
func isScreen(in io.Reader, out io.Writer) bool {
	return output.IsTerminal(in) && output.IsTerminal(out) && os.Getenv("TERM") != "dumb"
}
