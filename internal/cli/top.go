package cli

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
	"golang.org/x/term"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// A live view asks for fewer rows than a single sample, because it asks every second.
const topLiveRows, topSampleRows = 200, 1000

var topViews = []string{string(client.ActivityBySite), string(client.ActivityByExit), string(client.ActivityByPrincipal)}

// topSample is the form of epx top -o json.
type topSample struct {
	client.Activity
	topNotes
}

// topNotes are the lines above the table.
type topNotes struct {
	Problems []string `json:"problems"`
	// budgets can be empty.
	budgets string
}

func (a *app) topCommand() *cobra.Command {
	var by, site string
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
request. PACE is the stated rate, or a learned one after a ~, and QUEUE counts the
requests that wait. COST/H is what an hour of such traffic costs. Only inspected
requests show blocks; for the others, PAGES/S counts tunnels. A narrow terminal
leaves out some columns.

The lines below a site say what it does, what that means for the crawl, and with
which statuses it has rejected tries. Blocked groups, pools that cannot replace
their members, and budgets are named above the table.

The keys s, e and p switch the view, the arrow keys scroll, Enter shows the exits
of the selected site, Esc goes back, and q quits. While the operator is away, the
last sample stays on the screen with its age.`,
		Example: `  epx top
  epx top --by exit --site shop.example
  epx top -o json | jq '.activity[0]'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains(topViews, by) {
				return usagef("--by must be %s", either(topViews))
			}
			host, err := canonicalTarget(site)
			if err != nil || host == "" && cmd.Flags().Changed("site") {
				return usagef("--site must be a host name such as shop.example, or an address")
			}
			return a.top(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout(), client.ActivityQuery{By: client.ActivityBy(by), Site: host})
		},
	}
	cmd.Flags().StringVar(&by, "by", topViews[0], "show a row for each `KIND`: site, exit or principal")
	cmd.Flags().StringVar(&site, "site", "", "count only the requests for this `HOST`")
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(topViews, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (a *app) top(ctx context.Context, in io.Reader, out io.Writer, q client.ActivityQuery) error {
	c, err := a.api(ctx)
	if err != nil {
		return err
	}
	// The first sample precedes the screen, so that a wrong token or an old operator gives an ordinary error and exit code.
	q.Limit = topSampleRows
	var s topSample
	if s.Activity, err = c.Activity(ctx, q); errors.Is(err, client.ErrNotFound) {
		return unreachablef("the operator is too old for epx top; upgrade it, or use epx status")
	} else if err != nil {
		return err
	}
	a.shorten("") // It fills a cache, which the goroutines of the live view then only read.
	if a.output == "" && isScreen(in, out) {
		source := topSource{activity: c.Activity, problems: func(ctx context.Context) (topNotes, error) { return a.topProblems(ctx, c) }}
		err := watchTop(ctx, source, newTopState(q, s.Activity, a.shorten))
		if !errors.Is(err, errNoScreen) {
			return err
		}
		fmt.Fprintf(a.notes, "Warning: %s.\n", printable(err.Error(), ""))
	}
	if s.topNotes, err = a.topProblems(ctx, c); err != nil {
		return err
	}
	return a.print(out, s, func() { printTop(out, topTable{q, &s.Activity, a.shorten}, s.topNotes) })
}

// topProblems describes the pools, the budgets and the blocked groups that need attention.
func (a *app) topProblems(ctx context.Context, c *api) (topNotes, error) {
	groups, err := c.BlockedGroups(ctx)
	if err != nil {
		return topNotes{}, err
	}
	problems := []string{}
	if c.hasKube {
		var pools v1alpha1.ProxyPoolList
		_ = a.listVisible(ctx, &pools) // The user need not be allowed to read them.
		problems = append(problems, poolProblems(pools.Items, a.displayName)...)
	}
	budgets := a.visibleBudgets(ctx, c)
	problems = append(problems, textsOf(a.budgetProblems(budgets...))...)
	problems = append(problems, a.inputProblems()...)
	problems = append(problems, textsOf(a.blockingProblems(blocking{BlockedGroups: groups}))...)
	return topNotes{Problems: problems, budgets: a.budgetShares(budgets)}, nil
}

func printTop(w io.Writer, t topTable, notes topNotes) {
	fmt.Fprintln(w, printable(t.summary(), ""))
	if notes.budgets != "" {
		fmt.Fprintln(w, printable(notes.budgets, ""))
	}
	for _, problem := range notes.Problems {
		fmt.Fprintln(w, "!", printable(problem, ""))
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
	for _, stream := range []any{in, out} {
		if f, ok := stream.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
			return false
		}
	}
	return os.Getenv("TERM") != "dumb"
}
